package member

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/routing"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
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
	ctx, cancel := context.WithTimeout(t.Context(), timelimit.Patience)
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

func (l lagging) Barrier(context.Context, ...ident.ShardID) error {
	panic("a probe must not use a barrier, which earns the node a lease")
}

func (l lagging) Fresh(s ident.ShardID, _ time.Duration) bool { return s != l.shard }

// TestSelf_CaughtUp keeps a node ready when it is not to blame for a shard of users that it can't
// read. Otherwise two dead nodes of five would have a load balancer drop the other three.
func TestSelf_CaughtUp(t *testing.T) {
	tests := map[string]struct {
		shard  ident.ShardID
		silent []ident.NodeID
		want   bool
	}{
		"all answer":                       {1, nil, false},
		"a majority answers":               {1, []ident.NodeID{2}, false},
		"a shard has no majority":          {1, []ident.NodeID{2, 3}, true},
		"the system group has no majority": {0, []ident.NodeID{2, 3}, false},
	}
	for name, tt := range tests {
		s := &Self{Log: lagging{shard: tt.shard}, routes: routing.New(t.Context(), routing.Options{
			Self: 1, Configured: []cluster.Node{{ID: 1}, {ID: 2}, {ID: 3}},
			Load: func() (routing.Placement, error) { return routing.Placement{}, nil },
		})}
		for _, n := range tt.silent {
			s.routes.SetAnswers(n, false)
		}
		if got := s.CaughtUp(t.Context()); got != tt.want {
			t.Errorf("%s: caught up is %v", name, got)
		}
	}
}
