package engine_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
)

const week = 7 * 24 * time.Hour

// sendNumbered sends a retry of a client's numbered request, and checks its error code.
func sendNumbered(t *testing.T, db *engine.Engine, id engine.Identity, client string, number int, sql string, want fault.Code) {
	t.Helper()
	req := engine.Request{SQL: sql, RequestID: fmt.Sprintf("kalam-seq:%s:%d", client, number), Retry: true}
	err := db.Execute(t.Context(), id, req, func(*engine.Result) error { return nil })
	if want == "" && err != nil || want != "" && !fault.Is(err, want) {
		t.Errorf("%s, number %d: %s: got %v, want %q", client, number, sql, err, want)
	}
}

func numberedFixture(t *testing.T) (*enginetest.Fixture, func(time.Duration)) {
	now, move := enginetest.Clock(time.Now())
	f := enginetest.New(t, t.TempDir(), engine.Options{Now: now})
	f.Run(root, `CREATE NAMESPACE app; CREATE TABLE app.t (id BIGINT AUTO_INCREMENT PRIMARY KEY, n INT UNIQUE);
		CREATE PROCEDURE app.put(v INT) DO (INSERT INTO app.t (n) VALUES (v)); GRANT EXECUTE ON PROCEDURE app.put TO user`)
	return f, move
}

func TestNumbered_retryAfterAWeek(t *testing.T) {
	t.Parallel()
	f, move := numberedFixture(t)
	ana := enginetest.Alice
	writes := map[string]string{
		"statement":   "INSERT INTO app.t (n) VALUES (1)",
		"transaction": "BEGIN; INSERT INTO app.t (n) VALUES (2); INSERT INTO app.t (n) VALUES (3); COMMIT",
		"procedure":   "CALL app.put(4)",
	}
	for client, sql := range writes {
		sendNumbered(t, f.DB, ana, client, 5, sql, "")
		sendNumbered(t, f.DB, ana, client, 5, sql, "")
	}
	sendNumbered(t, f.DB, ana, "refused", 1, "INSERT INTO app.t (n) VALUES (1)", fault.DuplicateKey)
	f.Run(ana, "UPDATE app.t SET n = n + 10")
	f.Close()
	move(week)
	f.Open()
	for client, sql := range writes {
		sendNumbered(t, f.DB, ana, client, 5, sql, fault.AlreadyApplied)
		sendNumbered(t, f.DB, ana, client, 5, sql, fault.AlreadyApplied)
		sendNumbered(t, f.DB, ana, client, 4, sql, fault.InvalidParameter)
	}
	f.Want(ana, "4", "SELECT COUNT(*) FROM app.t")
	sendNumbered(t, f.DB, ana, "refused", 1, "INSERT INTO app.t (n) VALUES (1)", "")
	sendNumbered(t, f.DB, ana, "statement", 6, "INSERT INTO app.t (n) VALUES (6)", "")
	sendNumbered(t, f.DB, enginetest.Bob, "statement", 5, writes["statement"], "")
	move(week)
	sendNumbered(t, f.DB, ana, "statement", 6, "INSERT INTO app.t (n) VALUES (7)", fault.InvalidParameter)
	f.Want(ana, "6", "SELECT COUNT(*) FROM app.t")
}

func TestNumbered_writeForAllOwners(t *testing.T) {
	t.Parallel()
	f, move := numberedFixture(t)
	f.Run(root, "CREATE USER 'alice'")
	const insert = "INSERT INTO app.*.t (_owner, n) VALUES ('alice', NULL)"
	sendNumbered(t, f.DB, root, "all", 5, insert, "")
	sendNumbered(t, f.DB, root, "all", 5, insert, "")
	sendNumbered(t, f.DB, root, "all", 4, insert, fault.InvalidParameter)
	move(week)
	sendNumbered(t, f.DB, root, "all", 5, insert, fault.AlreadyApplied)
	sendNumbered(t, f.DB, root, "all", 6, insert, "")
	f.Want(alice, "2", "SELECT COUNT(*) FROM app.t")
}

func TestNumbered_keepsTheLatestClients(t *testing.T) {
	t.Parallel()
	f, move := numberedFixture(t)
	const clients = 2000
	insert := func(n int) string { return fmt.Sprintf("INSERT INTO app.t (n) VALUES (%d)", n) }
	for n := range clients {
		sendNumbered(t, f.DB, enginetest.Alice, fmt.Sprint("device", n), 1, insert(n), "")
	}
	move(week)
	for n := clients - 300; n < clients; n++ {
		sendNumbered(t, f.DB, enginetest.Alice, fmt.Sprint("device", n), 1, insert(n), fault.AlreadyApplied)
	}
	sendNumbered(t, f.DB, enginetest.Alice, "device0", 1, insert(0), fault.DuplicateKey) // it was forgotten
}

func TestNumbered_costsTheSameWithManyShards(t *testing.T) {
	allocations := func(shards int) float64 {
		f := enginetest.New(t, "", engine.Options{Storage: engine.Memory, Shards: shards})
		f.Run(root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT AUTO_INCREMENT PRIMARY KEY)")
		defer f.Close()
		n := 0
		return testing.AllocsPerRun(500, func() {
			n++
			sendNumbered(t, f.DB, enginetest.Alice, "a", n, "INSERT INTO app.t VALUES (NULL)", "")
		})
	}
	if few, many := allocations(10), allocations(300); many > 1.5*few {
		t.Errorf("a write allocates %v times with 10 shards, and %v times with 300", few, many)
	}
}

func TestNumbered_forgottenWithTheUser(t *testing.T) {
	t.Parallel()
	for _, remove := range []string{"DROP USER 'alice'", "ERASE USER 'alice'"} {
		t.Run(remove, func(t *testing.T) {
			t.Parallel()
			f := enginetest.New(t, t.TempDir(), engine.Options{})
			const create, insert = "CREATE USER 'alice' WITH PASSWORD 'a long password'", "INSERT INTO app.t VALUES (1)"
			f.Run(root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY); "+create)
			sendNumbered(t, f.DB, enginetest.Alice, "device", 9, insert, "")
			if got := f.Run(root, remove); remove[0] == 'E' {
				f.Run(root, "WAIT FOR JOB '"+got.Rows[0][1].Str()+"'")
			}
			f.Run(root, create)
			sendNumbered(t, f.DB, enginetest.Alice, "device", 1, insert, "")
		})
	}
}

// A node that may be behind runs a refused statement again. That includes a BEGIN which has found
// the recorded refusal of an earlier copy.
func testClusterRepeatedRefusal(t *testing.T, ns *nodes) {
	ns.must(1, root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY); REVOKE INSERT ON app.t FROM user")
	req := engine.Request{SQL: "BEGIN; INSERT INTO app.t VALUES (1); COMMIT", RequestID: "refused", Retry: true}
	for _, node := range []ident.NodeID{1, 1, 2} {
		err := ns.engine(node).Execute(t.Context(), enginetest.Alice, req, func(*engine.Result) error { return nil })
		if !fault.Is(err, fault.PermissionDenied) {
			t.Errorf("node %d: got %v, want PERMISSION_DENIED", node, err)
		}
	}
}
