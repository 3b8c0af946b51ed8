package cluster_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/tests/system/cluster"
)

// TestCluster_MergeKeepsMoments restores every shipment of a continuous backup after they were
// merged, the table was dropped and the shipping has moved to another node.
func TestCluster_MergeKeepsMoments(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, 3, "[backup]", `ship_interval = "50ms"`, `merge_interval = "2s"`)
	root, place := c.Root(1), t.TempDir()
	one := func(sql string) string { return testkit.Must(t, root, sql).Strings()[0][0] }
	job := func(sql string) {
		t.Helper()
		row := testkit.Must(t, root, sql).Strings()[0]
		id := row[len(row)-1]
		testkit.Must(t, root, "WAIT FOR JOB '"+id+"'")
		end := testkit.Must(t, root, "SELECT status, error FROM system.jobs WHERE job_id = '"+id+"'").Strings()[0]
		if end[0] != "completed" {
			t.Fatalf("%s: %v", sql, end)
		}
	}
	files := func(pattern string) int {
		list, err := filepath.Glob(filepath.Join(place, "backups", pattern))
		if err != nil {
			t.Fatal(err)
		}
		return len(list)
	}
	// shipped waits for a shipment with all that was written so far, and returns the time.
	shipped := func() string {
		now := one("SELECT NOW(6)")
		testkit.Eventually(t, "a shipment", func() bool {
			testkit.Must(t, root, "REPLACE INTO a.ann.clock VALUES (1)")
			return one("SELECT reaches > CAST('"+strings.TrimSuffix(now, "Z")+"' AS DATETIME(6)) FROM system.backups "+
				"WHERE kind = 'continuous'") == "true"
		})
		return one("SELECT NOW(6)")
	}
	testkit.Must(t, root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+place+"')")
	testkit.Must(t, root, "CREATE NAMESPACE a")
	testkit.Must(t, root, "CREATE TABLE a.t (id INT PRIMARY KEY)")
	testkit.Must(t, root, "CREATE TABLE a.clock (id INT PRIMARY KEY)")
	job("BACKUP NAMESPACE a TO STORAGE safe CONTINUOUS")
	var moments []string
	for i := range 4 {
		testkit.Must(t, root, fmt.Sprintf("BEGIN; INSERT INTO a.ann.t VALUES (%d); INSERT INTO a.bob.t VALUES (%[1]d); COMMIT", i))
		moments = append(moments, shipped())
	}
	testkit.Must(t, root, "DROP TABLE a.t")
	next := "2"
	if one("SELECT leader FROM system.shards WHERE shard = 0") == next {
		next = "3"
	}
	testkit.Must(t, root, "CLUSTER TRANSFER LEADER OF 0 TO "+next)
	shipped()
	// The old leader's last shipment may arrive late, and then goes with a later merge.
	merges := files("*-incremental-*")
	testkit.Eventually(t, "two more merges", func() bool {
		shipped()
		return files("*-incremental-*") >= merges+2
	})
	testkit.Eventually(t, "all shipments to be merged", func() bool { return files("*-log-*") == 0 })
	if full := files("*.backup") - files("*-*.backup"); full != 1 {
		t.Errorf("%d full backups; the new leader should continue the chain", full)
	}
	for i, at := range moments {
		ns := fmt.Sprint("a", i)
		job("RESTORE NAMESPACE a AS " + ns + " FROM STORAGE safe UNTIL '" + at + "'")
		for _, owner := range []string{"ann", "bob"} {
			if got := one("SELECT COUNT(*) FROM " + ns + "." + owner + ".t"); got != fmt.Sprint(i+1) {
				t.Errorf("%s has %s rows at moment %d", owner, got, i)
			}
		}
	}

	// An increment has no shipments: it restores one owner to any moment, and refuses more.
	job("BACKUP NAMESPACE a TO STORAGE safe PATH 'nightly'")
	testkit.Must(t, root, "INSERT INTO a.ann.clock VALUES (2)")
	from := " FROM STORAGE safe PATH 'nightly' UNTIL '" + shipped() + "'"
	shipped()
	testkit.Must(t, root, "DELETE FROM a.ann.clock")
	job("BACKUP NAMESPACE a TO STORAGE safe PATH 'nightly' INCREMENTAL")
	if _, err := root.SQL(t.Context(), "RESTORE NAMESPACE a AS b"+from); err == nil || !strings.Contains(err.Error(), "nearest moments") {
		t.Errorf("a moment inside an increment: %v", err)
	}
	job("RESTORE USER 'ann'" + from)
	if got := one("SELECT COUNT(*) FROM a.ann.clock"); got != "2" {
		t.Errorf("ann has %s rows", got)
	}
}
