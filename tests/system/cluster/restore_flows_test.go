package cluster_test

import (
	"fmt"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/tests/system/cluster"
)

// The node that takes the backups and restores them holds only some of the shards.
func TestCluster_restoreResumesFlows(t *testing.T) {
	t.Parallel()
	root := cluster.Start(t, 6).Root(1)
	await := func(sql, want string) {
		t.Helper()
		testkit.Eventually(t, sql, func() bool { return fmt.Sprint(testkit.Must(t, root, sql).Strings()) == want })
	}
	complete := func(sql string) {
		t.Helper()
		row := testkit.Must(t, root, sql).Strings()[0]
		await("SELECT status FROM system.jobs WHERE job_id = '"+row[len(row)-1]+"'", "[[completed]]")
	}
	order := func(id int) {
		for u := range 20 {
			testkit.Must(t, root, fmt.Sprintf("INSERT INTO shop.u%d.orders VALUES (%d), (%d)", u, id, id+1))
		}
	}
	testkit.Must(t, root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+`');
		CREATE NAMESPACE shop; CREATE TABLE shop.orders (id INT PRIMARY KEY);
		CREATE TABLE shop.log (id INT PRIMARY KEY, ids TEXT);
		CREATE FLOW shop.f ON INSERT OF shop.orders DO (INSERT IGNORE INTO shop.log VALUES (1, '');
			UPDATE shop.log SET ids = CONCAT(ids, NEW.id) WHERE id = 1)`)
	order(1)
	testkit.Must(t, root, "ALTER FLOW shop.f PAUSE")
	order(3)
	complete("BACKUP DATABASE TO STORAGE safe")
	order(5)
	testkit.Must(t, root, "ALTER FLOW shop.f RESUME; ALTER FLOW shop.f PAUSE")
	order(7)
	complete("BACKUP DATABASE TO STORAGE safe INCREMENTAL")
	testkit.Must(t, root, "DROP NAMESPACE shop CASCADE")
	complete("RESTORE DATABASE FROM STORAGE safe")
	testkit.Must(t, root, "ALTER FLOW shop.f RESUME")
	await("SELECT ids, COUNT(*) FROM shop.*.log GROUP BY ids", "[[12345678 20]]")
}
