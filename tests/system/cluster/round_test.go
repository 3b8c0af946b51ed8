package cluster_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/cluster"
)

// TestCluster_Round kills each node in turn during a round. Every owner gets one run.
func TestCluster_Round(t *testing.T) {
	t.Parallel()
	const owners = 2000
	c := cluster.Start(t, 3)
	testkit.Must(t, c.Root(1), `CREATE NAMESPACE shop; CREATE TABLE shop.orders (id INT PRIMARY KEY, runs INT);
		CREATE FLOW shop.count ON SCHEDULE '@yearly' FOR EACH USER IN shop.orders DO (UPDATE shop.orders SET runs = runs + 1)`)
	for from := 0; from < owners; from += 50 {
		var script []string
		for i := range 50 {
			script = append(script, fmt.Sprintf("INSERT INTO shop.u%d.orders VALUES (1, 0)", from+i))
		}
		testkit.Must(t, c.Root(1), "BEGIN; "+strings.Join(script, "; ")+"; COMMIT")
	}
	id := testkit.Must(t, c.Root(2), "RUN FLOW shop.count").Strings()[0][0]
	await := func(node int, query string) {
		t.Helper()
		testkit.Eventually(t, query, func() bool {
			a, err := c.Root(node).Do(t.Context(), blackbox.Request{SQL: query})
			return err == nil && a.Error == nil && len(a.Results[0].Rows) > 0
		})
	}
	for node := 1; node <= 3; node++ {
		await(node, fmt.Sprintf("SELECT COUNT(*) AS n FROM shop.*.orders WHERE runs > 0 HAVING n > %d", (node-1)*500))
		c.Node(node).Kill()
		c.Restart(node)
	}
	await(1, "SELECT 1 FROM system.flow_runs WHERE status = 'completed' AND run_id = '"+id+"'")
	await(1, "SELECT MIN(runs) AS least FROM shop.*.orders HAVING least > 0")
	testkit.WantRows(t, c.Root(1), "SELECT SUM(runs) FROM shop.*.orders", []string{fmt.Sprint(owners)})
}
