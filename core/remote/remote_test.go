package remote_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

// world is a cluster whose leaders the test sets. Calls go as JSON.
type world struct {
	t       *testing.T
	mu      sync.Mutex
	leaders map[ident.ShardID]ident.NodeID
	nodes   map[ident.NodeID]*remote.Nodes
	away    map[ident.NodeID]bool
	bare    ident.NodeID // has no replicas
	poison  bool         // work ends its node, which is started again
	counts  map[ident.NodeID]*remote.Func[int, string]

	onBarrier func() // may be nil
}

// at is the log of a node.
type at struct {
	*world
	id ident.NodeID
}

func (a at) Node() ident.NodeID { return a.id }

func (a at) Leader(s ident.ShardID) (ident.NodeID, uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.id == a.bare {
		return 0, 0
	}
	return a.leaders[s], 1
}

func (a at) Holds(ident.ShardID) bool { return a.id != a.bare }

func (a at) Barrier(context.Context, ...ident.ShardID) error {
	if a.onBarrier != nil {
		a.onBarrier()
	}
	return nil
}

// Call implements remote.Wire.
func (w *world) Call(
	ctx context.Context, to cluster.Node, c *remote.Call, take func(*remote.Step) error,
) error {
	w.mu.Lock()
	n, away := w.nodes[to.ID], w.away[to.ID]
	w.mu.Unlock()
	if away {
		return errors.New("connection refused")
	}
	return n.Answer(ctx, c, func(s *remote.Step) error {
		w.mu.Lock()
		away := w.away[to.ID] || w.poison && s.Done
		w.mu.Unlock()
		if away {
			return errors.New("connection reset")
		}
		raw, err := json.Marshal(s)
		if err != nil {
			return err
		}
		var came remote.Step
		if err := json.Unmarshal(raw, &came); err != nil {
			return err
		}
		return take(&came)
	})
}

func (w *world) lead(node ident.NodeID, shards ...ident.ShardID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range shards {
		w.leaders[s] = node
	}
}

func (w *world) setAway(node ident.NodeID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.away[node] = true
}

// work is what a test has nodes do.
type work func(ctx context.Context, n ident.NodeID, s ident.ShardID, emit func(string) error) error

// newWorld starts three nodes, which lead shards 1 to 6 in turn and do work.
func newWorld(t *testing.T, do work) *world {
	w := &world{t: t, leaders: map[ident.ShardID]ident.NodeID{},
		nodes: map[ident.NodeID]*remote.Nodes{}, away: map[ident.NodeID]bool{},
		counts: map[ident.NodeID]*remote.Func[int, string]{}}
	for _, s := range all {
		w.leaders[s] = 1 + ident.NodeID(s)%3
	}
	for id := ident.NodeID(1); id <= 3; id++ {
		w.nodes[id] = remote.NewNodes(remote.Options{
			Log: at{w, id}, Wire: w, Patience: 300 * time.Millisecond,
			Holders: func(ident.ShardID) []cluster.Node { return []cluster.Node{{ID: 1}, {ID: 2}, {ID: 3}} },
			Term:    func() uint64 { return 7 },
			CatchUp: func(context.Context) error { return nil },
		})
		w.counts[id] = remote.NewInTerm(w.nodes[id], "work", func(
			ctx context.Context, term uint64, s ident.ShardID, n int, emit func(string) error,
		) error {
			if term != 7 {
				return fault.New(fault.Internal, "the term is %d", term)
			}
			if do != nil {
				return do(ctx, id, s, emit)
			}
			for i := range n {
				if err := emit(fmt.Sprintf("%d at %d: %d", s, id, i)); err != nil {
					return err
				}
			}
			return nil
		})
		t.Cleanup(w.nodes[id].Close)
	}
	return w
}

var all = []ident.ShardID{1, 2, 3, 4, 5, 6}

func TestFunc_List(t *testing.T) {
	w := newWorld(t, nil)
	got, err := w.counts[1].List(t.Context(), all, 2)
	if err != nil || len(got) != len(all) {
		t.Fatalf("%v, %v", got, err)
	}
	for _, s := range all {
		want := []string{fmt.Sprintf("%d at %d: 0", s, 1+s%3), fmt.Sprintf("%d at %d: 1", s, 1+s%3)}
		if !slices.Equal(got[s], want) {
			t.Errorf("shard %d has %q", s, got[s])
		}
	}
	if one, err := w.counts[1].On(t.Context(), 3, 1); err != nil || one[0] != "0 at 3: 0" {
		t.Errorf("a call of a node: %q, %v", one, err)
	}
}

func TestFunc_On_canBeRetriedAfterAReplicaLeaves(t *testing.T) {
	w := newWorld(t, func(context.Context, ident.NodeID, ident.ShardID, func(string) error) error {
		return replica.NotHere(2)
	})
	for _, node := range []ident.NodeID{1, 2} {
		if _, err := w.counts[1].On(t.Context(), node, 1); !fault.Is(err, fault.ForwardFailed) {
			t.Errorf("on node %d: %v", node, err)
		}
	}
}

// A deposed leader passes the barrier as a follower, and only then knows of the election.
func TestFunc_deposedLeader(t *testing.T) {
	for _, caller := range []ident.NodeID{1, 2} {
		w := newWorld(t, nil)
		w.lead(2, 1)
		w.onBarrier = func() { w.lead(3, 1) }
		got, err := w.counts[caller].List(t.Context(), []ident.ShardID{1}, 1)
		if err != nil || !slices.Equal(got[1], []string{"1 at 3: 0"}) {
			t.Errorf("called on node %d: %v, %v", caller, got, err)
		}
	}
}

// A shard that nobody leads holds up no others, and is not left out in silence.
func TestFunc_withoutLeader(t *testing.T) {
	w := newWorld(t, nil)
	w.lead(0, 2)
	w.setAway(1)
	got, err := w.counts[2].List(t.Context(), all, 1)
	if !fault.Is(err, fault.NoQuorum) {
		t.Errorf("%v", err)
	}
	if len(got) != 3 || got[1] == nil || got[4] == nil || got[5] == nil {
		t.Errorf("of the shards that have a leader: %v", got)
	}
	if _, err := w.counts[2].On(t.Context(), 1, 1); !fault.Is(err, fault.ForwardFailed) {
		t.Errorf("a call of a node that is away: %v", err)
	}
}

// A node without replicas finds who leads, also when that changes.
func TestFunc_withoutReplica(t *testing.T) {
	w := newWorld(t, nil)
	w.bare = 1
	w.lead(2, 1, 2, 5)
	w.lead(3, 3, 4, 6)
	for _, leader := range []ident.NodeID{3, 2} {
		got, err := w.counts[1].List(t.Context(), all, 1)
		if err != nil || !slices.Equal(got[6], []string{fmt.Sprintf("6 at %d: 0", leader)}) {
			t.Errorf("%v, %v", got, err)
		}
		w.lead(2, all...)
		w.setAway(3)
	}
	w.lead(0, 3)
	got, err := w.counts[1].List(t.Context(), all, 1)
	if !fault.Is(err, fault.NoQuorum) || len(got) != len(all)-1 {
		t.Errorf("where one has no leader: %v, %v", got, err)
	}
}

// Work goes on where its shard is led: after the death of a node, when one does not
// answer any more, and when one stops or leads no more.
func TestFunc_goesOn(t *testing.T) {
	for name, cut := range map[string]func(*world, context.Context) error{
		"dead":   func(w *world, _ context.Context) error { w.setAway(3); return nil },
		"paused": func(_ *world, ctx context.Context) error { <-ctx.Done(); return nil },
		"stopping": func(w *world, ctx context.Context) error {
			go w.nodes[3].Close()
			<-ctx.Done()
			return ctx.Err()
		},
		"cut off": func(*world, context.Context) error {
			return fault.New(fault.NoQuorum, "no majority")
		},
		"without its log": func(*world, context.Context) error {
			return fmt.Errorf("store a state: %w", replica.NotHere(ident.SystemShard))
		},
	} {
		t.Run(name, func(t *testing.T) {
			var w *world
			w = newWorld(t, func(ctx context.Context, n ident.NodeID, s ident.ShardID,
				emit func(string) error,
			) error {
				if err := emit(fmt.Sprintf("%d at %d", s, n)); err != nil || n != 3 || s != 5 {
					return err
				}
				w.lead(2, 2, 5)
				return cut(w, ctx)
			})
			got, err := w.counts[1].List(t.Context(), all, 1)
			if err != nil || !slices.Equal(got[5], []string{"5 at 2"}) ||
				!slices.Equal(got[2], []string{"2 at 3"}) {
				t.Errorf("%v, %v", got, err)
			}
		})
	}
}

func TestFunc_failure(t *testing.T) {
	begun, ended := make(chan struct{}), make(chan struct{})
	w := newWorld(t, func(ctx context.Context, _ ident.NodeID, s ident.ShardID,
		emit func(string) error,
	) error {
		switch s {
		case 1:
			<-begun
			return fault.New(fault.DuplicateKey, "twice")
		case 2:
			close(begun)
			<-ctx.Done()
			close(ended)
		}
		return emit("")
	})
	err := w.counts[1].Each(t.Context(), []ident.ShardID{1, 2, 3}, 1,
		func(ident.ShardID, string) error { return nil })
	if !fault.Is(err, fault.DuplicateKey) {
		t.Errorf("%v", err)
	}
	<-ended
}

// What ends each node that does it is given up, and so does not go on for ever.
func TestFunc_poison(t *testing.T) {
	runs := 0
	w := newWorld(t, func(context.Context, ident.NodeID, ident.ShardID, func(string) error) error {
		runs++
		return nil
	})
	w.poison = true
	_, err := w.counts[1].List(t.Context(), []ident.ShardID{2, 5}, 1)
	if !fault.Is(err, fault.NoQuorum) || runs > 10 {
		t.Errorf("after %d runs: %v", runs, err)
	}
}

func TestPoll_All(t *testing.T) {
	w := newWorld(t, nil)
	polls := make(map[ident.NodeID]*remote.Poll[string, string])
	for id, n := range w.nodes {
		polls[id] = remote.NewPoll(n, "hello", func(name string) []string {
			return []string{fmt.Sprintf("%s from %d", name, id)}
		})
	}
	got := polls[2].All(t.Context(), "hi")
	first := got[0]
	slices.Sort(got)
	if want := []string{"hi from 1", "hi from 2", "hi from 3"}; !slices.Equal(got, want) ||
		first != "hi from 2" {
		t.Errorf("%v, first %q", got, first)
	}
	w.setAway(1)
	if got := polls[2].All(t.Context(), "hi"); !slices.Equal(got, []string{"hi from 2", "hi from 3"}) {
		t.Errorf("with one away %v", got)
	}
}

func TestNewRead_runsOnTheCallersReplica(t *testing.T) {
	w := newWorld(t, nil)
	w.bare = 3
	reads := make(map[ident.NodeID]*remote.Func[int, ident.NodeID])
	for id, n := range w.nodes {
		reads[id] = remote.NewRead(n, "where",
			func(_ context.Context, _ ident.ShardID, _ int, emit func(ident.NodeID) error) error {
				return emit(id)
			})
	}
	w.lead(2, all...)
	for caller, want := range map[ident.NodeID]ident.NodeID{1: 1, 3: 2} {
		ran, err := reads[caller].List(t.Context(), all, 0)
		for _, s := range all {
			if err != nil || len(ran[s]) != 1 || ran[s][0] != want {
				t.Errorf("node %d's read of shard %d ran on %v, want %d: %v", caller, s, ran[s], want, err)
			}
		}
	}
}
