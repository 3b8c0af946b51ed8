package engine_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

// Two users' shards have the same leader. Their requests arrive at a node that does not balance.
func testClusterLeadersFollowTheLoad(t *testing.T) {
	ns := newNodes(t, 3)
	ns.shards = 4
	ns.adjust = func(id ident.NodeID, o *engine.Options) { o.Cluster.AdvertiseURL = fmt.Sprint("https://db", id) }
	ns.each(func(id ident.NodeID) { ns.start(id, ns.list, false) })
	ns.until(1, root, "SELECT COUNT(*) FROM system.shards WHERE state = 'ready' AND leader = wanted_leader", "[6 ]")
	users := ns.onDifferentShards()[:2]
	var pinned ident.NodeID = 2
	ns.must(1, root, "CLUSTER TRANSFER LEADER OF 1 TO 2; CLUSTER TRANSFER LEADER OF 2 TO 2")
	ns.must(1, root, "CLUSTER TRANSFER LEADER OF 3 TO 1; CLUSTER TRANSFER LEADER OF 4 TO 3")
	ns.must(1, root, "CLUSTER TRANSFER LEADER OF 0 TO 1; CLUSTER TRANSFER LEADER OF 5 TO 3")
	ns.must(1, root, "CLUSTER REBALANCE; CLUSTER TRANSFER LEADER OF 1 TO 2") // only shard 1 stays pinned
	ns.until(3, root, "SELECT leader FROM system.shards ORDER BY shard", "[1  2  2  1  3  3 ]")

	hints := func() (nodes []ident.NodeID) {
		for _, u := range users {
			node, url := ns.open[3].LeaderFor(u)
			if node != 0 && url != fmt.Sprint("https://db", node) {
				t.Fatalf("node %d has the URL %q", node, url)
			}
			nodes = append(nodes, node)
		}
		return nodes
	}
	if got := hints(); !slices.Equal(got, []ident.NodeID{2, 2}) {
		t.Fatalf("the hints are %v", got)
	}
	testkit.Within(t, timelimit.Workload, "a leader has moved", func() bool {
		for range 3 {
			for _, u := range users {
				ns.must(3, u, "SET READ STALENESS '1s'")
			}
		}
		// An election can also change a leader, so only the wanted leaders show what the plan does.
		plan := ns.must(3, root, "SELECT wanted_leader FROM system.shards WHERE shard IN (1, 2) ORDER BY shard")
		if !strings.HasPrefix(plan, fmt.Sprintf("[%d ", pinned)) {
			t.Fatalf("the plan moves the pinned leader: %s", plan)
		}
		got := hints()
		return got[1] != pinned && plan == fmt.Sprintf("[%d  %d ]", got[0], got[1])
	})
	ns.until(3, root, "SELECT shard FROM system.shards WHERE wanted_leader = 2 AND leader = 2", "[1 ]")
}
