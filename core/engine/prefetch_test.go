package engine_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/remote"
)

// pageCountingWire counts the calls for pages of other owners' rows.
type pageCountingWire struct {
	remote.Wire
	calls *atomic.Int32
}

func (w pageCountingWire) Call(ctx context.Context, to cluster.Node, c *remote.Call, take func(*remote.Step) error) error {
	if c.Func == "owner rows" || c.Func == "first owner rows" {
		w.calls.Add(1)
	}
	return w.Wire.Call(ctx, to, c, take)
}

func testClusterMembersRowsInOneCall(t *testing.T) {
	var calls atomic.Int32
	ns := newNodes(t, 2)
	ns.shards, ns.replicas = 6, 1
	ns.adjust = func(_ ident.NodeID, o *engine.Options) { o.Cluster.Calls = pageCountingWire{o.Cluster.Calls, &calls} }
	ns.each(func(id ident.NodeID) { ns.start(id, ns.list, false) })
	for id := range ns.open {
		ns.until(id, root, "SELECT COUNT(*), SUM(held) FROM system.shards WHERE state = 'ready'", "[8 5 ]")
	}
	ns.must(1, root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY, v TEXT) WITH (READERS = 'users')")
	ns.must(1, root, "CREATE GROUP 'room'")
	const members = 16
	for i := range members {
		ns.must(1, root, fmt.Sprintf("ALTER GROUP 'room' ADD MEMBER 'u%d'", i))
		ns.must(1, person(i), "INSERT INTO app.t VALUES (1, 'a')")
	}
	const sql = "SELECT COUNT(DISTINCT _owner), SUM(LENGTH(v)) FROM app.@members.t"
	if got := ns.must(1, inRoom(person(0)), sql); got != "[16 16 ]" || calls.Load() != 1 {
		t.Errorf("got %s in %d calls", got, calls.Load())
	}
	for i := range members { // the call now ends early, and pages have more to come
		ns.must(1, person(i), "INSERT INTO app.t VALUES (2, REPEAT('x', 150000)), (3, REPEAT('x', 150000)), (4, '')")
	}
	if got := ns.must(1, inRoom(person(0)), sql); got != "[16 4800016 ]" {
		t.Errorf("got %s of large rows", got)
	}
}
