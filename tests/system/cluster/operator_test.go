package cluster_test

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/tests/system/cluster"
)

// get returns the body of an answer of a node.
func get(t *testing.T, n *cluster.Node, path string) []byte {
	t.Helper()
	resp, err := http.Get(n.URL + path)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return body
}

// operate is what an operator sees when one of three nodes is dead, and does then.
func operate(t *testing.T, c *cluster.Cluster) {
	one, dead := c.Node(1), c.Node(3)
	root := c.Root(1)
	c.Settle()
	testkit.Must(t, root, "CREATE NAMESPACE watched")
	testkit.Must(t, root, "CREATE SHARED TABLE watched.t (id BIGINT PRIMARY KEY)")
	testkit.Must(t, root, "INSERT INTO watched.t VALUES (1), (2)")
	away := "SELECT node FROM system.nodes WHERE NOT answers"
	dead.Kill()
	testkit.Eventually(t, "the dead node is named", func() bool {
		rows := testkit.Must(t, root, away).Strings()
		return len(rows) == 1 && rows[0][0] == "3"
	})
	var health struct {
		Status string
		Nodes  []struct {
			Node    int
			Answers bool
		}
	}
	if err := json.Unmarshal(get(t, one, "/v1/api/cluster/health"), &health); err != nil {
		t.Fatal(err)
	}
	if health.Status != "degraded" || len(health.Nodes) != 3 || health.Nodes[2].Node != 3 ||
		health.Nodes[2].Answers {
		t.Errorf("health is %+v", health)
	}
	if text := string(get(t, one, "/metrics")); !strings.Contains(text, "\nkalamdb_cluster_nodes_away 1\n") {
		t.Errorf("metrics name no node that is away:\n%s", text)
	}
	status := func(sql, kind string) (all []string) {
		for _, row := range testkit.Must(t, root, sql).Strings() {
			if kind == "" || row[0] == kind {
				all = append(all, row[len(row)-2])
			}
		}
		return all
	}
	for sql, kind := range map[string]string{"CHECK TABLE watched.t": "replicas", "CLUSTER SNAPSHOT": ""} {
		testkit.Eventually(t, sql+" tells that node 3 does not answer", func() bool {
			return strings.Contains(strings.Join(status(sql, kind), " "), "FORWARD_FAILED")
		})
	}
	testkit.WantCode(t, root, "CLUSTER LEAVE 2", "INVALID_PARAMETER") // 1 would be left with 3
	c.Restart(3)
	c.Settle()
	if got := status("CHECK TABLE watched.t", "replicas"); len(got) != 1 || got[0] != "ok" {
		t.Errorf("the replicas are %q", got)
	}
	if got := status("CLUSTER SNAPSHOT", ""); strings.Join(got, " ") != "ok ok ok" {
		t.Errorf("the logs are cut: %q", got)
	}
}
