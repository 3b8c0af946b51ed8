package flows_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/flows"
)

type order struct {
	ID    int
	Total int `json:"n"`
	State string
}

// TestRegister has the steps of a flow in the program: what they did is not done again after an
// error, a wait or a restart.
func TestRegister(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := start(t, dir, flows.Options{})
	s.schema()
	var asked, tries atomic.Int32
	register := func(s *server, broken bool) {
		t.Helper()
		err := flows.Register(t.Context(), s.Engine, root, flows.Definition{Name: "shop.bill",
			On: "INSERT OF shop.orders", When: "NEW.n > 10", With: "backoff = '5ms', retries = 1000"},
			func(ctx context.Context, r *flows.Run, e flows.Event[order]) error {
				rate, err := flows.Step(ctx, r, "rate", func(context.Context) (float64, error) {
					asked.Add(1)
					return 1.5, nil
				})
				if err != nil {
					return err
				}
				err = r.SQL(ctx, "bill", "INSERT INTO shop.mails (about, text) VALUES ($1, $2)", e.New.ID,
					fmt.Sprintf("%v %s %t %s", float64(e.New.Total)*rate, e.New.State, e.Old == nil, e.Owner))
				if err != nil {
					return err
				}
				if err := r.Wait(ctx, "rest", 20*time.Millisecond); err != nil {
					return err
				}
				mails, err := flows.Query[struct{ About, N int64 }](ctx, r, "mails",
					"SELECT about, COUNT(*) AS n FROM shop.mails GROUP BY about")
				if err != nil {
					return err
				}
				if tries.Add(1); broken {
					return errors.New("the printer is on fire")
				}
				return r.SQL(ctx, "end", "INSERT INTO shop.mails (about, text) VALUES (0, $1)",
					fmt.Sprint(mails))
			})
		if err != nil {
			t.Fatal(err)
		}
	}
	register(s, true)
	s.run(user("alice"), "INSERT INTO shop.orders VALUES (1, 20, 'new'), (2, 5, 'new')")
	s.eventually(root, "SELECT status, error FROM system.flow_runs", "retrying|the printer is on fire")
	s.run(user("alice"), "INSERT INTO shop.mails (about, text) VALUES (9, 'later')")
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = start(t, dir, flows.Options{})
	id := s.text(root, "SELECT run_id FROM system.flow_runs")
	s.explains(id, "step 1 has been waiting since TIME for a program to call flows.Register for shop.bill")
	before := tries.Load()
	register(s, false)
	s.eventually(root, "SELECT status, version FROM system.flow_runs", "completed|1")
	s.eventually(user("alice"), "SELECT about, text FROM shop.mails ORDER BY id",
		"1|30 new true alice 9|later 0|[{1 1}]")
	if asked.Load() != 1 || tries.Load() != before+1 {
		t.Errorf("the rate was asked %d times, and the last tries were %d", asked.Load(),
			tries.Load()-before)
	}
	if got := s.text(root, "SELECT step, output FROM system.flow_steps WHERE step = 'rate'"); got !=
		`rate|{"value":"1.5"}` {
		t.Errorf("the step is shown as %s", got)
	}
}

// TestRegister_mistakes fails the run, and not the process, where a program panics or has one step
// within another.
func TestRegister_mistakes(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), flows.Options{})
	s.schema()
	err := flows.Register(t.Context(), s.Engine, root, flows.Definition{Name: "shop.x", On: "INSERT OF shop.orders"},
		func(ctx context.Context, r *flows.Run, e flows.Event[order]) error {
			if e.New.ID == 1 {
				panic("out of paper")
			}
			_, err := flows.Step(ctx, r, "outer", func(ctx context.Context) (int, error) {
				return 0, r.SQL(ctx, "inner", "SELECT 1")
			})
			return err
		})
	if err != nil {
		t.Fatal(err)
	}
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1), (2)")
	s.eventually(root, "SELECT error FROM system.flow_dead_letters ORDER BY run_id",
		"the program panicked: out of paper step inner started while another step was running; run steps one at a time")
}

func TestFlow_panicInAStepFailsTheRun(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.Flows().(*flows.Service).Run = func(context.Context, engine.Identity, engine.Request, engine.Sink) error {
		panic("a fault of the engine")
	}
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO (DELETE FROM sums)")
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
	s.eventually(root, "SELECT error FROM system.flow_dead_letters", "internal error; see the server's log for details")
}

// TestRegister_refuses what can't be run.
func TestRegister_refuses(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), flows.Options{})
	s.schema()
	nothing := func(context.Context, *flows.Run, flows.Event[order]) error { return nil }
	err := flows.Register(t.Context(), s.Engine, root, flows.Definition{Name: "shop.x",
		On: "INSERT OF shop.none"}, nothing)
	if !fault.Is(err, fault.TableNotFound) {
		t.Errorf("a flow on a missing table: %v", err)
	}
	_, err = s.Query(t.Context(), root, "CREATE FLOW shop.y ON INSERT OF shop.orders DO (PROGRAM)")
	if !fault.Is(err, fault.InvalidSQL) {
		t.Errorf("a flow without its program: %v", err)
	}
}

// TestFlow_runs_others waits for the end of a flow that it has run, which gets values and is done
// once.
func TestFlow_runs_others(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), flows.Options{})
	s.schema()
	s.run(root, "CREATE FLOW shop.note ON RUN DO (INSERT INTO shop.mails (about, text) VALUES "+
		"(EVENT.about, CONCAT('to ', EVENT.owner, ': ', EVENT.text)); STEP n SELECT COUNT(*) AS mails "+
		"FROM shop.mails)")
	s.run(root, "CREATE FLOW shop.order ON INSERT OF shop.orders DO (STEP first RUN FLOW note WITH "+
		"(about = NEW.id, text = CONCAT('a, (', NEW.state)); INSERT INTO shop.mails (about, text) "+
		"VALUES (0, STEP.first.mails))")
	s.run(user("alice"), "INSERT INTO shop.orders VALUES (1, 20, 'new')")
	s.eventually(user("alice"), "SELECT about, text FROM shop.mails ORDER BY id",
		"1|to alice: a, (new 0|1")
	s.run(root, "CREATE FLOW shop.tidy ON RUN DO (RUN FLOW system.remove_old_jobs)")
	s.run(root, "RUN FLOW shop.tidy")
	s.eventually(root, "SELECT status, error FROM system.flow_runs WHERE flow = 'shop.tidy'", "completed|")
	s.run(root, "CREATE FLOW shop.circle ON RUN DO (RUN FLOW circle)")
	s.run(root, "RUN FLOW shop.circle")
	s.eventually(root, "SELECT COUNT(*) FROM system.flow_dead_letters", "16")
	for sql, want := range map[string]fault.Code{
		"RUN FLOW shop.order": fault.InvalidParameter,
		"RUN FLOW shop.none":  fault.NotFound,
		"CREATE FLOW shop.z ON INSERT OF shop.orders DO (RUN FLOW note WITH (a = NEW.none))": fault.ColumnNotFound,
		"CREATE FLOW shop.z ON INSERT OF shop.orders DO (RUN FLOW note WITH (a = ))":         fault.InvalidSQL,
	} {
		if _, err := s.Query(t.Context(), root, sql); !fault.Is(err, want) {
			t.Errorf("%s: %v", sql, err)
		}
	}
	s.run(root, "RUN FLOW shop.note WITH (about = 5, text = 'by hand')")
	s.eventually(root, "SELECT about, text FROM shop.mails", "5|to : by hand")
}
