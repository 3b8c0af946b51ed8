// Package live is the workload that runs the checker of kalam verify-live through all phases. It
// compares every event of live queries, and every state of the Go client's views, with the writes,
// while sockets break and stall and rows are flushed. Each connection goes to a random member, as
// behind a load balancer.
//
// The hook Work waits for the goroutines that it starts.
package live

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/verify"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testhook"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// Workload runs one verification.
var Workload = harness.Workload{Name: "live", New: hooks}

const (
	statementsPerSecond = 60
	minStatements       = 50 // before the first fault
	flushPause          = 3 * time.Second
)

type run struct {
	*harness.Env
	writing chan struct{} // closed after minStatements
}

func hooks(env *harness.Env) harness.Hooks {
	r := &run{Env: env, writing: make(chan struct{})}
	return harness.Hooks{Work: r.work,
		During: func(ctx context.Context, _ *harness.Phase) error { return r.awaitWrites(ctx) }}
}

func (r *run) awaitWrites(ctx context.Context) error {
	select {
	case <-r.writing:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (r *run) work(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	wg.Go(func() {
		if err := r.flush(ctx); err != nil {
			cancel(err)
			return
		}
		// The checker repeats a statement for as long as its context allows.
		_ = retry.Sleep(ctx, 3*harness.Patience)
		cancel(errors.New("the checker has not finished long after the last fault"))
	})
	report, err := r.verify(ctx)
	if report != nil {
		err = errors.Join(err, r.judge(report))
	}
	return errors.Join(err, context.Cause(ctx))
}

// anyAddress ignores the seed, because the order of the connections is not repeatable.
func (r *run) anyAddress() string {
	members := r.Members()
	return strings.TrimPrefix(members[rand.IntN(len(members))].URL, "http://")
}

func (r *run) verify(ctx context.Context) (*verify.Report, error) {
	transport := &http.Transport{DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, r.anyAddress())
		}}
	c, err := client.New(client.Options{URL: r.Members()[0].URL, User: blackbox.RootUser,
		Password: blackbox.RootPassword, MaxAttempts: 100,
		HTTPClient: &http.Client{Transport: transport}})
	if err != nil {
		return nil, err
	}
	defer c.Close() // it has no subscriptions
	steered := testhook.WithVerify(ctx, testhook.Verify{Address: r.anyAddress,
		Enough: func(statements int64) bool {
			if statements == minStatements {
				close(r.writing)
			}
			return statements >= minStatements && r.Over(ctx)
		}})
	return verify.Run(steered, verify.Options{Client: c, Duration: 24 * time.Hour,
		Rate: statementsPerSecond, KillSockets: 300 * time.Millisecond, Stall: 2,
		CatchUp: harness.Patience, Seed: r.Rand("live").Uint64()})
}

func (r *run) judge(report *verify.Report) error {
	for name, n := range map[string]int64{"changes": report.Changes, "events": report.Events,
		"states of views": report.States, "snapshots": report.Snapshots, "resyncs": report.Resyncs,
		"broken connections": report.Kills} {
		r.Count("live: "+name, int(n))
	}
	var text strings.Builder
	_, err := report.WriteTo(&text)
	switch {
	case !report.OK():
		r.Failf("live: wrong events", "%s", &text)
	case min(report.Changes, report.Events, report.States, report.Snapshots) == 0:
		return fmt.Errorf("nothing was checked:\n%s", &text)
	}
	return err
}

// flush moves the checker's rows to the cold tier until the run is over.
func (r *run) flush(ctx context.Context) error {
	if err := r.awaitWrites(ctx); err != nil {
		return err
	}
	c := r.Client("live flush", "")
	names, err := c.Rows(ctx, "SELECT name FROM system.namespaces WHERE name LIKE 'verify%'")
	if err == nil && len(names) != 1 {
		err = fmt.Errorf("the checker's namespaces are %q, want one", names)
	}
	for err == nil && !r.Over(ctx) {
		if r.Engine != "redis" { // which allows no files in the storage local
			_, err = c.Rows(ctx, "FLUSH TABLE "+names[0][0]+".rows")
			r.Count("live: flushes", 1)
		}
		if err == nil {
			_ = retry.Sleep(ctx, flushPause)
		}
	}
	if r.Over(ctx) { // the checker may have dropped its namespace
		return nil
	}
	return err
}
