package flows_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/flows"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

const (
	createLog = "CREATE SHARED TABLE shop.log (n BIGINT AUTO_INCREMENT PRIMARY KEY, who TEXT, what TEXT)"
	countLog  = "SELECT COUNT(*), COUNT(DISTINCT who) FROM shop.log"
)

func logs(what string) string {
	return "INSERT INTO shop.log (who, what) VALUES (EVENT.owner, " + what + ")"
}

// addOwners gives an order to n users without accounts.
func (s *server) addOwners(n int) {
	s.t.Helper()
	var script []string
	for i := range n {
		script = append(script, fmt.Sprintf("INSERT INTO shop.u%06d.orders (id) VALUES (1)", i))
		if len(script) == 50 || i == n-1 {
			s.run(root, "BEGIN; "+strings.Join(script, "; ")+"; COMMIT")
			script = nil
		}
	}
}

// round runs a flow until its round has completed.
func (s *server) round(flow string) (id string) {
	s.t.Helper()
	id = s.text(root, "RUN FLOW "+flow)
	s.eventually(root, "SELECT status FROM system.flow_runs WHERE run_id = '"+id+"'", "completed")
	return id
}

func TestRound_owners(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, createLog+`; CREATE GROUP 'empty'; CREATE GROUP 'room'; CREATE GROUP 'gone'; CREATE USER 'dropped' WITH PASSWORD 'a password';
		CREATE USER 'api' WITH PASSWORD 'a password' ROLE service; INSERT INTO shop.cold.orders (id) VALUES (1)`)
	s.run(root, "WAIT FOR JOB '"+s.run(root, "FLUSH TABLE shop.orders").Rows[0][0].Str()+"'")
	for _, owner := range []string{"alice", "bob", "dropped", "token", "tokens"} {
		s.run(user(owner), "INSERT INTO shop.orders (id) VALUES (1), (2)")
	}
	s.run(user("writer"), "INSERT INTO shop.mails (about) VALUES (1)")
	s.run(root, `EXECUTE IN GROUP 'room' (INSERT INTO shop.orders (id) VALUES (1));
		EXECUTE IN GROUP 'gone' (INSERT INTO shop.orders (id) VALUES (1));
		DROP GROUP 'gone'; DROP USER 'dropped'; DELETE FROM shop.bob.orders`)
	for each, want := range map[string]string{
		"USER":                 "alice:2 bob:0 cold:1 token:2 tokens:2 writer:0",
		"GROUP":                "empty:0 room:1",
		"OWNER":                "alice:2 bob:0 cold:1 empty:0 room:1 token:2 tokens:2 writer:0",
		"USER IN shop.orders":  "alice:2 cold:1 token:2 tokens:2",
		"GROUP IN shop.orders": "room:1",
		"OWNER IN shop.orders WHEN EVENT.owner LIKE '%o%'": "cold:1 room:1 token:2 tokens:2",
		"GROUP IN shop.mails":                              "",
	} {
		s.run(root, "DELETE FROM shop.log; CREATE OR REPLACE FLOW shop.f ON SCHEDULE '@yearly' FOR EACH "+each+
			" DO ("+logs("(SELECT COUNT(*) FROM shop.orders)")+")")
		s.round("shop.f")
		if got := s.text(root, "SELECT CONCAT(who, ':', what) FROM shop.log ORDER BY who"); got != want {
			t.Errorf("FOR EACH %s: got %q, want %q", each, got, want)
		}
	}
	s.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE status <> 'completed'", "0")
	const create = "CREATE FLOW shop.g ON SCHEDULE '@daily' FOR EACH USER IN shop.%s DO (SELECT 1)"
	s.refuses(root, fmt.Sprintf(create, "sums"), fault.InvalidParameter)
	s.refuses(root, fmt.Sprintf(create, "missing"), fault.TableNotFound)
	s.refuses(user("alice"), fmt.Sprintf(create, "orders"), fault.PermissionDenied)
}

// TestRound_restarts_system stops the server in several batches, and has one command fail.
func TestRound_restarts_system(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	var statements, batches atomic.Int32
	stopped := make(chan struct{}, 3)
	s := openShopOn(t, engine.Options{Shards: 2, SyncInterval: time.Second}, func(h *engine.Host) {
		run := h.Run
		h.Run = func(ctx context.Context, id engine.Identity, req engine.Request, sink engine.Sink) error {
			err := run(ctx, id, req, sink)
			if n := statements.Add(1); n == 1 || n == 700 {
				stopped <- struct{}{}
				<-ctx.Done()
				return ctx.Err()
			}
			return err
		}
		h.Tables = h.Tables.Over(hookedLog{h.Log, func(_ context.Context, c *command.Command) error {
			if n := len(c.Writes); n > 0 && strings.Contains(string(c.Writes[n-1].Payload), `"cursor"`) && batches.Add(1) == 3 {
				return fault.New(fault.NoQuorum, "no leader")
			}
			return nil
		}})
	})
	s.addOwners(1100)
	s.run(root, createLog+"; CREATE FLOW shop.f ON SCHEDULE '0 13 * * *' FOR EACH USER IN shop.orders DO ("+logs("EVENT.time")+")")
	s.pass(time.Hour - time.Since(s.began)) // exactly to 13:00, since a time that is 30 s late is missed
	for range 2 {
		s.await("a run to hang", func() bool { return len(stopped) > 0 })
		<-stopped
		s.restart()
	}
	s.eventually(root, countLog, "1100|1100")
	s.eventually(root, "SELECT lag, message FROM system.flows WHERE name = 'shop.f'", "0|")
	s.eventually(root, "SELECT COUNT(*), COUNT(DISTINCT what) FROM shop.log", "1100|1")
}

// TestRound_pauseAndErase erases the user at which a paused round will continue.
func TestRound_pauseAndErase(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	proceed := make(chan struct{})
	s := openShopOn(t, engine.Options{Shards: 1, SyncInterval: time.Second}, func(h *engine.Host) {
		run := h.Run
		h.Run = func(ctx context.Context, id engine.Identity, req engine.Request, sink engine.Sink) error {
			select {
			case <-proceed:
			case <-ctx.Done():
			}
			return run(ctx, id, req, sink)
		}
	})
	s.addOwners(520)
	s.run(root, createLog+"; CREATE FLOW shop.f ON SCHEDULE '@yearly' FOR EACH USER IN shop.orders DO ("+logs("EVENT.note")+
		") WITH (concurrency = 1)")
	id := s.text(root, "RUN FLOW shop.f WITH (note = 'hello')")
	s.explains(id, "the round of TIME has started 512 runs and finished 0 of 1 shards")
	s.run(root, "ALTER FLOW shop.f PAUSE")
	close(proceed)
	s.eventually(root, "SELECT source, next_at, status FROM system.flows WHERE message LIKE '%started 512 runs%'",
		"schedule @yearly for each user in shop.orders||paused")
	if got := s.cursors(); !strings.Contains(got, "u000512") {
		t.Fatalf("the cursor is %s", got)
	}
	s.run(root, "ERASE USER 'u000512'")
	s.eventually(root, "SELECT status FROM system.erasures", "completed")
	if got := s.cursors(); !strings.Contains(got, "u000513") {
		t.Fatalf("after the erasure, the cursor is %s", got)
	}
	s.trim()
	s.run(root, "ALTER FLOW shop.f RESUME")
	s.runWhere("run_id = '" + id + "' AND status = 'completed'")
	s.eventually(root, countLog+" WHERE what = 'hello'", "519|519")
	if got := s.cursors(); got != "" {
		t.Errorf("the round has left %s", got)
	}
}

// cursors returns the stored cursors of rounds in shard 1.
func (s *server) cursors() (all string) {
	s.t.Helper()
	db := s.Flows().(*flows.Service).DB
	v := db.View()
	defer v.Release()
	docs, err := catalog.KeptOpenRuns.On(1).Documents(db, v, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	for _, d := range docs {
		if strings.HasSuffix(d.Name, "/owners") {
			all += string(d.Text)
		}
	}
	return all
}

// TestRound_overlap has alice's runs take 150 minutes on an hourly schedule. Bob's are not affected.
func TestRound_overlap(t *testing.T) {
	t.Parallel()
	s := openShopOn(t, engine.Options{Shards: 1}, func(*engine.Host) {})
	for _, rule := range []string{"skip", "queue", "allow"} {
		s.run(root, "CREATE FLOW shop."+rule+"s ON SCHEDULE '0 * * * *' FOR EACH USER DO "+
			"(STEP w WHEN EVENT.owner = 'alice' WAIT '150m') WITH (overlap = '"+rule+"')")
	}
	const alice = "SELECT flow, GROUP_CONCAT(HOUR(began_at), LEFT(status, 1) ORDER BY began_at) FROM system.flow_runs " +
		"WHERE owner_id = 'alice' GROUP BY flow ORDER BY flow"
	for hour := 1; hour <= 3; hour++ {
		s.pass(time.Hour)
		s.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE status = 'completed'", fmt.Sprint(6*hour)) // rounds and bob
	}
	s.eventually(root, alice, "shop.allows|13w,14w,15w shop.queues|13w,14w shop.skips|13w")
	s.pass(45 * time.Minute)
	s.eventually(root, alice, "shop.allows|13c,14w,15w shop.queues|13c,14w shop.skips|13c")
	s.pass(2 * time.Minute)
	s.explains(s.runWhere("flow = 'shop.queues' AND status = 'waiting'"), "step w has been waiting since TIME until TIME")
	s.pass(13 * time.Minute)
	s.eventually(root, alice, "shop.allows|13c,14w,15w,16w shop.queues|13c,14w,16w shop.skips|13c,16w")
}

// TestRound_waitingRuns starts more waiting runs than a batch has.
func TestRound_waitingRuns(t *testing.T) {
	t.Parallel()
	s := openShopOn(t, engine.Options{Shards: 1, SyncInterval: time.Second}, func(*engine.Host) {})
	s.addOwners(600)
	s.run(root, "CREATE FLOW shop.f ON SCHEDULE '@yearly' FOR EACH USER IN shop.orders DO (WAIT '8h')")
	s.round("shop.f")
	s.eventually(root, "SELECT lag FROM system.flows WHERE name = 'shop.f'", "600")
}

func TestRound_failures(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, `INSERT INTO shop.alice.orders (id) VALUES (1); INSERT INTO shop.bob.orders (id) VALUES (2);
		CREATE FLOW shop.f ON SCHEDULE '@yearly' FOR EACH USER IN shop.orders DO (INSERT INTO shop.orders (id) VALUES (1))
		WITH (backoff = '1h')`)
	s.round("shop.f")
	s.eventually(root, "SELECT owner_id, status FROM system.flow_runs WHERE owner_id IS NOT NULL ORDER BY 1", "alice|retrying bob|completed")

	s.run(root, "ALTER FLOW shop.f SET (retries = 0); DROP TABLE shop.orders")
	id := s.text(root, "RUN FLOW shop.f")
	s.runWhere("status = 'failed' AND step = 'round' AND error LIKE '%shop.orders does not exist%'")
	s.eventually(root, "SELECT name FROM system.flows WHERE message LIKE '%shop.orders does not exist%'", "shop.f")
	s.run(root, "CREATE TABLE shop.orders (id INT PRIMARY KEY); INSERT INTO shop.carol.orders VALUES (2); RETRY FLOW RUN '"+id+"'")
	s.eventually(user("carol"), "SELECT id FROM shop.orders ORDER BY id", "1 2")
}

// TestRound_asStep starts a round from a run without an owner, and a single run from one with an owner.
func TestRound_asStep(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, createLog+"; CREATE FLOW shop.f ON SCHEDULE '@yearly' FOR EACH USER DO ("+logs("EVENT.why")+`);
		CREATE FLOW shop.all_users ON INSERT OF shop.sums DO (STEP r RUN FLOW shop.f WITH (why = 'all'); `+logs("STEP.r.runs")+`);
		CREATE FLOW shop.one_user ON INSERT OF shop.orders DO (RUN FLOW shop.f WITH (why = 'one'))`)
	s.run(root, "INSERT INTO shop.sums VALUES (1, 1); INSERT INTO shop.bob.orders (id) VALUES (1)")
	s.eventually(root, "SELECT who, what FROM shop.log ORDER BY 2, 1", "|2 alice|all bob|all bob|one")
}

func TestSchedule_nextTime(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	for name, source := range map[string]string{"a": "SCHEDULE 'CRON_TZ=Asia/Tokyo 0 9 L * *'", "b": "SCHEDULE '0 9 * * 7'",
		"c": "SCHEDULE '@every 2d'", "d": "RUN"} {
		s.run(root, "CREATE FLOW shop."+name+" ON "+source+" DO (SELECT 1)")
	}
	const next = "SELECT IFNULL(DATE_FORMAT(next_at, '%m-%d/%H'), 'NULL') FROM system.flows WHERE name LIKE 'shop.%' ORDER BY name"
	s.eventually(root, next, "07-31/00 07-05/09 07-03/12 NULL")
	s.run(root, "ALTER FLOW shop.b PAUSE; ALTER FLOW system.remove_old_actions PAUSE")
	s.pass(5 * 24 * time.Hour)
	s.restart()
	s.eventually(root, next, "07-31/00 NULL 07-07/12 NULL")
	s.eventually(root, "SELECT status FROM system.flows WHERE name = 'system.remove_old_actions' AND next_at IS NULL", "paused")
	s.refuses(root, "CREATE FLOW shop.e ON SCHEDULE 'CRON_TZ=UTC @daily' TIME ZONE 'UTC' DO (SELECT 1)", fault.InvalidParameter)
}

func TestSchedule_warnsOfCreatorRows(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	for rest, want := range map[string]bool{
		"DO (DELETE FROM orders)":                                     true,
		"DO (UPDATE shop.orders SET n = (SELECT MAX(n) FROM sums))":   true,
		"DO (INSERT INTO mails (about) SELECT n FROM sums)":           true,
		"DO (INSERT INTO sums SELECT id, n FROM orders)":              false,
		"DO (SELECT id FROM orders)":                                  false,
		"DO (DELETE FROM shop.user.orders; DELETE FROM shop.*.mails)": false,
		"DO (EXECUTE AS USER 'bob' (DELETE FROM orders))":             false,
		"AS USER 'bob' DO (DELETE FROM orders)":                       false,
		"FOR EACH OWNER IN shop.orders DO (DELETE FROM orders)":       false,
	} {
		got := s.run(root, "CREATE OR REPLACE FLOW shop.f ON SCHEDULE '@daily' "+rest).Warnings
		if want != (len(got) > 0) || want && !strings.Contains(got[0], "FOR EACH OWNER IN shop.") {
			t.Errorf("%s: the warnings are %q", rest, got)
		}
	}
}

// TestRound_slowOwner has alice's first attempt outlast three rounds, which skip only her.
func TestRound_slowOwner(t *testing.T) {
	t.Parallel()
	proceed := make(chan struct{})
	s := openShopOn(t, engine.Options{Shards: 1}, func(h *engine.Host) {
		run := h.Run
		h.Run = func(ctx context.Context, id engine.Identity, req engine.Request, sink engine.Sink) error {
			if id.As == "alice" {
				select {
				case <-proceed:
				case <-ctx.Done():
				}
			}
			return run(ctx, id, req, sink)
		}
	})
	s.run(root, createLog+"; CREATE FLOW shop.f ON SCHEDULE '0 * * * *' FOR EACH USER DO ("+logs("''")+")")
	const counts = "SELECT who, COUNT(*) FROM shop.log GROUP BY who ORDER BY who"
	for hour := 1; hour <= 3; hour++ {
		s.pass(time.Hour)
		s.eventually(root, counts, fmt.Sprint("bob|", hour))
		s.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE status = 'completed'", fmt.Sprint(2*hour-1))
		s.runWhere("owner_id IS NULL AND status = 'waiting'")
	}
	close(proceed)
	s.eventually(root, "SELECT status, COUNT(*) FROM system.flow_runs GROUP BY 1", "completed|7")
	s.expect(root, counts, "alice|1 bob|3")
}

// A round that is stuck behind one owner's step is backed up, and then cancelled.
func TestRound_cancelAndRestore(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	s, hold := backedUpShop(t, folder)
	hold.Store(true)
	s.addOwners(3)
	const create = "CREATE OR REPLACE FLOW shop.f ON SCHEDULE '@yearly' FOR EACH USER IN shop.orders DO (" +
		"INSERT INTO shop.mails (text) VALUES ('held'); WAIT '1h'; INSERT INTO shop.mails (text) VALUES ('last')) WITH (timeout = '1h')"
	s.run(root, create)
	round := s.text(root, "RUN FLOW shop.f")
	s.eventually(root, "SELECT message LIKE '%has started 3 runs%' FROM system.flows WHERE name = 'shop.f'", "true")
	s.eventually(root, "SELECT COUNT(*) FROM shop.*.mails", "3")
	s.completes("BACKUP DATABASE TO STORAGE safe")
	s.cancel(round)
	s.eventually(root, runStates, "cancelled|1 running|3")
	s.eventually(root, "SELECT message FROM system.flows WHERE name = 'shop.f'", "")

	restored := newServer(t, s, folder)
	restored.completes("RESTORE DATABASE FROM STORAGE safe")
	restored.eventually(root, runStates, "failed|1 waiting|3")
	restored.pass(2 * time.Hour)
	restored.eventually(user("u000002"), mailTexts, "held last")
	restored.run(root, strings.Replace(create, "'last'", "'other'", 1))
	restored.refuses(root, "RETRY FLOW shop.f CURRENT VERSION", fault.InvalidParameter)
}
