package flows_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/flows"
)

// TestFlow_circleOfJobs has a flow start the job that it hears of. It stops by itself.
func TestFlow_circleOfJobs(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), flows.Options{})
	s.schema()
	s.run(root, "CREATE FLOW shop.again ON ACTION 'flush' DO (INSERT INTO shop.sums (id, n) "+
		"SELECT COUNT(*), 0 FROM shop.sums; FLUSH TABLE shop.sums)")
	s.run(root, "INSERT INTO shop.sums VALUES (0, 0)")
	s.run(root, "FLUSH TABLE shop.sums")
	s.eventually(root, "SELECT status, COUNT(*) FROM system.flow_runs GROUP BY status ORDER BY status",
		"completed|16 failed|1")
}

// TestFlow_dropNamespace drops the flows and topics that a namespace has.
func TestFlow_dropNamespace(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), flows.Options{})
	s.schema()
	s.run(root, "CREATE NAMESPACE other")
	s.run(root, "CREATE FLOW other.daily ON SCHEDULE '@daily' DO (DELETE FROM shop.sums)")
	s.run(root, "CREATE TOPIC other.news")
	if _, err := s.Query(t.Context(), root, "DROP NAMESPACE other"); !fault.Is(err, fault.NotEmpty) {
		t.Errorf("a namespace with a flow and a topic was dropped: %v", err)
	}
	s.run(root, "DROP NAMESPACE other CASCADE")
	s.eventually(root, "SELECT COUNT(*) FROM system.topics", "0")
	s.eventually(root, "SELECT COUNT(*) FROM system.flows WHERE name LIKE 'other%'", "0")
}

// TestFlow_circleOverRestarts counts on where the server restarts at each turn of a circle, and does
// not count a client's change that lies between those of the flow.
func TestFlow_circleOverRestarts(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE FLOW shop.loop ON INSERT OF shop.orders WHEN NEW.n > 0 DO ("+
		"INSERT INTO shop.sums VALUES (NEW.id, 0); INSERT INTO shop.orders (id, n) VALUES (NEW.id + 1, 1), (-NEW.id, 0)"+
		") WITH (backoff = '1h')")
	s.fillSums(100) // each turn fails until its row is deleted
	s.run(user("alice"), "INSERT INTO shop.orders (id, n) VALUES (1, 1)")
	for turn := range 16 {
		s.eventually(root, "SELECT COUNT(*), SUM(status = 'retrying') FROM system.flow_runs",
			fmt.Sprintf("%d|1", turn+1))
		s.run(root, fmt.Sprint("DELETE FROM shop.sums WHERE id = ", turn+1))
		s.pass(time.Hour)
		s.restart()
		if turn == 15 {
			s.run(user("alice"), "INSERT INTO shop.orders (id, n) VALUES (100, 1)")
		}
	}
	s.eventually(root, "SELECT status, COUNT(*) FROM system.flow_runs GROUP BY status ORDER BY status",
		"completed|16 failed|1 retrying|1")
}
