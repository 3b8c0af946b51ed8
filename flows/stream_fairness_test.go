package flows_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/flows"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// slowSteps holds the statements of flows for all owners but bob, until it is opened.
type slowSteps struct {
	opened  chan struct{}
	held    atomic.Int32
	mu      sync.Mutex
	firstOf map[ident.UserID][]int64 // the first parameter of each statement that has passed
}

// openSlowShop returns a shop in which all users are in one shard. Steps that are SELECTs are not executed.
func openSlowShop(t *testing.T) (*shop, *slowSteps) {
	slow := &slowSteps{opened: make(chan struct{}), firstOf: make(map[ident.UserID][]int64)}
	return openShopOn(t, engine.Options{Shards: 1}, func(h *engine.Host) {
		run := h.Run
		h.Run = func(ctx context.Context, id engine.Identity, req engine.Request, sink engine.Sink) error {
			if id.User() != "bob" {
				slow.held.Add(1)
				defer slow.held.Add(-1)
				select {
				case <-slow.opened:
				case <-ctx.Done():
					return ctx.Err()
				}
			}
			if !strings.HasPrefix(req.SQL, "SELECT") {
				return run(ctx, id, req, sink)
			}
			slow.mu.Lock()
			defer slow.mu.Unlock()
			slow.firstOf[id.User()] = append(slow.firstOf[id.User()], req.Params[0].Int())
			return nil
		}
	}), slow
}

func (slow *slowSteps) passed(u ident.UserID) []int64 {
	slow.mu.Lock()
	defer slow.mu.Unlock()
	return slices.Clone(slow.firstOf[u])
}

// insertOrders inserts the orders 1 to n of a user, with the given SQL for their state.
func (s *shop) insertOrders(u string, n int, state string) {
	s.t.Helper()
	rows := make([]string, n)
	for i := range rows {
		rows[i] = fmt.Sprintf("(%d, %s)", i+1, state)
	}
	s.run(user(u), "INSERT INTO shop.orders (id, state) VALUES "+strings.Join(rows, ", "))
}

func (s *shop) backlogStored() {
	s.t.Helper()
	service := s.Flows().(*flows.Service)
	s.await("a backlog to be stored", func() bool {
		var stored struct{ Backlogs map[int]any }
		_, err := service.On(keyspace.ShardOf("alice", 1)).Get(catalog.KeptCursors, "positions", &stored)
		return err == nil && len(stored.Backlogs) > 0
	})
}

func (s *shop) expectInOrder(slow *slowSteps, u ident.UserID, n int) {
	s.t.Helper()
	s.await(fmt.Sprint(n, " runs of ", u), func() bool { return len(slow.passed(u)) >= n })
	for i, id := range slow.passed(u) {
		if id != int64(i+1) {
			s.t.Fatalf("run %d of %s was for order %d", i+1, u, id)
		}
	}
}

const flowLag = "SELECT * FROM system.flows WHERE name = 'shop.f'"

// TestFlow_backlogOfOthers_system serves a user behind the backlogs of others, also after a restart. Those then
// have each run once, in order.
func TestFlow_backlogOfOthers_system(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	s, slow := openSlowShop(t)
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO (SELECT NEW.id) WITH (timeout = '1h')")
	s.pass(time.Minute) // a restart reads a newer flow from its beginning
	busy := map[string]int{"alice": 2500, "carol": 1200, "dave": 300}
	for u, n := range busy {
		s.insertOrders(u, n, "NULL")
	}
	s.insertOrders("bob", 1, "NULL")
	s.runWhere("owner_id = 'bob' AND status = 'completed'")
	if got := s.text(root, flowLag); !strings.Contains(got, "owners with a backlog in shard 1") {
		t.Errorf("SHOW FLOWS says %s", got)
	}
	s.backlogStored()
	s.restart()
	s.run(user("bob"), "INSERT INTO shop.orders (id) VALUES (2)")
	s.expectInOrder(slow, "bob", 2)
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (2501)")
	busy["alice"]++
	close(slow.opened)
	for u, n := range busy {
		s.expectInOrder(slow, ident.UserID(u), n)
	}
	s.eventually(root, "SELECT message FROM system.flows WHERE name = 'shop.f'", "")
}

// TestFlow_dueRunsOfOthers_system serves a user whose wait ends after those of another user's many runs.
func TestFlow_dueRunsOfOthers_system(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	s, slow := openSlowShop(t)
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO (WAIT '1h'; SELECT NEW.id) WITH (timeout = '1h')")
	s.insertOrders("alice", 2100, "NULL")
	s.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE status = 'waiting'", "2100")
	s.insertOrders("bob", 1, "NULL")
	s.runWhere("owner_id = 'bob' AND status = 'waiting'")
	s.pass(2 * time.Hour)
	s.expectInOrder(slow, "bob", 1)
	close(slow.opened)
	s.expectInOrder(slow, "alice", 2100)
}

// TestFlow_ownersTakeTurns gives a free place to another user before the many runs that one has queued.
func TestFlow_ownersTakeTurns(t *testing.T) {
	t.Parallel()
	s, slow := openSlowShop(t)
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO (SELECT NEW.id) "+
		"WITH (timeout = '1h', concurrency = 1, owner_concurrency = 200)")
	s.insertOrders("alice", 200, "NULL")
	s.runWhere("status = 'running'")
	s.insertOrders("bob", 1, "NULL")
	s.runWhere("owner_id = 'bob'")
	for len(slow.passed("bob")) == 0 && len(slow.passed("alice")) < 100 {
		s.await("a step to be held", func() bool { return slow.held.Load() > 0 })
		slow.opened <- struct{}{}
	}
	if n := len(slow.passed("alice")); n >= 100 {
		t.Errorf("%d runs of alice went before that of bob", n)
	}
}

// TestFlow_backlogLeavesHistory reports one user's lost changes without stopping the flow.
func TestFlow_backlogLeavesHistory(t *testing.T) {
	t.Parallel()
	s, slow := openSlowShop(t)
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO (SELECT NEW.id) WITH (timeout = '1h')")
	s.insertOrders("alice", 1100, "NULL")
	s.backlogStored()
	s.pass(25 * time.Hour)
	s.insertOrders("bob", 1, "NULL")
	s.expectInOrder(slow, "bob", 1)
	if err := s.Flows().(*flows.Service).BeginJournal(t.Context(), 1); err != nil { // trims it
		t.Fatal(err)
	}
	close(slow.opened)
	gap := s.runWhere("owner_id = 'alice' AND error LIKE '%live.history_retention%'")
	s.refuses(root, "RETRY FLOW RUN '"+gap+"'", fault.InvalidParameter)
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (5000)")
	s.await("alice's next run", func() bool { return slices.Contains(slow.passed("alice"), 5000) })
	s.eventually(root, "SELECT status FROM system.flows WHERE name = 'shop.f'", "active")
}

// TestFlow_userBudget bounds the memory and the workers of all of a user's flows together.
func TestFlow_userBudget(t *testing.T) {
	t.Parallel()
	s, slow := openSlowShop(t)
	const count, rows = 12, 3
	for i := range count {
		s.run(user("alice"), fmt.Sprintf("CREATE FLOW shop.large%d ON INSERT OF shop.orders DO (SELECT NEW.id, NEW.state) "+
			"WITH (timeout = '1h', owner_concurrency = 100)", i))
	}
	s.run(user("alice"), "CREATE FLOW shop.small ON INSERT OF shop.mails DO (SELECT NEW.id) "+
		"WITH (timeout = '1h', owner_concurrency = 100)")
	s.insertOrders("alice", rows, "REPEAT('x', 1100000)")
	s.await("most flows to lag", func() bool {
		return s.run(root, "SELECT COUNT(*) FROM system.flows WHERE message LIKE 'owners with%'").Rows[0][0].Int() >= count-2
	})
	s.run(user("alice"), "INSERT INTO shop.mails (about) VALUES (1), (2), (3), (4)")
	s.eventually(root, "SELECT COUNT(*), SUM(status = 'running'), SUM(flow = 'shop.small') FROM system.flow_runs", "12|8|4")
	close(slow.opened)
	s.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE status = 'completed'", fmt.Sprint(count*rows+4))
}

// TestFlow_rateLimit charges a user for the steps and the rows of a flow that triggers itself, and
// delays its runs.
func TestFlow_rateLimit(t *testing.T) {
	t.Parallel()
	var left, refused atomic.Int32
	s := openShopOn(t, engine.Options{}, func(h *engine.Host) {
		h.Charge = func(u ident.UserID) time.Duration {
			if u != "alice" {
				t.Errorf("%s is charged", u)
			}
			if left.Load() == 0 {
				refused.Add(1)
				return time.Millisecond
			}
			left.Add(-1)
			return 0
		}
	})
	alice := user("alice")
	s.insertOrders("alice", 100, "NULL")
	s.run(alice, "CREATE FLOW shop.f ON INSERT OF shop.mails WHEN NEW.about < 2 DO "+
		"(INSERT INTO shop.mails (about) SELECT NEW.about + 1 FROM shop.orders)")
	s.run(root, "CREATE FLOW shop.free ON INSERT OF shop.mails WHEN NEW.about = 0 DO (SELECT 1)")
	s.run(alice, "INSERT INTO shop.mails (about) VALUES (0)")
	s.runWhere("flow = 'shop.free' AND status = 'completed'")
	// The first run costs one request, and each further one 1 + 100/10.
	for _, c := range []struct {
		requests int32
		rows     string
	}{{0, "1"}, {1, "101"}, {10, "101"}, {1, "201"}, {22, "401"}} {
		left.Add(c.requests)
		s.await("the requests to be used", func() bool { return left.Load() == 0 })
		before := refused.Load()
		s.await("the flow to wait", func() bool { return refused.Load() > before+1 })
		if got := s.text(alice, "SELECT COUNT(*) FROM shop.mails"); got != c.rows {
			t.Fatalf("%s rows, want %s", got, c.rows)
		}
	}
}

// TestFlow_busyServer does not use up a step's retries when the server refuses it.
func TestFlow_busyServer(t *testing.T) {
	t.Parallel()
	var attempts atomic.Int32
	s := openShopOn(t, engine.Options{}, func(h *engine.Host) {
		run := h.Run
		h.Run = func(ctx context.Context, id engine.Identity, req engine.Request, sink engine.Sink) error {
			if attempts.Add(1) <= 2 {
				return fault.New(fault.RateLimitExceeded, "busy")
			}
			return run(ctx, id, req, sink)
		}
	})
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO ("+mailNew+") WITH (retries = 0)")
	s.insertOrders("alice", 1, "NULL")
	s.eventually(root, "SELECT status FROM system.flow_runs", "completed")
}

// TestFlow_definitionsOfOneUser_system bounds the bytes of a user's flows, earlier versions included.
func TestFlow_definitionsOfOneUser_system(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	s := openShop(t, flows.Options{})
	define := func(n int) string {
		return fmt.Sprintf("CREATE OR REPLACE FLOW shop.f%d ON RUN DO (SELECT %d, '%s')", n/2, n, strings.Repeat("x", 1_000_000))
	}
	for n := range 10 { // each flow has two versions, and the text of the last
		s.run(user("alice"), define(n))
	}
	s.refuses(user("alice"), define(10), fault.QuotaExceeded)
	s.run(user("alice"), "ALTER FLOW shop.f0 PAUSE")
	s.run(user("bob"), define(20))
	s.run(user("alice"), "DROP FLOW shop.f0")
	s.run(user("alice"), define(10))
}
