package routing_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/routing"
	"github.com/kalamdb/kalamdb-go/core/remote"
)

// newTable returns the table of one of five nodes. Shard 1 is on nodes 2 to 4, and 2 should lead it.
func newTable(t *testing.T, self ident.NodeID) *routing.Table {
	all := []cluster.Node{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4}, {ID: 5}}
	return routing.New(t.Context(), routing.Options{Self: self, LastShard: func() ident.ShardID { return 1 },
		Load: func() (routing.Placement, error) {
			return routing.Placement{
				Shards: map[ident.ShardID]routing.Shard{0: {Voters: all}, 1: {Voters: all[1:4]}},
			}, nil
		}})
}

// replica is a log with the same leader and term for all shards.
type replica struct {
	leader ident.NodeID
	term   uint64
}

func (r replica) Leader(ident.ShardID) (ident.NodeID, uint64) { return r.leader, r.term }
func (replica) Holds(ident.ShardID) bool                      { return true }

func ids(nodes []cluster.Node) (list []ident.NodeID) {
	for _, n := range nodes {
		list = append(list, n.ID)
	}
	return list
}

func TestTable_ofAShardThatIsElsewhere(t *testing.T) {
	table := newTable(t, 1)
	report := func(from ident.NodeID, r replica) {
		other := newTable(t, from)
		other.UseLog(r)
		table.Observe(from, other.Report())
	}
	for _, step := range []struct {
		name string
		do   func()
		want string // leader, term, holders, candidates
	}{
		{"nodes of 0.3", func() { table.Observe(3, nil) }, "0 0 [2 3 4] [2 3 4]"},
		{"a follower reports", func() { report(3, replica{4, 7}) }, "4 7 [4 2 3] [4 2 3]"},
		{"an older term", func() { report(2, replica{2, 6}) }, "4 7 [4 2 3] [4 2 3]"},
		{"a removed replica", func() { report(5, replica{5, 9}) }, "4 7 [4 2 3] [4 2 3]"},
		{"a silent leader", func() { table.SetAnswers(4, false) }, "4 7 [2 3 4] [2 3 4]"},
		{"an election", func() { report(2, replica{0, 8}) }, "0 8 [2 3 4] [2 3]"},
		{"a new leader", func() { report(3, replica{3, 8}) }, "3 8 [3 2 4] [3 2]"},
		{"its report is stale", func() { table.SetAnswers(3, false) }, "0 8 [2 3 4] [2]"},
		{"all are silent", func() { table.SetAnswers(2, false) }, "0 8 [2 3 4] [2 3 4]"},
		{"one returns", func() { table.SetAnswers(4, true) }, "0 8 [4 2 3] [4]"},
	} {
		step.do()
		leader, term := table.Leader(1)
		got := fmt.Sprint(leader, term, ids(table.Holders(1)), ids(table.Candidates(1)))
		if got != step.want {
			t.Errorf("%s: got %s, want %s", step.name, got, step.want)
		}
	}
}

func TestTable_Dead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newTable(t, 1)
		report := func(from ident.NodeID, silence time.Duration) {
			table.Observe(from, &cluster.Report{Silent: map[ident.NodeID]int64{5: silence.Milliseconds()}})
		}
		want := func(dead bool, when string) {
			t.Helper()
			if table.Dead(5, time.Minute) != dead {
				t.Errorf("%s: dead is %t", when, !dead)
			}
		}
		table.SetAnswers(5, false)
		<-time.After(time.Hour)
		want(false, "only this node misses it")
		report(2, time.Hour)
		report(3, time.Second)
		want(false, "a minority has missed it for long enough")
		report(3, time.Minute)
		want(true, "a majority has")
		table.Observe(4, &cluster.Report{})
		want(false, "one node hears it")
		table.SetAnswers(4, false)
		want(true, "that node is silent too")
		table.SetAnswers(3, false)
		want(false, "this node reaches only a minority")
	})
}

// slowWire sends a step at once or never, and ends the call after a minute.
type slowWire struct{ begins bool }

func (w slowWire) Call(
	ctx context.Context, _ cluster.Node, _ *remote.Call, take func(*remote.Step) error,
) error {
	if w.begins {
		if err := take(&remote.Step{}); err != nil {
			return err
		}
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(time.Minute):
		return nil
	}
}

func TestTable_Wire(t *testing.T) {
	for name, tt := range map[string]struct{ repeatable, begins, silentBefore, ends bool }{
		"a read that waits":       {repeatable: true, ends: true},
		"a write":                 {},
		"a response that arrives": {repeatable: true, begins: true},
		"a last resort":           {repeatable: true, silentBefore: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			table := newTable(t, 1)
			table.SetAnswers(2, !tt.silentBefore)
			time.AfterFunc(time.Second, func() { table.SetAnswers(2, false) })
			err := table.Wire(slowWire{tt.begins}).Call(t.Context(), cluster.Node{ID: 2},
				&remote.Call{Repeatable: func() bool { return tt.repeatable }},
				func(*remote.Step) error { return nil })
			if (err != nil) != tt.ends {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}
