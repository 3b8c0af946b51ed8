package flows_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/flows"
)

// backedUpShop returns a shop whose storage safe is a folder. While hold is set, a step with
// 'held' in its text does not return after its write.
func backedUpShop(t *testing.T, folder string) (s *shop, hold *atomic.Bool) {
	t.Helper()
	hold = new(atomic.Bool)
	s = openShopOn(t, engine.Options{Shards: 4}, func(h *engine.Host) {
		run := h.Run
		h.Run = func(ctx context.Context, id engine.Identity, req engine.Request, sink engine.Sink) error {
			err := run(ctx, id, req, sink)
			if hold.Load() && strings.Contains(req.SQL, "'held'") {
				<-ctx.Done()
			}
			return err
		}
	})
	s.run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+folder+"')")
	return s, hold
}

// newServer returns an empty server with another number of shards, and the storage of a shop.
func newServer(t *testing.T, of *shop, folder string) *shop {
	t.Helper()
	s := &shop{server: &server{t: t}, dir: t.TempDir(), began: of.began, base: engine.Options{Shards: 3}}
	s.open()
	s.run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+folder+"')")
	return s
}

func TestRestore_continuesRuns(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ scope, first, second string }{
		{"DATABASE", "", ""}, {"NAMESPACE shop", "", " INCREMENTAL"}, {"DATABASE", " CONTINUOUS", " INCREMENTAL"},
	} {
		t.Run(c.scope+c.first+c.second, func(t *testing.T) {
			t.Parallel()
			folder := t.TempDir()
			s, hold := backedUpShop(t, folder)
			backup := "BACKUP " + c.scope + " TO STORAGE safe"
			s.fillSums(40)
			s.run(root, "CREATE FLOW shop.child ON RUN DO (WAIT '1h'; INSERT INTO shop.mails (text) VALUES ('child'); "+
				"SELECT 'result' AS r)")
			s.define("<'a'>; WHEN NEW.n = 1 WAIT '1h'; WHEN NEW.n = 2 FAIL; " +
				"WHEN NEW.n = 3 FOR EACH r IN (SELECT id FROM shop.sums) DO (WHEN EACH.r.id = 2 WAIT '1h'; <EACH.r.id>); " +
				"STEP c WHEN NEW.n = 4 RUN FLOW child; WHEN NEW.n = 5 FOR EACH r IN (SELECT 1) DO (<'b'>; <'held'>); " +
				"<COALESCE(STEP.c.r, 'z')>")
			s.run(user("waits"), "INSERT INTO shop.orders (id, n) VALUES (1, 1)")
			s.run(user("cancelled"), "INSERT INTO shop.orders (id, n) VALUES (1, 1)")
			s.eventually(root, runStates, "waiting|2")
			s.completes(backup + c.first)

			hold.Store(true)
			s.cancel(s.runWhere("owner_id = 'cancelled'"))
			for i, owner := range []string{"fails", "loops", "calls", "writes"} {
				s.run(user(owner), fmt.Sprintf("INSERT INTO shop.orders (id, n) VALUES (1, %d)", i+2))
			}
			s.eventually(root, runStates, "cancelled|1 failed|1 running|1 waiting|4")
			s.eventually(user("writes"), mailTexts, "a b held")
			s.define("<'a'>; <'fixed'>")
			s.completes(backup + c.second)

			if c.scope == "DATABASE" {
				s = newServer(t, s, folder)
			} else {
				hold.Store(false)
				s.run(root, "DROP NAMESPACE shop CASCADE")
			}
			s.completes("RESTORE "+c.scope+" FROM STORAGE safe", "6 unfinished or failed runs")
			s.trim()
			s.eventually(root, runStates, "completed|1 failed|1 waiting|4")
			s.eventually(root, "SELECT value FROM system.stats WHERE name = 'flow_dead_letters.app'", "1")
			s.run(root, "RETRY FLOW shop.f CURRENT VERSION")
			s.pass(2 * time.Hour)
			s.eventually(root, runStates, "completed|6")
			for owner, want := range map[string]string{
				"waits": "a z", "cancelled": "a", "fails": "a fixed", "calls": "a child result", "writes": "a b held z",
			} {
				s.expect(user(owner), mailTexts, want)
			}
			s.expect(user("loops"), "SELECT COUNT(*), COUNT(DISTINCT text) FROM shop.mails", "42|42")
		})
	}
}

// A run is restored to each moment between its writes, on the server that has completed it since.
func TestRestore_toAMomentInARun(t *testing.T) {
	t.Parallel()
	s := withBackups(t, t.TempDir(), "", flows.Options{})
	s.schema()
	s.completes("BACKUP DATABASE TO STORAGE safe")
	const slow = "CONCAT('%s', LEFT((SELECT SUM(a.id + b.id) FROM shop.sums a, shop.sums b), 0))" // takes over 1 ms
	s.fillSums(150)
	s.define(fmt.Sprintf("WAIT '100ms'; <"+slow+">; <"+slow+">; <"+slow+">", "a", "b", "c"))
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
	s.eventually(root, runStates, "completed|1")
	moments := s.run(user("alice"), "SELECT DATE_FORMAT(_updated, '%Y-%m-%d %H:%i:%s.%f') FROM shop.mails").Rows
	s.completes("BACKUP DATABASE TO STORAGE safe INCREMENTAL")
	for _, moment := range moments {
		s.run(root, "DROP NAMESPACE shop CASCADE")
		s.completes("RESTORE NAMESPACE shop FROM STORAGE safe UNTIL '"+moment[0].Text()+"'", "1 unfinished")
		s.eventually(root, runStates, "completed|1")
		s.expect(user("alice"), mailTexts, "a b c")
	}
}

// The child has ended in the backup, but its paused parent has not seen that.
func TestRestore_endedChild(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	s, _ := backedUpShop(t, folder)
	s.run(root, "CREATE FLOW shop.child ON RUN DO (WAIT '1h'; INSERT INTO shop.mails (text) VALUES ('child'); SELECT RUN.id AS r)")
	s.define("STEP c RUN FLOW child; <STEP.c.r>; <RUN.id>")
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
	s.eventually(root, runStates, "waiting|2")
	s.run(root, "ALTER FLOW shop.f PAUSE")
	s.pass(2 * time.Hour)
	want := "child " + s.runWhere("status = 'completed'") + " " + s.runWhere("flow = 'shop.f'")
	s.completes("BACKUP DATABASE TO STORAGE safe")
	restored := newServer(t, s, folder)
	restored.pass(2 * time.Hour)
	restored.completes("RESTORE DATABASE FROM STORAGE safe")
	restored.run(root, "ALTER FLOW shop.f RESUME")
	restored.eventually(root, runStates, "completed|1")
	restored.expect(user("alice"), mailTexts, want)
}

func TestRestore_leavesOutErasedUsers(t *testing.T) {
	t.Parallel()
	s := withBackups(t, t.TempDir(), "", flows.Options{})
	s.schema()
	s.define("STEP friend SELECT NEW.state AS id; WAIT UNTIL SELECT 1 FROM shop.sums; <STEP.friend.id>")
	s.run(user("alice"), "INSERT INTO shop.orders (id, state) VALUES (1, 'bob')")
	s.run(user("bob"), "INSERT INTO shop.orders (id, state) VALUES (1, 'alice')")
	s.eventually(root, runStates, "waiting|2")
	s.completes("BACKUP NAMESPACE shop TO STORAGE safe")
	s.run(root, "ERASE USER 'alice'")
	s.eventually(root, "SELECT status FROM system.erasures", "completed")
	s.run(root, "DROP NAMESPACE shop CASCADE")
	s.completes("RESTORE NAMESPACE shop FROM STORAGE safe", "1 unfinished or failed runs")
	if got := s.text(root, "SELECT * FROM system.flow_steps"); got == "" || strings.Contains(got, "alice") {
		t.Errorf("the restored steps are %q", got)
	}
	s.fillSums(1)
	s.eventually(user("bob"), "SELECT text FROM shop.mails", "alice") // it may be a word, as without a restore
	s.runWhere("status = 'completed'")
	(&shop{server: s}).trim() // the runs of the dropped flow
	s.wantNoStored("alice")
}

func TestRestore_runsOfAGroupThatWasCreatedAgain(t *testing.T) {
	t.Parallel()
	s := withBackups(t, t.TempDir(), "", flows.Options{})
	s.schema()
	s.define("WAIT UNTIL SELECT 1 FROM shop.sums; <NEW.state>")
	for _, group := range []string{"room", "gone"} {
		s.run(root, "CREATE GROUP '"+group+"'")
		s.run(root, "INSERT INTO shop."+group+".orders (id, state) VALUES (1, 'new')")
	}
	s.eventually(root, runStates, "waiting|2")
	s.completes("BACKUP NAMESPACE shop TO STORAGE safe")
	s.run(root, "DROP NAMESPACE shop CASCADE; DROP GROUP 'gone'; DROP GROUP 'room'; CREATE GROUP 'room'")
	s.completes("RESTORE NAMESPACE shop FROM STORAGE safe", "restore again): gone")
	s.fillSums(1)
	s.eventually(root, "SELECT text FROM shop.room.mails", "new")
}
