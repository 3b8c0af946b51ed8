package cluster_test

import (
	"fmt"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/tests/system/cluster"
)

// TestCluster_RestoreUser rolls back users on several shards, which the node that runs the job does
// not all lead, and reads their hot and cold rows on another node.
func TestCluster_RestoreUser(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, 3)
	root := c.Root(1)
	job := func(sql string, column int) {
		t.Helper()
		id := testkit.Must(t, root, sql).Strings()[0][column]
		testkit.Must(t, root, "WAIT FOR JOB '"+id+"'")
		end := testkit.Must(t, root, "SELECT status, error FROM system.jobs WHERE job_id = '"+id+"'").Strings()[0]
		if end[0] != "completed" {
			t.Fatalf("%s: %v", sql, end)
		}
	}
	users := []string{"ann", "bob", "cat", "dan"}
	testkit.Must(t, root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	testkit.Must(t, root, "CREATE NAMESPACE a")
	testkit.Must(t, root, "CREATE TABLE a.t (id INT PRIMARY KEY, n INT)")
	for _, u := range users {
		testkit.Must(t, c.User(1, u), "INSERT INTO a.t VALUES (1, 1), (2, 2)")
	}
	job("FLUSH TABLE a.t", 0)
	job("BACKUP DATABASE TO STORAGE safe", 1)
	for _, u := range users {
		testkit.Must(t, c.User(2, u), "REPLACE INTO a.t VALUES (1, 0), (3, 3)")
	}
	job("FLUSH TABLE a.t", 0)
	for _, u := range users {
		job("RESTORE USER '"+u+"' FROM STORAGE safe", 0)
		got := testkit.Must(t, c.User(3, u), "SELECT id, n FROM a.t ORDER BY id").Strings()
		if fmt.Sprint(got) != "[[1 1] [2 2]]" {
			t.Errorf("%s has %v", u, got)
		}
	}
}
