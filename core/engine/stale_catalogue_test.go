package engine_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/schedule"
	"github.com/kalamdb/kalamdb-go/core/statement/flows"
	"github.com/kalamdb/kalamdb-go/core/statement/topics"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// stallingFlows can block the goroutine that reloads a node's catalogue. The catalogue is then
// stale until something on that node catches up explicitly.
type stallingFlows struct {
	flows.Flows
	armed, stalled atomic.Bool
	release        chan struct{}
}

func (*stallingFlows) Topics() topics.Topics      { return nil }
func (*stallingFlows) Trim(context.Context) error { return nil }
func (*stallingFlows) Close()                     {}

func (f *stallingFlows) Follow() error {
	if f.armed.Load() && f.stalled.CompareAndSwap(false, true) {
		<-f.release
	}
	return nil
}

// Node 2 leads shard 1, and must not take a table that it has not loaded yet for a missing one.
func testClusterStaleCatalogue(t *testing.T) {
	stall := &stallingFlows{release: make(chan struct{})}
	defer close(stall.release)
	ns := newNodes(t, 3)
	ns.adjust = func(id ident.NodeID, o *engine.Options) {
		o.EvictInterval, o.FlushCheck = time.Hour, time.Hour // they would refresh the catalogue
		if id == 2 {
			o.Flows = func(context.Context, engine.Host) (flows.Flows, error) { return stall, nil }
		}
	}
	ns.each(func(id ident.NodeID) { ns.start(id, ns.list, false) })
	ns.untilPlaced(2 + ns.shards)
	stale := ns.engine(2)
	lead := func(s ident.ShardID, node ident.NodeID) {
		ns.must(1, root, fmt.Sprintf("CLUSTER TRANSFER LEADER OF %d TO %d", s, node))
		testkit.Eventually(t, "the new leader knows it", func() bool { return ns.engine(node).Leads(s) })
	}
	lead(0, 1)
	lead(1, 1)
	stall.armed.Store(true)
	ns.must(1, root, "CREATE NAMESPACE app")
	testkit.Eventually(t, "node 2 no longer reloads its catalogue", stall.stalled.Load)

	// The sweep would delete a content whose only row is in an unknown table.
	owner := ns.userOn(1, "u")
	uploadText(t, ns.engine(1), owner, "f", "text")
	lead(1, 2)
	noError(t, stale.Files().Look(t.Context()))
	wantDownload(t, ns.engine(1), owner, "f", "text")

	// The maintenance would trim a history by the old retention.
	ns.must(1, root, "CREATE TABLE app.kept (id INT PRIMARY KEY) WITH (HISTORY = '7d')")
	knowsHistory := make(chan bool, 1)
	stale.Schedule(schedule.Entry{Name: "test", Place: schedule.ShardLeaders, First: schedule.AtOnce,
		Times: schedule.Every(time.Hour), Run: func(context.Context) error {
			knowsHistory <- stale.KeepsHistory()
			return nil
		}})
	if !<-knowsHistory {
		t.Error("a task of shard leaders ran with a stale catalogue")
	}

	// A group would get the id of a user who has rows.
	ns.must(1, root, "CREATE TABLE app.t (id INT PRIMARY KEY)")
	team := ns.userOn(1, "team")
	ns.must(1, team, "INSERT INTO app.t VALUES (1)")
	ns.refuses("CREATE GROUP '"+string(team.Caller)+"'", "already has rows")

	// The sweep would release the old content of a file that has just got a history.
	lead(1, 1)
	ns.must(1, root, "ALTER TABLE app.user_files SET (HISTORY = '7d')")
	uploadText(t, ns.engine(1), owner, "f", "other text")
	lead(1, 2)
	noError(t, stale.Files().Sweep(t.Context()))
	if usage, err := ns.engine(1).Files().Usage(t.Context(), owner.Caller); err != nil || len(usage.Old) != 1 {
		t.Errorf("the history lacks the old content: %+v, %v", usage, err)
	}
}
