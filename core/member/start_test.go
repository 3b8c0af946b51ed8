package member

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

// arriving is a log whose system group can't be read at first, or only by those who wait
// for longer than a barrier does.
type arriving struct {
	replica.Log
	until []error
	slow  bool
}

func (a *arriving) Barrier(context.Context, ...ident.ShardID) error {
	if a.slow {
		return fault.New(fault.NoQuorum, "no answer in time")
	}
	if len(a.until) == 0 {
		return nil
	}
	err := a.until[0]
	a.until = a.until[1:]
	return err
}

func (a *arriving) Fresh(_ ident.ShardID, age time.Duration) bool { return a.slow && age > 0 }

// TestAwait has a node begin while it gets the system tables as a snapshot, and
// while it has much to catch up with.
func TestAwait_systemTables(t *testing.T) {
	log := &arriving{until: []error{
		fault.New(fault.NoQuorum, "no leader"), replica.NotHere(ident.SystemShard),
	}}
	if err := Await(t.Context(), log, slog.New(slog.DiscardHandler)); err != nil || len(log.until) > 0 {
		t.Errorf("%v, with %d answers left", err, len(log.until))
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	if err := Await(ctx, &arriving{slow: true}, slog.New(slog.DiscardHandler)); err != nil {
		t.Errorf("with an answer that came late: %v", err)
	}
}

// lagging is the log of a node that does not get what the leader of one shard has.
type lagging struct {
	Log
	shard ident.ShardID
}

func (l lagging) Follows() []ident.ShardID { return []ident.ShardID{l.shard} }

func (l lagging) Barrier(_ context.Context, shards ...ident.ShardID) error {
	if slices.Contains(shards, l.shard) {
		return fault.New(fault.NoQuorum, "no answer in time")
	}
	return nil
}

func (l lagging) Fresh(s ident.ShardID, _ time.Duration) bool { return s != l.shard }

// TestSelf_CaughtUp keeps a node ready when it is not to blame for a shard of users that it can't
// read. Otherwise two dead nodes of five would have a load balancer drop the other three.
func TestSelf_CaughtUp(t *testing.T) {
	gone := Heard{Err: fault.New(fault.ForwardFailed, "no answer")}
	tests := map[string]struct {
		shard ident.ShardID
		heard map[ident.NodeID]Heard
		want  bool
	}{
		"all answer":                       {1, nil, false},
		"a majority answers":               {1, map[ident.NodeID]Heard{2: gone}, false},
		"a shard has no majority":          {1, map[ident.NodeID]Heard{2: gone, 3: gone}, true},
		"the system group has no majority": {0, map[ident.NodeID]Heard{2: gone, 3: gone}, false},
	}
	for name, tt := range tests {
		s := &Self{
			Config: Config{Nodes: []cluster.Node{{ID: 1}, {ID: 2}, {ID: 3}}},
			Log:    lagging{shard: tt.shard},
			Watch: &Watch{Book: &Book{Now: time.Now}, heard: tt.heard,
				Mine: func() cluster.Greeting { return cluster.Greeting{Node: 1} }},
		}
		if got := s.CaughtUp(t.Context()); got != tt.want {
			t.Errorf("%s: caught up is %v", name, got)
		}
	}
}
