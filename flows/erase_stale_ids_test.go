package flows_test

import (
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/flows"
)

func TestLoop_skipsUsersWhoAreGone(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE GROUP 'room'; CREATE USER 'carol' WITH PASSWORD 'a password'")
	for _, member := range []string{"alice", "bob", "carol"} {
		s.run(root, "ALTER GROUP 'room' ADD MEMBER '"+member+"'")
	}
	s.run(root, `CREATE FLOW shop.f ON RUN DO (
		STEP members FOR EACH m IN (SELECT user_id FROM system.group_members WHERE user_id <> 'root' ORDER BY user_id) DO (
			WHEN EACH.m.user_id = 'alice' WAIT '1h';
			EXECUTE AS USER EACH.m.user_id (INSERT INTO shop.user.mails (text) VALUES ('hi'));
			INSERT INTO shop.orders (id, state) VALUES (1, EACH.m.user_id));
		INSERT INTO shop.sums VALUES (STEP.members.rows, STEP.members.skipped))`)
	s.run(root, "RUN FLOW shop.f")
	s.runWhere("status = 'waiting'")
	s.erase("alice")
	s.run(root, "DROP USER 'bob'")
	s.pass(2 * time.Hour)
	s.eventually(root, "SELECT * FROM shop.sums", "3|2")
	s.expect(root, "SELECT _owner FROM shop.*.mails", "carol")
	s.expect(root, "SELECT state FROM shop.orders", "carol")
}

func TestStep_doesNotActForSuccessorOfErasedUser(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE GROUP 'room'")
	for name, step := range map[string]string{
		"write":  "EXECUTE AS USER NEW.state (INSERT INTO shop.user.mails (about) VALUES (NEW.id))",
		"add":    "ALTER GROUP 'room' ADD MEMBER NEW.state",
		"invite": "CREATE INVITE FOR GROUP 'room' WITH (user = NEW.state)",
	} {
		s.run(root, "CREATE FLOW shop."+name+"_peer ON INSERT OF shop.orders DO (WAIT '1h'; "+step+")")
	}
	s.run(root, "INSERT INTO shop.orders (id, state) VALUES (1, 'alice')")
	s.eventually(root, runStates, "waiting|3")
	s.erase("alice")
	s.run(root, "CREATE USER 'alice' WITH PASSWORD 'a password'")
	s.pass(2 * time.Hour)
	s.eventually(root, "SELECT COUNT(*) FROM system.flow_dead_letters WHERE error LIKE '%was erased%'", "3")
	s.run(root, "INSERT INTO shop.orders (id, state) VALUES (2, 'alice')")
	s.runWhere("status = 'waiting' AND flow = 'shop.write_peer'")
	s.pass(2 * time.Hour)
	s.eventually(user("alice"), "SELECT about FROM shop.mails", "2")
}

// TestFlow_reusedGroupID keeps the waiting, retrying, failed and unread runs of a dropped group out
// of a new group with the same id.
func TestFlow_reusedGroupID(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	const on, gate = " ON INSERT OF shop.orders DO (", "STEP g WHEN NEW.id = 1 INSERT INTO shop.sums VALUES (1, 1); "
	const mail = "INSERT INTO shop.mails (about) VALUES (NEW.id))"
	s.run(root, "INSERT INTO shop.sums VALUES (1, 1); CREATE GROUP 'room'")
	s.run(root, "CREATE FLOW shop.waits"+on+"STEP w WHEN NEW.id = 1 WAIT '1h'; "+mail)
	s.run(root, "CREATE FLOW shop.retries"+on+gate+mail+" WITH (backoff = '10m')")
	s.run(root, "CREATE FLOW shop.fails"+on+gate+mail+" WITH (retries = 0)")
	s.run(root, "CREATE FLOW shop.unread"+on+mail)
	s.run(root, "ALTER FLOW shop.unread PAUSE; EXECUTE IN GROUP 'room' (INSERT INTO shop.orders (id) VALUES (1))")
	s.eventually(root, "SELECT status FROM system.flow_runs ORDER BY flow", "failed retrying waiting")
	failed := s.runWhere("status = 'failed'")

	s.run(root, "DROP GROUP 'room'")
	s.expect(root, "SELECT COUNT(*) FROM system.flow_runs", "0")
	s.await("the id to be free", func() bool {
		_, err := s.Query(t.Context(), root, "CREATE GROUP 'room'")
		return err == nil
	})
	s.run(root, "DELETE FROM shop.sums; RETRY FLOW shop.fails; ALTER FLOW shop.unread RESUME")
	s.refuses(root, "RETRY FLOW RUN '"+failed+"'", fault.NotFound)
	s.pass(2 * time.Hour)
	s.restart()
	s.run(root, "EXECUTE IN GROUP 'room' (INSERT INTO shop.orders (id) VALUES (2))")
	s.eventually(root, "SELECT status, COUNT(*) FROM system.flow_runs GROUP BY 1", "completed|4")
	s.eventually(root, "SELECT SUM(lag) FROM system.flows WHERE name LIKE 'shop.%'", "0")
	s.expect(root, "SELECT about FROM shop.room.mails", "2 2 2 2")
	s.trim()
	s.await("the dead letter to be removed, and no run to count as failed", func() bool {
		app, _ := s.Flows().(*flows.Service).FlowStats()
		return app.DeadLetters == 0 && app.Failed == 0
	})
}
