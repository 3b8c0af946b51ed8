package greedy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

const (
	maxDelay   = 500 * time.Millisecond
	writePause = 40 * time.Millisecond // keeps the honest user within limits.user.requests
)

// honestUser updates one small row through any node, and subscribes to it on every node.
type honestUser struct {
	env     *harness.Env
	client  *harness.Client
	sockets []*blackbox.Socket
	written int
	usual   time.Duration // of a write and its deliveries, without the guest
}

func newHonestUser(ctx context.Context, r *run) (*honestUser, error) {
	g := r.newGuest(ctx, "set up")
	h := &honestUser{env: r.Env, client: r.Client("honest user", "")}
	h.client.Authorization = "Bearer " + g.newAccount("guest", nil).token
	h.client.Timeout = harness.Patience
	if g.err != nil {
		return nil, g.err
	}
	for _, n := range r.Members() {
		s, err := blackbox.Dial(ctx, n.URL, h.client.At(n).Header())
		if err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { s.Close() })
		h.sockets = append(h.sockets, s)
		if err := s.Send(subscription("honest", "SELECT id, n FROM chat.honest")); err != nil {
			return nil, err
		}
	}
	times := make([]time.Duration, 9)
	for i := range times {
		var err error
		if times[i], err = h.timeWrite(ctx); err != nil {
			return nil, err
		}
	}
	slices.Sort(times)
	h.usual = times[len(times)/2]
	return h, nil
}

func (h *honestUser) close() {
	for _, s := range h.sockets {
		s.Close()
	}
}

// watch writes until work has returned, and once more. It returns how much longer than usual the
// slowest write took.
func (h *honestUser) watch(ctx context.Context, work func() error) (time.Duration, error) {
	var slowest time.Duration
	var workErr, err error
	var wg sync.WaitGroup
	done := make(chan struct{})
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	wg.Go(func() {
		defer close(done)
		if workErr = work(); workErr != nil {
			cancel() // nobody needs to wait for a server that has ended
		}
	})
	for last := false; !last && err == nil; {
		select {
		case <-done:
			last = true
		case <-time.After(writePause):
		}
		var took time.Duration
		took, err = h.timeWrite(ctx)
		slowest = max(slowest, took)
	}
	wg.Wait()
	return max(0, slowest-h.usual), cmp.Or(workErr, err)
}

// timeWrite returns the time of a write and its deliveries, without the part that other programs on
// the machine may have caused. Two parts of the elapsed time are certainly the servers' own:
//
//   - as much as one server has computed meanwhile, which shows a write queued behind work;
//   - the time in which no thread of the servers or this test waited for a processor, which shows a
//     write that waits for a lock or a timer.
//
// The larger one counts. On an idle machine, that is nearly the elapsed time.
func (h *honestUser) timeWrite(ctx context.Context) (time.Duration, error) {
	pids := []int{os.Getpid()}
	for _, n := range h.env.Members() {
		pids = append(pids, n.PID())
	}
	before := make([]schedulerTimes, len(pids))
	for i, pid := range pids {
		var err error
		if before[i], err = threadTimes(pid); err != nil {
			return 0, err
		}
	}
	began := time.Now()
	if err := h.write(ctx); err != nil {
		return 0, fmt.Errorf("the honest user: %w", err)
	}
	elapsed := time.Since(began)
	var computed, starved time.Duration
	for i, pid := range pids {
		after, err := threadTimes(pid)
		if err != nil {
			return 0, err
		}
		if starved += after.runnable - before[i].runnable; i > 0 {
			computed = max(computed, after.running-before[i].running)
		}
	}
	return min(elapsed, max(computed, elapsed-starved)), nil
}

// write changes the row, and waits until every socket has delivered the change.
func (h *honestUser) write(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, harness.Patience)
	defer cancel()
	h.written++
	h.env.Count("greedy: writes of the honest user", 1)
	if _, err := h.client.Ask(ctx, "REPLACE INTO chat.honest VALUES (1, $1)", h.written); err != nil {
		return err
	}
	for _, s := range h.sockets {
		for delivered := false; !delivered; {
			m, err := s.Read(ctx)
			if err != nil {
				return err
			}
			if m.Type == "error" || m.Type == "unsubscribed" {
				return fmt.Errorf("the live query has ended: %s", m.Raw)
			}
			delivered = len(m.Rows) > 0 && fmt.Sprint(m.Rows[0]["n"]) == strconv.Itoa(h.written)
		}
	}
	return nil
}

func (h *honestUser) checkLastWrite(ctx context.Context) error {
	rows, err := h.client.Rows(ctx, "SELECT n FROM chat.honest")
	if err == nil && (len(rows) != 1 || rows[0][0] != strconv.Itoa(h.written)) {
		err = fmt.Errorf("the honest user's rows are %v, want %d", rows, h.written)
	}
	return err
}

// schedulerTimes are the times for which the threads of a process have run, and waited to run.
type schedulerTimes struct{ running, runnable time.Duration }

func threadTimes(pid int) (total schedulerTimes, err error) {
	files, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	if len(files) == 0 {
		return total, errors.Join(err, fmt.Errorf("process %d has ended, or this system does not show "+
			"its processor time in /proc as Linux does", pid))
	}
	for _, file := range files {
		var thread schedulerTimes
		text, err := os.ReadFile(file)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH) { // the thread has ended
			continue
		}
		if err == nil {
			_, err = fmt.Sscan(string(text), &thread.running, &thread.runnable)
		}
		if err != nil {
			return total, err
		}
		total.running += thread.running
		total.runnable += thread.runnable
	}
	return total, nil
}
