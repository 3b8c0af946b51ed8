package engine_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

const shardReplicas = "SELECT replicas FROM system.shards WHERE holds = 'users' AND state = 'ready' ORDER BY shard"

// startPlaced starts a cluster with two shards of users. It returns a user of each, who has the row
// (1, 1) in app.t.
func startPlaced(t *testing.T, n, replicas int, adjust func(*nodes, ident.NodeID, *engine.Cluster)) (
	*nodes, []engine.Identity,
) {
	t.Helper()
	ns := newNodes(t, n)
	ns.shards, ns.replicas = 2, replicas
	if adjust != nil {
		ns.adjust = func(id ident.NodeID, o *engine.Options) { adjust(ns, id, o.Cluster) }
	}
	ns.each(func(id ident.NodeID) { ns.start(id, ns.list, false) })
	ns.until(1, root, "SELECT COUNT(*) FROM system.shards WHERE state = 'ready' AND leader = wanted_leader", "[4 ]")
	ns.must(1, root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY, n INT)")
	users := ns.onDifferentShards()
	for _, u := range users {
		ns.must(1, u, "INSERT INTO app.t VALUES (1, 1)")
	}
	return ns, users
}

// silentWire never answers the calls to one node, and counts the requests among them.
type silentWire struct {
	remote.Wire
	node     *atomic.Uint32
	requests *atomic.Int32
}

// Call implements remote.Wire.
func (w silentWire) Call(ctx context.Context, to cluster.Node, c *remote.Call, take func(*remote.Step) error) error {
	if uint32(to.ID) != w.node.Load() {
		return w.Wire.Call(ctx, to, c, take)
	}
	if c.Func == "request" {
		w.requests.Add(1)
	}
	<-ctx.Done()
	return ctx.Err()
}

func testClusterRoutesAroundASilentNode(t *testing.T) {
	var silent atomic.Uint32 // to node 4
	var requests atomic.Int32
	ns, users := startPlaced(t, 4, 3, func(ns *nodes, id ident.NodeID, c *engine.Cluster) {
		if id != 4 {
			return
		}
		c.Calls = silentWire{c.Calls, &silent, &requests}
		c.Greet = func(ctx context.Context, to cluster.Node, mine cluster.Greeting) (cluster.Greeting, error) {
			if uint32(to.ID) == silent.Load() && requests.Load() > 0 {
				return cluster.Greeting{}, errors.New("it is silent")
			}
			return ns.greet(ctx, to, mine)
		}
	})
	ns.must(1, root, "CLUSTER TRANSFER LEADER OF 1 TO 3")
	const leader = "SELECT leader, held FROM system.shards WHERE shard = 1"
	ns.until(4, root, leader, "[3 false ]")

	silent.Store(3)
	ctx, cancel := context.WithTimeout(t.Context(), timelimit.Patience)
	defer cancel()
	for range 5 {
		if got, err := ns.open[4].Query(ctx, users[0], "SELECT n FROM app.t"); err != nil || len(got.Rows) != 1 {
			t.Fatalf("a read while the leader is silent: %v, %v", got, err)
		}
	}
	if n := requests.Load(); n != 1 {
		t.Errorf("%d requests went to the silent node, want only the first", n)
	}
	silent.Store(0)

	ns.stop(3) // it stays the wanted leader
	testkit.Eventually(t, "node 4 knows the new leader", func() bool {
		known, _ := ns.open[4].Leader(1)
		return (known == 1 || known == 2) && ns.open[known].Leads(1)
	})
}

func zoneOfNode(id ident.NodeID) string { return fmt.Sprint("zone-", (id+1)/2) }

func testClusterZonesAndRebuilds(t *testing.T) {
	ns, users := startPlaced(t, 5, 3, func(_ *nodes, id ident.NodeID, c *engine.Cluster) {
		c.Zone, c.ReplaceAfter = zoneOfNode(id), timelimit.Slower*5*time.Second
	})
	ns.until(2, root, "SELECT zone, SUM(replicas - 2) FROM system.nodes GROUP BY zone ORDER BY zone",
		"[zone-1 2  zone-2 2  zone-3 2 ]")
	const userReplicas = "SELECT replicas - 2 FROM system.nodes ORDER BY node"
	ns.until(2, root, userReplicas, "[1  1  1  1  2 ]")

	ns.stop(3)
	ns.until(2, root, userReplicas, "[1  1  0  2  2 ]")
	ns.start(3, ns.list, false)
	ns.until(3, root, "SELECT COUNT(*) FROM system.shards WHERE held", "[2 ]")
	ns.stop(5) // the rebuilt replica is needed for the majority
	for _, u := range users {
		ns.until(3, u, "SELECT n FROM app.t", "[1 ]")
	}
}
