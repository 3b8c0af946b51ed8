package cluster_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/cluster"
)

// TestCluster_SlowLink slows down what reaches one node: first the leader of a shard, then a
// follower.
func TestCluster_SlowLink(t *testing.T) {
	t.Parallel()
	c := cluster.New(t, 3)
	c.Program = "kalamdb-server" // the rates below are chosen for the default timers
	links := behindProxies(t, c)
	c.Begin()
	c.Settle()
	testkit.Must(t, c.Root(1),
		"CREATE NAMESPACE slow; CREATE SHARED TABLE slow.t (id BIGINT PRIMARY KEY, v TEXT)")
	shards := healthOf(t, c.Node(1)).Shards
	shared := len(shards) - 1
	// The follower leads the system group if it can, so that this group says nothing of its lag.
	leader, follower := int(shards[shared].Leader), int(shards[0].Leader)
	if follower == leader {
		follower = leader%3 + 1
	}
	writer, rows := c.Root(1+2+3-leader-follower), 0
	insert := func(t *testing.T, n int) {
		for range n {
			rows++
			testkit.Must(t, writer,
				fmt.Sprintf("INSERT INTO slow.t VALUES (%d, REPEAT('x', 500000))", rows))
		}
	}
	far := c.Node(follower)
	const well, behind = "healthy healthy 200", "degraded degraded 503"

	t.Run("a follower says that it is behind, and catches up", func(t *testing.T) {
		testkit.Eventually(t, "all are well", func() bool { return statuses(t, far) == well })
		links[follower].Slow(128 << 10)
		defer links[follower].Slow(0)
		insert(t, 16)
		// Heartbeats wait behind the rows, so it loses sight of the leader as well.
		testkit.Eventually(t, "the node says that it is behind", func() bool {
			lost := func() bool { return healthOf(t, far).Shards[shared].Leader == 0 }
			return lost() && statuses(t, far) == behind && lost()
		})
		links[follower].Slow(0)
		testkit.Eventually(t, "the node has caught up", func() bool {
			return statuses(t, far) == well
		})
		testkit.WantRows(t, c.Root(follower), "SELECT COUNT(*) FROM slow.t", []string{"16"})
	})

	c.Settle()

	// Each row takes longer than a small write is waited for. Copies would fill the link.
	t.Run("writes to a leader are not sent again on their way", func(t *testing.T) {
		links[leader].Slow(280 << 10)
		defer links[leader].Slow(0)
		insert(t, 4)
	})
}

// behindProxies has the Raft messages to each node pass a proxy, and returns these by node.
func behindProxies(t *testing.T, c *cluster.Cluster) map[int]*blackbox.Proxy {
	links := make(map[int]*blackbox.Proxy)
	var swaps []string
	for _, n := range c.Nodes {
		link, err := blackbox.NewProxy(fmt.Sprintf("http://localhost:%d", n.Raft))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(link.Close)
		links[n.ID] = link
		port := link.URL[strings.LastIndex(link.URL, ":")+1:]
		swaps = append(swaps, fmt.Sprintf("localhost:%d/", n.Raft), "localhost:"+port+"/")
	}
	for _, n := range c.Nodes {
		lines := n.Config(t)
		lines[3] = strings.NewReplacer(swaps...).Replace(lines[3])
		n.Configure(t, append(lines, fmt.Sprintf(`cluster.listen = "localhost:%d"`, n.Raft))...)
	}
	return links
}

func healthOf(t *testing.T, n *cluster.Node) (h wire.ClusterHealth) {
	t.Helper()
	if err := json.Unmarshal(get(t, n, "/v1/api/cluster/health"), &h); err != nil {
		t.Fatal(err)
	}
	return h
}

// statuses returns what a node says of itself, of its cluster, and of whether it is ready.
func statuses(t *testing.T, n *cluster.Node) string {
	t.Helper()
	var own wire.HealthResponse
	if err := json.Unmarshal(get(t, n, "/v1/api/healthcheck"), &own); err != nil {
		t.Fatal(err)
	}
	resp, err := http.Get(n.URL + "/readyz")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	return fmt.Sprintf("%s %s %d", own.Status, healthOf(t, n).Status, resp.StatusCode)
}
