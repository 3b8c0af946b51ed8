package flows_test

import (
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/flows"
)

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
