package cluster_test

import (
	"fmt"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/tests/system/cluster"
)

// TestCluster_RowsInUseStayHot reads each of three tables through one node, so two only at followers.
func TestCluster_RowsInUseStayHot(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, 3, `flush.idle_time = "8s"`, `flush.interval = "500ms"`, `flush.check_interval = "250ms"`,
		`flush.max_age = "16s"`, "flush.min_rows = 1", "flush.keep_rows = 0")
	testkit.Must(t, c.Root(1), "CREATE NAMESPACE app")
	create := func(name string) {
		testkit.Must(t, c.Root(1), "CREATE SHARED TABLE app."+name+" (id INT PRIMARY KEY, n INT); INSERT INTO app."+name+" VALUES (1, 1)")
	}
	for node := 1; node <= 3; node++ {
		create(fmt.Sprint("read", node))
	}
	const coldTables = "SELECT DISTINCT table_name FROM system.manifest WHERE namespace = 'app' ORDER BY 1"
	for i, idle := range []string{"idle1", "idle2"} { // by the second, the others were scanned too
		create(idle)
		testkit.Eventually(t, idle+" to be flushed", func() bool {
			for node := 1; node <= 3; node++ {
				testkit.Must(t, c.Root(node), fmt.Sprintf("SELECT n FROM app.read%d WHERE id = 1", node))
			}
			return len(testkit.Must(t, c.Root(1), coldTables).Strings()) > i
		})
	}
	testkit.WantRows(t, c.Root(1), coldTables, []string{"idle1"}, []string{"idle2"})
}
