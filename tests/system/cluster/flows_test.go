package cluster_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/cluster"
)

// TestCluster_Flows has a flow follow rows of users on all shards, with one node after another
// taken away while it does: each row leads to one effect.
func TestCluster_Flows(t *testing.T) {
	t.Parallel()
	const users, rows = 12, 20
	c := cluster.Start(t, 3)
	root := c.Root(1)
	testkit.Must(t, root, "CREATE NAMESPACE shop")
	testkit.Must(t, root, "CREATE TABLE shop.orders (id INT PRIMARY KEY)")
	testkit.Must(t, root, "CREATE TABLE shop.done (n BIGINT AUTO_INCREMENT PRIMARY KEY, id INT)")
	testkit.Must(t, c.Root(2), "CREATE FLOW shop.follow ON INSERT OF shop.orders DO "+
		"(WAIT '100ms'; INSERT INTO shop.done (id) VALUES (NEW.id)) WITH (retries = 1000, backoff = '50ms')")
	for id := range 3 {
		for u := range users {
			for i := range rows / 4 {
				testkit.Must(t, c.Root(1+id), fmt.Sprintf("INSERT INTO shop.u%d.orders VALUES (%d)", u, id*rows+i))
			}
		}
		c.Node(1 + id).Kill()
		c.Restart(1 + id)
	}
	root = c.Root(1)
	for u := range users {
		sql := fmt.Sprintf("SELECT COUNT(*), COUNT(DISTINCT id) FROM shop.u%d.done", u)
		want := fmt.Sprint([]string{fmt.Sprint(3 * (rows / 4)), fmt.Sprint(3 * (rows / 4))})
		testkit.Eventually(t, sql+" to be "+want, func() bool {
			got, err := root.SQL(t.Context(), sql)
			return err == nil && fmt.Sprint(got.Strings()[0]) == want
		})
	}
}

// TestCluster_FlowsAcrossNodes has two flows trigger each other in shards that different nodes lead.
// They stop at the same depth as on one server, and every node lists, explains and retries the runs.
func TestCluster_FlowsAcrossNodes(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, 3)
	root := c.Root(1)
	testkit.Must(t, root, "CREATE NAMESPACE shop")
	testkit.Must(t, root, "CREATE TABLE shop.balls (n INT PRIMARY KEY)")
	players, leader := [2]string{}, [2]string{}
	for u := 0; players[1] == ""; u++ {
		if u == 100 {
			t.Fatal("one node leads the shards of all users")
		}
		name := fmt.Sprint("u", u)
		seq := testkit.Must(t, root, "INSERT INTO shop."+name+".balls VALUES (-1)").Seq
		shard, _, _ := strings.Cut(seq, ":")
		node := testkit.Must(t, root, "SELECT leader FROM system.shards WHERE shard = "+shard).Strings()[0][0]
		if players[0] == "" {
			players[0], leader[0] = name, node
		} else if node != leader[0] {
			players[1], leader[1] = name, node
		}
	}
	for i, name := range players {
		testkit.Must(t, root, fmt.Sprintf("CREATE FLOW shop.%s ON INSERT OF shop.balls WHEN EVENT.owner = '%[1]s' "+
			"AS USER '%s' DO (INSERT INTO shop.balls VALUES (NEW.n + 1))", name, players[1-i]))
	}
	testkit.Must(t, c.Root(3), "INSERT INTO shop."+players[0]+".balls VALUES (0)")
	states := func(node int, want string) {
		t.Helper()
		testkit.Eventually(t, "the runs to be "+want, func() bool {
			got, err := c.Root(node).SQL(t.Context(),
				"SELECT status, COUNT(*) FROM system.flow_runs GROUP BY status ORDER BY status")
			return err == nil && fmt.Sprint(got.Strings()) == want
		})
	}
	for node := 1; node <= 3; node++ {
		states(node, fmt.Sprintf("[[completed %d] [failed 1]]", 15+node))
		id := testkit.Must(t, c.Root(node), "SELECT run_id FROM system.flow_dead_letters").Strings()[0][0]
		line := testkit.Must(t, c.Root(node), "EXPLAIN FLOW RUN '"+id+"'").Strings()[0][0]
		if !strings.Contains(line, "triggered itself") {
			t.Errorf("node %d explains: %s", node, line)
		}
		testkit.Must(t, c.Root(node), "RETRY FLOW RUN '"+id+"'")
	}
	states(1, "[[completed 19] [failed 1]]")
	letter := testkit.Must(t, root, "SELECT run_id FROM system.flow_dead_letters").Strings()[0][0]
	testkit.Must(t, root, "CREATE FLOW shop.slow ON INSERT OF shop.balls DO (WAIT '1h')")
	testkit.Must(t, c.Root(2), "CANCEL FLOW RUN '"+letter+"'")
	for _, name := range players {
		testkit.Must(t, c.Root(3), "RETRY FLOW shop."+name+" CURRENT VERSION")
		testkit.Must(t, root, "ALTER FLOW shop."+name+" PAUSE")
	}
	for _, name := range players {
		testkit.Must(t, root, "INSERT INTO shop."+name+".balls VALUES (-2)")
	}
	states(1, "[[cancelled 1] [completed 19] [waiting 2]]")
	for _, row := range testkit.Must(t, root, "SELECT run_id FROM system.flow_runs WHERE status = 'waiting'").Strings() {
		testkit.Must(t, c.Root(3), "CANCEL FLOW RUN '"+row[0]+"'")
	}
	states(2, "[[cancelled 3] [completed 19]]")
}

// pausedFlow makes a flow that has a change still to work off. The function that it returns resumes
// the flow, and waits for the effect of that change.
func pausedFlow(t *testing.T, root *blackbox.Client) (resume func(root *blackbox.Client)) {
	for _, sql := range []string{
		"CREATE NAMESPACE owed",
		"CREATE TABLE owed.orders (id INT PRIMARY KEY)",
		"CREATE TABLE owed.done (id INT PRIMARY KEY)",
		"CREATE FLOW owed.f ON INSERT OF owed.orders DO (INSERT INTO owed.done VALUES (NEW.id))",
		"ALTER FLOW owed.f PAUSE",
		"INSERT INTO owed.bob.orders VALUES (1)",
	} {
		testkit.Must(t, root, sql)
	}
	return func(root *blackbox.Client) {
		testkit.WantRows(t, root, "SELECT COUNT(*) FROM owed.bob.done", []string{"0"})
		testkit.Must(t, root, "ALTER FLOW owed.f RESUME")
		testkit.Eventually(t, "the flow has caught up", func() bool {
			return len(testkit.Must(t, root, "SELECT id FROM owed.bob.done").Rows) == 1
		})
	}
}
