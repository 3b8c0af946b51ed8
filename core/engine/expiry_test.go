package engine_test

import (
	"fmt"
	"testing"
)

// testClusterUpkeep expires, purges and erases on six nodes, so that most shards are not on the
// node that has the job.
func testClusterUpkeep(t *testing.T) {
	ns := startNodesWith(t, 6, 3)
	for id := range ns.open {
		ns.until(id, root, "SELECT COUNT(*) FROM system.shards WHERE state = 'ready'", "[5 ]")
	}
	ns.must(1, root, "CREATE NAMESPACE app")
	ns.must(2, root, "CREATE TABLE app.t (who TEXT, at DATETIME, private INT DEFAULT 1, "+
		"PRIMARY KEY (who, at)) WITH (AUTHOR = 'who')")
	ns.must(3, root, "CREATE SHARED TABLE app.s (at DATETIME)")
	const rows = " (at) VALUES ('2020-01-01'), (NOW())"
	ns.must(4, root, "INSERT INTO app.s"+rows)
	for id := range ns.open {
		ns.must(id, root, fmt.Sprintf("CREATE GROUP 'g%d'", id))
		ns.must(id, root, fmt.Sprintf("ALTER GROUP 'g%d' ADD MEMBER 'u0'", id))
		ns.must(id, person(0), fmt.Sprintf("EXECUTE IN GROUP 'g%d' (INSERT INTO app.t%s)", id, rows))
		ns.must(id, person(int(id)), "INSERT INTO app.t"+rows)
	}
	completed := func(kind, jobs string) {
		t.Helper()
		ns.until(1, root, "SELECT COUNT(*) FROM system.jobs WHERE status = 'completed' AND "+kind, jobs)
	}
	ns.must(5, root, "FLUSH TABLE app.t")
	completed("kind = 'flush'", "[1 ]")
	ns.must(5, root, "ALTER TABLE app.t SET (RETAIN = '30d', RETAIN_BY = 'at'), DROP COLUMN private")
	ns.must(6, root, "ALTER TABLE app.s SET (RETAIN = '30d', RETAIN_BY = 'at')")
	completed("kind = 'expire'", "[2 ]")
	ns.must(6, root, "COMPACT TABLE app.t")
	completed("kind = 'compact' AND user_id = 'root' AND message LIKE '%written'", "[1 ]")
	ns.must(6, root, "ERASE USER 'u0'")
	for id := range ns.open {
		ns.until(id, root, "SELECT COUNT(*) FROM app.s", "[1 ]")
		ns.until(id, root, "SELECT COUNT(*), SUM(who LIKE 'erased-%') FROM app.*.t", "[12 6 ]")
		ns.until(id, root, "SELECT COUNT(*), SUM(who LIKE 'erased-%') FROM app.*.t WHERE _deleted", "[12 6 ]")
	}
}
