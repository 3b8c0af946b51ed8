package flows_test

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/flows"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// runIDs sends a request, and returns the first value of each result that has rows.
func (s *server) runIDs(id engine.Identity, req engine.Request) (ids string, err error) {
	err = s.Execute(s.t.Context(), id, req, func(res *exec.Result) error {
		whole, err := res.Whole(s.t.Context())
		if len(whole.Rows) > 0 {
			ids += whole.Rows[0][0].Text() + " "
		}
		return err
	})
	return ids, err
}

func (s *server) send(req engine.Request) string {
	s.t.Helper()
	ids, err := s.runIDs(root, req)
	if err != nil {
		s.t.Fatalf("%s: %v", req.Text(), err)
	}
	return ids
}

func openLoggingShop(t *testing.T) *shop {
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE SHARED TABLE shop.log (id BIGINT AUTO_INCREMENT PRIMARY KEY, v TEXT)")
	s.run(root, "CREATE FLOW shop.note ON RUN DO (INSERT INTO shop.log (v) VALUES (EVENT.v))")
	return s
}

// logged checks the values that all earlier runs of shop.note have logged. Runs execute in order,
// so those have ended when a further one has.
func (s *shop) logged(want string) {
	s.t.Helper()
	s.run(root, "RUN FLOW shop.note WITH (v = 'end')")
	s.eventually(root, "SELECT COUNT(*) FROM shop.log WHERE v = 'end'", "1")
	// A run whose end is not stored yet repeats its statement if the server is then down for days.
	s.await("the runs to be stored as completed", func() bool {
		db := s.Flows().(*flows.Service).DB
		v := db.View()
		defer v.Release()
		open, err := catalog.KeptOpenRuns.Documents(db, v, nil)
		return err == nil && len(open) == 0
	})
	s.run(root, "DELETE FROM shop.log WHERE v = 'end'")
	if got := s.text(root, "SELECT v FROM shop.log ORDER BY v"); got != want {
		s.t.Errorf("the runs logged %q, want %q", got, want)
	}
}

func TestRunFlow_parameters(t *testing.T) {
	t.Parallel()
	s := openLoggingShop(t)
	s.run(root, `CREATE SHARED TABLE shop.typed (id INT PRIMARY KEY, big BIGINT, f DOUBLE, ok BOOLEAN, at TIMESTAMP, b BYTES,
			t TEXT, none INT);
		CREATE FLOW shop.typed ON RUN DO (
			INSERT INTO shop.typed VALUES (1, EVENT.big, EVENT.f, EVENT.ok, EVENT.at, EVENT.b, EVENT.t, EVENT.none))`)
	params := []any{int64(1<<62 + 1), 0.1, true, time.Date(2026, 1, 2, 3, 4, 5, 6000, time.UTC),
		[]byte("a\x00b"), "it's NEW.id $1", nil}
	for _, sql := range []string{
		"RUN FLOW shop.typed WITH (big = $1, f = $2, ok = $3, at = $4, b = $5, t = $6, none = $7)",
		"INSERT INTO shop.typed VALUES (2, ?, ?, ?, ?, ?, ?, ?)",
	} {
		if _, err := s.Query(t.Context(), root, sql, params...); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	const row = "SELECT big, f, ok, at, b, t, none FROM shop.typed WHERE id = "
	s.eventually(root, row+"1", s.text(root, row+"2"))

	s.send(engine.Request{SQL: "RUN FLOW shop.note WITH (v = CONCAT(?, '-', ?))",
		Params: []value.Value{value.NewText("a"), value.NewBigInt(2)}})
	s.refuses(root, "RUN FLOW shop.note WITH (v = $1)", fault.InvalidParameter)
	s.logged("a-2")
}

func TestRunFlow_requestID(t *testing.T) {
	t.Parallel()
	s := openLoggingShop(t)
	req := engine.Request{SQL: "RUN FLOW shop.note WITH (v = $1)", Params: []value.Value{value.NewText("once")}, RequestID: "payment"}
	ids := make([]string, 8)
	var copies sync.WaitGroup
	for i := range ids {
		copies.Go(func() {
			var err error
			if ids[i], err = s.runIDs(root, req); err != nil {
				t.Error(err)
			}
		})
	}
	copies.Wait()
	if ids[0] == "" || len(slices.Compact(slices.Clone(ids))) != 1 {
		t.Fatalf("concurrent copies returned %q", ids)
	}
	other := req
	other.Params = []value.Value{value.NewText("other")}
	if _, err := s.runIDs(root, other); !fault.Is(err, fault.InvalidParameter) {
		t.Errorf("the same id with another parameter: %v", err)
	}
	s.logged("once")
	for _, d := range []time.Duration{0, 6 * 24 * time.Hour} {
		s.pass(d)
		s.restart()
		s.trim()
		if got := s.send(req); got != ids[0] {
			t.Errorf("after %s the request returned %q, want %q", d, got, ids[0])
		}
	}
	s.logged("once")

	s.pass(3 * 24 * time.Hour)
	s.trim()
	s.pass(-3 * 24 * time.Hour) // so that a receipt would be found if it were still there
	last := s.send(req)
	s.logged("once once")
	s.run(root, "DROP FLOW shop.note")
	if got := s.send(req); got != last {
		t.Errorf("after DROP FLOW the request returned %q, want %q", got, last)
	}
}

func TestRunFlow_transaction(t *testing.T) {
	t.Parallel()
	s := openLoggingShop(t)
	s.run(root, "BEGIN; RUN FLOW shop.note WITH (v = 'rolled back'); ROLLBACK")
	s.refuses(root, "BEGIN; RUN FLOW shop.note WITH (v = 'no commit')", fault.InvalidSQL)

	session := s.NewSession()
	defer session.Close()
	s.send(engine.Request{Session: session, SQL: "BEGIN; INSERT INTO shop.sums VALUES (1, 1); RUN FLOW shop.note WITH (v = 'conflict')"})
	s.run(root, "INSERT INTO shop.sums VALUES (1, 2)")
	if _, err := s.runIDs(root, engine.Request{Session: session, SQL: "COMMIT"}); !fault.Is(err, fault.TransactionConflict) {
		t.Errorf("COMMIT: %v, want a conflict", err)
	}
	s.send(engine.Request{Session: session, SQL: "BEGIN; RUN FLOW shop.note WITH (v = 'alone')"})
	s.logged("")
	s.send(engine.Request{Session: session, SQL: "COMMIT"})
	s.logged("alone")

	req := engine.Request{RequestID: "order", Atomic: true, Batch: []exec.Query{
		{SQL: "INSERT INTO shop.alice.orders VALUES (1, 5, 'own write')"},
		{SQL: "RUN FLOW shop.note WITH (v = (SELECT state FROM shop.alice.orders WHERE id = $1))", Params: []value.Value{value.NewBigInt(1)}},
		{SQL: "RUN FLOW shop.note WITH (v = 'second')"},
	}}
	first := s.send(req)
	if again := s.send(req); again != first || len(strings.Fields(first)) != 2 {
		t.Errorf("the transaction returned %q, and then %q", first, again)
	}
	s.logged("alone own write second")
}

// TestRunFlow_system runs a maintenance task only once per request, and only after a commit.
func TestRunFlow_system(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	requested := func(want int) {
		t.Helper()
		var change struct{ Runs int }
		if _, err := s.Flows().(*flows.Service).Get(catalog.KeptSchedules, "remove_old_jobs", &change); err != nil || change.Runs != want {
			t.Errorf("%d runs were requested, want %d: %v", change.Runs, want, err)
		}
	}
	const run = "RUN FLOW system.remove_old_jobs"
	s.run(root, "BEGIN; "+run+"; ROLLBACK")
	requested(0)
	for range 2 {
		s.send(engine.Request{SQL: run, RequestID: "alone"})
		s.send(engine.Request{SQL: "BEGIN; " + run + "; COMMIT", RequestID: "in a transaction"})
	}
	requested(2)
}

func TestRunFlow_circleThroughStatement(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE FLOW shop.again ON RUN DO (EXECUTE AS USER 'root' (RUN FLOW shop.again))")
	s.run(root, "RUN FLOW shop.again")
	s.runWhere("status = 'failed' AND error LIKE '%triggered itself%'")
}

func TestReplayFlow_requestID(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE FLOW shop.mail ON INSERT OF shop.orders DO (SELECT 1)")
	for range 2 {
		s.send(engine.Request{SQL: "REPLAY FLOW shop.mail FROM 'earliest'", RequestID: "replay"})
	}
	var f flows.Flow
	if _, err := s.Flows().(*flows.Service).Get(catalog.KeptFlows, "shop.mail", &f); err != nil || f.Replay != 1 {
		t.Errorf("%d replays, want 1: %v", f.Replay, err)
	}
}
