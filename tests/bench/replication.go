package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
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

const (
	clusterWriters = 64 // clients that insert at the same time
	bulkRows       = 50 // in each statement of a bulk load

	// settleTime is how long a new server takes to finish its start and release unused memory.
	settleTime = 35 * time.Second
	// comebackWindow is the time from a node's restart over which the clients' rate is reported.
	comebackWindow = time.Minute
	// untilCancelled is the duration of a load that its context ends.
	untilCancelled = time.Duration(math.MaxInt64)
)

// replicationBench measures one cluster.
type replicationBench struct {
	*bench
	size int
	env  *harness.Env
	ids  atomic.Int64 // of rows
}

// replication measures a cluster's idle cost, its inserts beside those of the bare Raft library, a
// failover, and how fast a node catches up.
func (b *bench) replication(ctx context.Context) error {
	if slices.Min(b.nodes) < harness.Replicas {
		return fmt.Errorf("-nodes must be at least %d", harness.Replicas)
	}
	for _, size := range b.nodes {
		r := &replicationBench{bench: b, size: size}
		if err := r.measure(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (r *replicationBench) measure(ctx context.Context) (err error) {
	if r.loads.MatchString("bare") { // before the cluster competes for the processors
		if err := r.bare(ctx); err != nil {
			return err
		}
	}
	r.env, err = launchNodes(ctx, r.binary, r.size, []string{"CREATE NAMESPACE bench",
		"CREATE USER TABLE bench.figures (id BIGINT PRIMARY KEY, body TEXT NOT NULL)",
	}, "KALAMDB_FLUSH_CHECK_INTERVAL=1h") // only the hot tier is measured
	for _, load := range []struct {
		name string
		run  func() error
	}{
		{"idle", func() error { return r.idle(ctx) }},
		{"inserts", func() error { return r.inserts(ctx, "inserts", 1) }},
		{"bulk", func() error { return r.inserts(ctx, "bulk", bulkRows) }},
		{"failover", func() error { return r.failover(ctx) }},
		{"comeback", func() error { return r.comeback(ctx, "comeback", 1) }},
		{"bulk_comeback", func() error { return r.comeback(ctx, "bulk_comeback", bulkRows) }},
	} {
		if err == nil && r.loads.MatchString(load.name) {
			err = load.run()
		}
	}
	return errors.Join(err, r.env.Close())
}

func (r *replicationBench) figure(name, format string, args ...any) Figure {
	return Figure{Name: "cluster_" + name, Durability: "sync", Clients: clusterWriters,
		Conditions: fmt.Sprintf("%d nodes; ", r.size) + fmt.Sprintf(format, args...)}
}

// idle measures each node's processor time and memory without requests.
func (r *replicationBench) idle(ctx context.Context) error {
	_ = retry.Sleep(ctx, settleTime) // the next one reports a cancellation
	u, err := observe(r.env.Members(), func() error { return retry.Sleep(ctx, r.duration) })
	if err != nil {
		return err
	}
	for i, n := range r.env.Members() {
		bytes, err := memory(n.PID(), keyResident)
		if err != nil {
			return err
		}
		f := r.figure("idle", "node %d", n.ID)
		f.Clients, f.Durability = 0, "none"
		err = r.reportVariants(f, []variant{
			{"_cpu", "% of a core", 100 * u.nodes[i].Seconds() / u.elapsed.Seconds()},
			{"_rss", "MB", bytes / 1e6},
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func writerName(i int) string { return fmt.Sprint("figure", i) }

// writers returns a constructor of clients that insert some rows in each step. Each has its own
// user and stays on one node. It retries after an error, because leaders may move.
func (r *replicationBench) writers(
	ctx context.Context, nodes []*harness.Node, rows int,
) func(int) (client, error) {
	values := make([]string, rows)
	for i := range values {
		values[i] = fmt.Sprintf("($%d, $%d)", 2*i+1, 2*i+2)
	}
	head := `{"sql":"INSERT INTO bench.figures VALUES ` + strings.Join(values, ", ") + `","params":[`
	text, count := `,"`+strings.Repeat("x", 100)+`",`, blackbox.RowCount(rows)
	root := blackbox.Basic(blackbox.RootUser, blackbox.RootPassword)
	return func(i int) (client, error) {
		host := strings.TrimPrefix(nodes[i%len(nodes)].URL, "http://")
		w, err := blackbox.DialWire(host, root, writerName(i))
		if err != nil {
			return client{}, err
		}
		var body []byte
		insert := func() error {
			body = append(body[:0], head...)
			for range rows {
				body = append(strconv.AppendInt(body, r.ids.Add(1), 10), text...)
			}
			return w.Ask(append(body[:len(body)-1], "]}"...), count)
		}
		return client{func(int) error { return harness.Eventually(ctx, insert) }, w.Close}, nil
	}
}

// driveCluster is drive for all nodes, which are the children of this process.
func driveCluster(ctx context.Context, d time.Duration, connect func(int) (client, error)) (
	outcome, error,
) {
	o, err := drive(ctx, os.Getpid(), clusterWriters, d, connect)
	o.cpu.server = max(0, o.cpu.server-o.cpu.client)
	return o, err
}

func (r *replicationBench) inserts(ctx context.Context, name string, rows int) error {
	o, err := driveCluster(ctx, r.duration, r.writers(ctx, r.env.Members(), rows))
	if err != nil {
		return err
	}
	return r.reportLoad(r.figure(name, "%d-row statements", rows), o)
}

// failover measures the longest wait of a retrying client while each node is killed in turn. The
// clients write now and then, each as another user, so that all shards get writes.
func (r *replicationBench) failover(ctx context.Context) error {
	const pause = 50 * time.Millisecond
	for _, victim := range r.env.Members() {
		longest := make([]time.Duration, 3*userGroups)
		writing, stop := context.WithTimeout(ctx, time.Second+r.duration)
		var killer sync.WaitGroup
		killer.Go(func() {
			_ = retry.Sleep(ctx, time.Second)
			victim.Kill()
		})
		err := together(len(longest), func(i int) (err error) {
			c := r.env.Client(fmt.Sprintf("failover-%d-%d", victim.ID, i), writerName(i))
			for err == nil && retry.Sleep(writing, pause) == nil {
				began := time.Now()
				_, err = c.Ask(ctx, fmt.Sprintf("INSERT INTO bench.figures VALUES (%d, 'f')", r.ids.Add(1)))
				longest[i] = max(longest[i], time.Since(began))
			}
			return err
		})
		stop()
		killer.Wait()
		if err := errors.Join(err, r.env.StartAll(ctx)); err != nil {
			return err
		}
		f := r.figure("failover", "the longest write while node %d is killed", victim.ID)
		f.Clients, f.Value, f.Unit = len(longest), millis(slices.Max(longest)), "ms"
		if err := r.report(f); err != nil {
			return err
		}
	}
	return nil
}

// comeback measures how long a restarted node takes to catch up, and how much that slows writers.
func (r *replicationBench) comeback(ctx context.Context, name string, rows int) error {
	rest, last := r.env.Members()[:r.size-1], r.env.Members()[r.size-1]
	writers := r.writers(ctx, rest, rows)
	before, err := driveCluster(ctx, r.duration, writers)
	if err != nil {
		return err
	}
	last.Kill()
	if err := r.fill(ctx, rest); err != nil {
		return err
	}
	catchingUp, stop := context.WithCancel(ctx)
	var during outcome
	var duringErr error
	var wg sync.WaitGroup
	began := time.Now()
	wg.Go(func() { during, duringErr = driveCluster(catchingUp, untilCancelled, writers) })
	err = r.env.StartAll(ctx)
	for i := 0; err == nil && i < clusterWriters; i++ { // a read waits until its shard has caught up
		c := r.env.Client(fmt.Sprintf("seen-%d", i), writerName(i))
		_, err = c.RowsAt(ctx, last, "SELECT MAX(id) FROM bench.figures")
	}
	took := time.Since(began)
	stop()
	wg.Wait()
	if err := errors.Join(err, duringErr); err != nil {
		return err
	}
	window := max(comebackWindow, took)
	after, err := driveCluster(ctx, window-took, writers)
	if err != nil {
		return err
	}
	overall := float64(len(during.latencies)+len(after.latencies)) / window.Seconds()
	f := r.figure(name, "%d rows missed; %d-row statements", r.million, rows)
	return r.reportVariants(f, []variant{
		{"", "ms", millis(took)},
		{"_rate_before", "per second", before.perSecond},
		{"_rate_during", "%", 100 * during.perSecond / before.perSecond},
		{"_rate_first_minute", "%", 100 * overall / before.perSecond},
	})
}

// fill inserts the number of rows that -million sets.
func (r *replicationBench) fill(ctx context.Context, nodes []*harness.Node) error {
	connect := r.writers(ctx, nodes, bulkRows)
	return together(clusterWriters, func(i int) error {
		c, err := connect(i)
		if err != nil {
			return err
		}
		defer c.close()
		for n := i; n < r.million/bulkRows && err == nil; n += clusterWriters {
			err = cmp.Or(c.step(n), ctx.Err())
		}
		return err
	})
}
