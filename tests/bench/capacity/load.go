package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/bench/cputime"
	"github.com/kalamdb/kalamdb-go/tests/bench/results"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// usage is the processor time that each node has used during some time.
type usage struct {
	nodes   []time.Duration
	elapsed time.Duration
}

// observe returns the usage while f runs.
func (s *site) observe(f func() error) (usage, error) {
	u, began := usage{nodes: make([]time.Duration, len(s.nodes))}, time.Now()
	add := func(sign time.Duration) error {
		for i, n := range s.nodes {
			used, ok := cputime.Of(n.PID())
			if !ok {
				return fmt.Errorf("node %d has ended, or this system is not Linux", n.ID)
			}
			u.nodes[i] += sign * used
		}
		return nil
	}
	err := errors.Join(add(-1), f(), add(1))
	u.elapsed = time.Since(began)
	return u, err
}

// load sends a mix for some time, and waits for its deliveries.
func (s *site) load(ctx context.Context, mix []operation, d time.Duration) (
	u usage, count int, err error,
) {
	due := s.delivered.Load()
	u, err = s.observe(func() error {
		for began := time.Now(); time.Since(began) < d; {
			errs := make([]error, s.opts.burst)
			var wg sync.WaitGroup
			for i := range errs {
				op := mix[count%len(mix)]
				if count++; op.posts {
					due += roomSize
				}
				wg.Go(func() { errs[i] = s.send(ctx, op, s.users[rand.IntN(len(s.users))]) })
			}
			wg.Wait()
			next := began.Add(time.Duration(count) * time.Second / time.Duration(s.opts.rate))
			if err := cmp.Or(cmp.Or(errs...), retry.Sleep(ctx, time.Until(next))); err != nil {
				return err
			}
		}
		return harness.Eventually(ctx, func() error {
			if got := s.delivered.Load(); got != due {
				return fmt.Errorf("%d rows were delivered instead of %d", got, due)
			}
			return nil
		})
	})
	return u, count, err
}

// send runs one operation, and checks its answer.
func (s *site) send(ctx context.Context, op operation, u user) error {
	if op.stranger {
		u = newUser(fmt.Sprint("stranger", s.lastID.Add(1)), "")
	}
	request, owner := map[string]any{"sql": op.sql}, u.name
	if !op.personal {
		request["group"], owner = u.room, u.room
	}
	if op.posts { // the id increases, like those of the clients
		request["params"] = []string{messageText}
		request["request_id"] = fmt.Sprintf("%016x%016x", s.lastID.Add(1), rand.Uint64())
	}
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	node := s.nodeFor(owner)
	w, err := s.takeConnection(node)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, w.Close)()
	if w.As(u.authorization, ""); op.posts {
		_, err = w.Do(body) // its deliveries are checked
	} else {
		err = w.Ask(body, blackbox.RowCount(op.rows))
	}
	if err == nil && w.Node == 0 && s.route == results.Hint && len(s.nodes) > 1 && op.posts {
		err = errors.New("the answer has no hint; use -route random with a release before 0.4")
	}
	if err != nil {
		w.Close()
		return fmt.Errorf("%s, on node %d: %w", op.sql, node.ID, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hints[owner], s.idle[node.ID] = w.Node, append(s.idle[node.ID], w)
	return nil
}

func (s *site) takeConnection(n *harness.Node) (*blackbox.Wire, error) {
	s.mu.Lock()
	idle := s.idle[n.ID]
	s.idle[n.ID] = idle[min(1, len(idle)):]
	s.mu.Unlock()
	if len(idle) > 0 {
		return idle[0], nil
	}
	return blackbox.DialWire(strings.TrimPrefix(n.URL, "http://"), "", "")
}

// closeIdle closes the connections, which a server would otherwise close when they have been idle
// for too long. No request may be running.
func (s *site) closeIdle() {
	for _, list := range s.idle {
		for _, w := range list {
			w.Close()
		}
	}
	clear(s.idle)
}
