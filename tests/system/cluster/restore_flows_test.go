package cluster_test

import (
	"fmt"
	"sync"
	"sync/atomic"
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

// The shards are read at different moments, while runs write to other shards than their own.
func TestCluster_backupHasCausesAndEffects(t *testing.T) {
	t.Parallel()
	const owners, backups = 8, 6
	root := cluster.Start(t, 6).Root(1)
	rows := func(sql string) string { return fmt.Sprint(testkit.Must(t, root, sql).Strings()) }
	complete := func(sql string, n int) {
		row := testkit.Must(t, root, fmt.Sprintf("%s STORAGE safe PATH 'b%d'", sql, n)).Strings()[0]
		testkit.Eventually(t, sql, func() bool {
			return rows("SELECT status FROM system.jobs WHERE job_id = '"+row[len(row)-1]+"'") == "[[completed]]"
		})
	}
	testkit.Must(t, root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+`');
		CREATE NAMESPACE shop; CREATE TABLE shop.orders (id INT PRIMARY KEY);
		CREATE TABLE shop.copies (id INT PRIMARY KEY);
		CREATE SHARED TABLE shop.ledger (id INT PRIMARY KEY);
		CREATE FLOW shop.f ON INSERT OF shop.orders DO (INSERT INTO shop.ledger VALUES (NEW.id);
			INSERT INTO shop.a.copies VALUES (NEW.id); INSERT INTO shop.b.copies VALUES (NEW.id))`)
	var writers sync.WaitGroup
	var stop atomic.Bool
	defer writers.Wait()
	defer stop.Store(true)
	for u := range owners {
		writers.Go(func() {
			// Each order waits for its run, so the flow is never far behind.
			for id := u; !stop.Load(); {
				got, err := root.SQL(t.Context(), fmt.Sprintf("SELECT id FROM shop.b.copies WHERE id = %d", id-owners))
				if err == nil && (id == u || len(got.Rows) > 0) {
					_, err = root.SQL(t.Context(), fmt.Sprintf("INSERT INTO shop.u%d.orders VALUES (%d)", u, id))
					id += owners
				}
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	testkit.Eventually(t, "runs", func() bool { return rows("SELECT id FROM shop.ledger WHERE id > 50") != "[]" })
	for n := range backups {
		complete("BACKUP NAMESPACE shop TO", n)
	}
	stop.Store(true)
	writers.Wait()
	for n := range backups {
		testkit.Must(t, root, "DROP NAMESPACE shop CASCADE")
		complete("RESTORE NAMESPACE shop FROM", n)
		orders := rows("SELECT id FROM shop.*.orders ORDER BY id")
		for _, table := range []string{"ledger", "a.copies", "b.copies"} {
			testkit.Eventually(t, fmt.Sprintf("the orders of backup %d in %s", n, table), func() bool {
				return rows("SELECT id FROM shop."+table+" ORDER BY id") == orders
			})
		}
	}
}
