package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// figureClients is how many clients insert at the same time.
const figureClients = 64

const retryPause = 50 * time.Millisecond

// run is one series of measurements.
type run struct {
	binary   string
	size     int           // of the cluster
	duration time.Duration // of each part

	env   *harness.Env // nil until a part needs the cluster
	nodes []*harness.Node
	ids   atomic.Int64 // of rows
}

// measure runs the parts whose names match only.
func (r *run) measure(ctx context.Context, only *regexp.Regexp, w io.Writer) (err error) {
	defer func() {
		if r.env != nil {
			err = errors.Join(err, r.env.Close())
		}
	}()
	for _, part := range []struct {
		name string
		do   func(context.Context, io.Writer) error
	}{
		{"bare", r.bare}, {"idle", r.idle}, {"inserts", r.inserts}, {"bulk", r.bulk},
		{"failover", r.failover}, {"comeback", r.comeback}, {"bulk-comeback", r.bulkComeback},
	} {
		if !only.MatchString(part.name) {
			continue
		}
		if part.name != "bare" && r.env == nil {
			if err := r.found(ctx); err != nil {
				return err
			}
		}
		if err := part.do(ctx, w); err != nil {
			return err
		}
	}
	return nil
}

// found starts the cluster and makes the table that is written to.
func (r *run) found(ctx context.Context) (err error) {
	r.env, err = harness.Start(ctx, harness.Config{Binary: r.binary}, harness.Scenario{Nodes: r.size},
		[]string{"KALAMDB_FLUSH_CHECK_INTERVAL=1h"}) // only the hot tier is measured
	if err != nil {
		return err
	}
	r.nodes = r.env.Members()
	c := r.env.Client("figures", "")
	for _, sql := range []string{"CREATE NAMESPACE bench",
		"CREATE USER TABLE bench.figures (id BIGINT PRIMARY KEY, body TEXT NOT NULL)"} {
		if _, err := c.Ask(ctx, sql); err != nil {
			return err
		}
	}
	return nil
}

// settleTime is how long a server takes to be idle: it ends what its start has left to do,
// and gives memory back when it has found nothing to do for a while.
const settleTime = 35 * time.Second

// idle tells what each node uses while nobody asks for anything.
func (r *run) idle(ctx context.Context, w io.Writer) error {
	_ = retry.Sleep(ctx, settleTime)
	before := make([]time.Duration, len(r.nodes))
	for i, n := range r.nodes {
		var err error
		if before[i], _, err = uses(n); err != nil {
			return err
		}
	}
	began := time.Now()
	_ = retry.Sleep(ctx, r.duration)
	for i, n := range r.nodes {
		cpu, bytes, err := uses(n)
		if err != nil {
			return err
		}
		share := 100 * float64(cpu-before[i]) / float64(time.Since(began))
		if _, err := fmt.Fprintf(w, "idle: node %d: %.1f %% of a core, %d MB resident\n",
			n.ID, share, bytes/1e6); err != nil {
			return err
		}
	}
	return nil
}

// uses returns the processor time and the resident bytes of the process.
func uses(n *harness.Node) (cpu time.Duration, bytes int64, err error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", n.PID()))
	if err != nil {
		return 0, 0, err
	}
	_, rest, _ := strings.Cut(string(text), ") ")
	fields := strings.Fields(rest)
	if len(fields) < 22 {
		return 0, 0, fmt.Errorf("a status of %d fields", len(fields))
	}
	var numbers [3]int64 // user and system time in ticks of 10 ms, pages
	for i, at := range []int{11, 12, 21} {
		if numbers[i], err = strconv.ParseInt(fields[at], 10, 64); err != nil {
			return 0, 0, err
		}
	}
	return time.Duration(numbers[0]+numbers[1]) * 10 * time.Millisecond,
		numbers[2] * int64(os.Getpagesize()), nil
}

// manyRows is how many rows a statement has where rows are to be written fast.
const manyRows = 50

// load64 has clients insert rows, so many in each statement, until ctx ends or as many as
// enough were acknowledged, 0 for no such end. Each has a user of its own and stays at one
// of the nodes. It returns how many rows were acknowledged.
func (r *run) load64(ctx context.Context, nodes []*harness.Node, rows int, enough int64) int64 {
	var done atomic.Int64
	more := func() bool { return ctx.Err() == nil && (enough == 0 || done.Load() < enough) }
	var wg sync.WaitGroup
	for i := range figureClients {
		wg.Go(func() {
			for more() {
				if err := r.insertRows(ctx, nodes[i%len(nodes)], figureUser(i), rows, more, &done); err != nil {
					_ = retry.Sleep(ctx, retryPause)
				}
			}
		})
	}
	wg.Wait()
	return done.Load()
}

func figureUser(client int) string { return fmt.Sprintf("figure%d", client) }

// insertRows inserts on one connection, and counts, while there is to be more.
func (r *run) insertRows(
	ctx context.Context, n *harness.Node, user string, rows int, more func() bool,
	done *atomic.Int64,
) error {
	w, err := blackbox.DialWire(strings.TrimPrefix(n.URL, "http://"),
		blackbox.Basic(blackbox.RootUser, blackbox.RootPassword), user)
	if err != nil {
		return err
	}
	defer w.Close()
	defer context.AfterFunc(ctx, w.Close)()
	text := strings.Repeat("x", 100)
	values := make([]string, rows)
	for i := range values {
		values[i] = fmt.Sprintf("($%d, $%d)", 2*i+1, 2*i+2)
	}
	sql := "INSERT INTO bench.figures VALUES " + strings.Join(values, ", ")
	count := blackbox.RowCount(rows)
	var body []byte
	for more() {
		body = append(append(append(body[:0], `{"sql":"`...), sql...), `","params":[`...)
		for i := range rows {
			if i > 0 {
				body = append(body, ',')
			}
			body = strconv.AppendInt(body, r.ids.Add(1), 10)
			body = append(append(append(body, `,"`...), text...), '"')
		}
		if err := w.Ask(append(body, "]}"...), count); err != nil {
			return err
		}
		done.Add(int64(rows))
	}
	return nil
}

// inserts tells how many rows a second 64 clients insert, one in each statement.
func (r *run) inserts(ctx context.Context, w io.Writer) error {
	return r.insert(ctx, w, "inserts", 1)
}

// bulk is inserts with many rows in each statement.
func (r *run) bulk(ctx context.Context, w io.Writer) error {
	return r.insert(ctx, w, "bulk", manyRows)
}

func (r *run) insert(ctx context.Context, w io.Writer, name string, rows int) error {
	before, err := r.processor()
	if err != nil {
		return err
	}
	began := time.Now()
	bounded, cancel := context.WithTimeout(ctx, r.duration)
	defer cancel()
	n := r.load64(bounded, r.nodes, rows, 0)
	took := time.Since(began)
	after, err := r.processor()
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(w, "%s: %d clients: %.0f rows a second, %v of processor time each\n",
		name, figureClients, float64(n)/took.Seconds(),
		((after - before) / time.Duration(max(n, 1))).Round(time.Microsecond))
	return err
}

// processor returns the processor time that all nodes have taken.
func (r *run) processor() (all time.Duration, err error) {
	for _, n := range r.nodes {
		cpu, _, err := uses(n)
		if err != nil {
			return 0, err
		}
		all += cpu
	}
	return all, nil
}

// failover tells how long a client that tries again waits at most while each node dies in
// turn. The clients write now and then, each as another user, so that all shards have some.
func (r *run) failover(ctx context.Context, w io.Writer) error {
	for _, victim := range r.nodes {
		longest := make([]time.Duration, 3*userGroups)
		errs := make([]error, len(longest))
		over, stop := context.WithCancel(ctx)
		var wg sync.WaitGroup
		for i := range longest {
			c := r.env.Client(fmt.Sprintf("failover-%d-%d", victim.ID, i), figureUser(i))
			wg.Go(func() {
				for ; over.Err() == nil; _ = retry.Sleep(over, retryPause) {
					began := time.Now()
					_, err := c.Ask(ctx, fmt.Sprintf("INSERT INTO bench.figures VALUES (%d, 'f')", r.ids.Add(1)))
					errs[i] = errors.Join(errs[i], err)
					longest[i] = max(longest[i], time.Since(began))
				}
			})
		}
		_ = retry.Sleep(ctx, time.Second)
		victim.Kill()
		_ = retry.Sleep(ctx, r.duration)
		stop()
		wg.Wait()
		if err := errors.Join(errors.Join(errs...), r.env.StartAll(ctx)); err != nil {
			return err
		}
		if _, err := fmt.Fprintf(w, "failover: node %d killed: the longest write took %v\n",
			victim.ID, slices.Max(longest).Round(time.Millisecond)); err != nil {
			return err
		}
	}
	return nil
}

// missedRows is how many rows are written while a node is away for comeback.
const missedRows = 1_000_000

const comebackLimit = time.Minute

// comeback tells how long a node takes to have what it missed while it was away, and how
// much is written meanwhile, of what is written while all are there: by the clients of
// inserts.
func (r *run) comeback(ctx context.Context, w io.Writer) error {
	return r.comeBack(ctx, w, "comeback", 1)
}

// bulkComeback is comeback with the clients of bulk.
func (r *run) bulkComeback(ctx context.Context, w io.Writer) error {
	return r.comeBack(ctx, w, "bulk-comeback", manyRows)
}

func (r *run) comeBack(ctx context.Context, w io.Writer, name string, rows int) error {
	last := r.nodes[len(r.nodes)-1]
	rest := r.nodes[:len(r.nodes)-1]
	began := time.Now()
	bounded, cancel := context.WithTimeout(ctx, r.duration)
	before := float64(r.load64(bounded, rest, rows, 0)) / time.Since(began).Seconds()
	cancel()
	last.Kill()
	missed := r.load64(ctx, rest, manyRows, missedRows)
	during, stop := context.WithCancel(ctx)
	var meanwhile int64
	var wg sync.WaitGroup
	began = time.Now()
	wg.Go(func() { meanwhile = r.load64(during, rest, rows, 0) })
	err := r.env.StartAll(ctx)
	for i := 0; err == nil && i < figureClients; i++ { // behind a barrier of each shard
		c := r.env.Client(fmt.Sprintf("seen-%d", i), figureUser(i))
		_, err = c.RowsAt(ctx, last, "SELECT MAX(id) FROM bench.figures")
	}
	took := time.Since(began)
	stop()
	wg.Wait()
	if err != nil {
		return err
	}
	// A node has a minute to come back: what the clients lose is told of all of it.
	over := max(comebackLimit-took, 0)
	bounded, cancel = context.WithTimeout(ctx, over)
	behind := r.load64(bounded, rest, rows, 0)
	cancel()
	share := func(n int64, in time.Duration) float64 {
		return 100 * float64(n) / in.Seconds() / before
	}
	_, err = fmt.Fprintf(w, "%s: away for %d rows, back after %v; of %.0f rows a second "+
		"before, %.0f %% were written meanwhile, %.0f %% from its start on for %v\n",
		name, missed, took.Round(time.Millisecond), before, share(meanwhile, took),
		share(meanwhile+behind, took+over), (took + over).Round(time.Second))
	return err
}
