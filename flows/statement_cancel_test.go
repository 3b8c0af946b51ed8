package flows_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/flows"
)

func (s *server) cancel(id string) { s.t.Helper(); s.run(root, "CANCEL FLOW RUN '"+id+"'") }

// expect checks the result of a query without waiting for it.
func (s *server) expect(id engine.Identity, sql, want string) {
	s.t.Helper()
	if got := s.text(id, sql); got != want {
		s.t.Errorf("%s: got %q, want %q", sql, got, want)
	}
}

const runStates = "SELECT status, COUNT(*) FROM system.flow_runs GROUP BY status ORDER BY status"

func TestCancel_runningAndQueued(t *testing.T) {
	t.Parallel()
	called, ended := make(chan struct{}, 9), make(chan struct{}, 9)
	url, host := receiver(t, func(_ http.ResponseWriter, r *http.Request) {
		called <- struct{}{}
		<-r.Context().Done()
		ended <- struct{}{}
	})
	s := openShop(t, flows.Options{Hosts: []string{host}})
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO (WHEN NEW.id < 3 HTTP GET '"+url+"'; "+mailNew+
		") WITH (timeout = '1h', concurrency = 1)")
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1), (2), (3)")
	<-called
	s.run(user("bob"), "INSERT INTO shop.orders (id) VALUES (1)")
	s.cancel(s.runWhere("owner_id = 'bob'"))                                         // waits for the flow's concurrency
	s.cancel(s.runWhere("owner_id = 'alice' AND status = 'queued' ORDER BY run_id")) // waits for its owner's run
	running := s.runWhere("status = 'running'")
	s.cancel(running)
	<-ended
	s.explains(running, "the run was cancelled at TIME, at step 1")
	s.eventually(root, runStates, "cancelled|3 completed|1")
	s.restart()
	s.cancel(running)
	s.refuses(root, "RETRY FLOW RUN '"+running+"'", fault.InvalidParameter)
	s.refuses(root, "CANCEL FLOW RUN '"+s.runWhere("status = 'completed'")+"'", fault.InvalidParameter)
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (4)")
	s.eventually(user("alice"), "SELECT about FROM shop.mails ORDER BY id", "3 4")
	if len(called) > 0 {
		t.Errorf("cancelled runs made %d calls", len(called))
	}
}

func TestCancel_storedRuns(t *testing.T) {
	t.Parallel()
	for status, steps := range map[string]string{
		"waiting":  "DO (WAIT '1h'; " + mailNew + ")",
		"retrying": "DO (DELETE FROM shop.later; " + mailNew + ") WITH (backoff = '10m')",
		"failed":   "DO (DELETE FROM shop.later; " + mailNew + ") WITH (retries = 0)",
	} {
		t.Run(status, func(t *testing.T) {
			t.Parallel()
			s := openShop(t, flows.Options{})
			s.run(user("alice"), "CREATE FLOW shop.f ON INSERT OF shop.orders "+steps)
			s.run(root, "CREATE FLOW shop.watch ON ACTION 'flow' WHEN EVENT.outcome = 'cancelled' DO "+
				"(INSERT INTO shop.sums VALUES (1, 1))")
			s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
			id := s.runWhere("status = '" + status + "'")
			s.run(root, "ALTER FLOW shop.f PAUSE")
			s.refuses(user("bob"), "CANCEL FLOW RUN '"+id+"'", fault.NotFound)
			s.run(user("alice"), "CANCEL FLOW RUN '"+id+"'")
			s.expect(root, "SELECT status FROM system.flow_runs WHERE flow = 'shop.f'", "cancelled")
			s.expect(root, "SELECT COUNT(*) FROM system.flow_dead_letters", "0")
			s.eventually(root, "SELECT `lag` FROM system.flows WHERE name = 'shop.f'", "0")
			s.eventually(root, "SELECT id FROM shop.sums", "1")
			s.run(root, "CREATE TABLE shop.later (id INT PRIMARY KEY)")
			s.restart()
			s.run(root, "ALTER FLOW shop.f RESUME")
			s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (2)")
			s.runWhere("flow = 'shop.f' AND status IN ('waiting', 'completed')")
			s.pass(2 * time.Hour)
			s.eventually(user("alice"), "SELECT about FROM shop.mails", "2")
		})
	}
}

func TestCancel_children(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE FLOW shop.leaf ON RUN DO (WAIT '1h')")
	s.run(root, "CREATE FLOW shop.middle ON RUN DO (FOR EACH r IN (SELECT 1 AS n) DO (RUN FLOW leaf))")
	s.run(root, "CREATE FLOW shop.top ON INSERT OF shop.orders DO (RUN FLOW middle)")
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
	s.eventually(root, runStates, "waiting|3")
	s.cancel(s.runWhere("flow = 'shop.top'"))
	s.expect(root, runStates, "cancelled|3")

	s.run(user("bob"), "INSERT INTO shop.orders (id) VALUES (1)")
	s.eventually(root, runStates, "cancelled|3 waiting|3")
	s.cancel(s.runWhere("flow = 'shop.middle' AND owner_id = 'bob'"))
	s.runWhere("flow = 'shop.top' AND status = 'failed' AND error LIKE '%was cancelled%'")
	s.expect(root, runStates, "cancelled|5 failed|1")
}

func TestCancel_stepInGo(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	started := make(chan string, 1)
	err := flows.Register(t.Context(), s.Engine, root, flows.Definition{Name: "shop.f", On: "INSERT OF shop.orders"},
		func(ctx context.Context, run *flows.Run, _ flows.Event[struct{}]) error {
			started <- run.ID()
			<-ctx.Done()
			return ctx.Err()
		})
	if err != nil {
		t.Fatal(err)
	}
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
	s.cancel(<-started)
	s.expect(root, runStates, "cancelled|1")
}

// awaitOrdersRead waits until the flows have read the changes of shop.orders in every shard.
func (s *shop) awaitOrdersRead() {
	service := s.Flows().(*flows.Service)
	orders, err := service.Catalog.Snapshot().Table("shop", "orders")
	if err != nil {
		s.t.Fatal(err)
	}
	for _, shard := range orders.Shards(service.DB.Shards()) {
		part, err := service.Feed.Machine.Partition(shard)
		if err != nil {
			s.t.Fatal(err)
		}
		v := service.DB.View()
		last, err := apply.AppliedSeq(v, part)
		if v.Release(); err != nil {
			s.t.Fatal(err)
		}
		s.await("the flows to catch up", func() bool { return service.LaggingFollower(orders, shard, last) == "" })
	}
}

func TestStats(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	stats := func(want string) {
		t.Helper()
		s.eventually(root, "SELECT name, value FROM system.stats WHERE name LIKE 'flow%' AND value > 0 ORDER BY name",
			strings.ReplaceAll(want, "~", "flow_"))
	}
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO (WHEN NEW.id < 3 DELETE FROM shop.none) "+
		"WITH (retries = 1, backoff = '1ms')")
	s.run(user("alice"), "CREATE FLOW shop.own ON INSERT OF shop.orders DO (WAIT '1h')")
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1), (2), (3)")
	stats("~dead_letters.app|2 ~runs_completed.app|1 ~runs_failed.app|2 ~runs_waiting.user|3 ~step_retries.app|2")
	s.restart()
	s.cancel(s.runWhere("status = 'failed'"))
	stats("~dead_letters.app|1 ~runs_cancelled.app|1 ~runs_waiting.user|3")

	s.run(root, "DROP FLOW shop.f")
	s.awaitOrdersRead() // otherwise the lag would be that of changes which are unread since the restart
	s.run(root, "DROP USER 'alice'")
	s.pass(2 * time.Hour)
	s.eventually(root, "SELECT value BETWEEN 3590 AND 3700 FROM system.stats WHERE name = 'flow_lag_seconds.user'", "true")
	s.run(root, "ALTER FLOW shop.own PAUSE")
	stats("~runs_cancelled.app|1 ~runs_waiting.user|3 flows_stopped.user|1")
}
