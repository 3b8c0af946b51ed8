package member

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// balance runs 100 rounds on a new cluster in which node i leads shards i, i+nodes and so on. It
// returns the moves.
func balance(nodeCount, shardCount int, pinned ident.ShardID, load func(round, shard int) float64) (all []leaderMove) {
	var nodes []Node
	var ids []ident.NodeID
	for i := range nodeCount {
		ids = append(ids, ident.NodeID(i+1))
		nodes = append(nodes, Node{ID: ids[i], State: Present})
	}
	var shards []Shard
	for i := range shardCount {
		s := Shard{ID: ident.ShardID(i + 1), Leader: ids[i%nodeCount], Wanted: ids[i%nodeCount/3*3:][:3]}
		if s.ID == pinned {
			s.Pinned = s.Leader
		}
		shards = append(shards, s)
	}
	var b leaderBalancer
	for round := range 100 {
		loads := make(map[ident.ShardID]float64)
		for _, s := range shards {
			loads[s.ID] = load(round, int(s.ID))
		}
		b.addSample(loads)
		for _, m := range b.plan(nodes, shards) {
			shards[m.shard-1].Leader, all = m.to, append(all, m)
		}
	}
	return all
}

func TestLeaderBalancer(t *testing.T) {
	steady := func(loads ...float64) func(int, int) float64 {
		return func(_, shard int) float64 { return loads[shard-1] }
	}
	noise := rand.New(rand.NewPCG(1, 2))
	for name, tt := range map[string]struct {
		nodes, shards int
		pinned        ident.ShardID
		load          func(round, shard int) float64
		want          string
	}{
		"even, with noise":  {3, 10, 0, func(int, int) float64 { return 80 + 40*noise.Float64() }, "[]"},
		"even on six nodes": {6, 10, 0, func(int, int) float64 { return 100 }, "[]"},
		"nearly idle":       {3, 6, 0, steady(20, 0, 0, 20, 0, 0), "[]"},
		"two busy shards":   {3, 6, 0, steady(500, 50, 10, 500, 50, 10), "[{1 1 3} {3 3 2} {6 3 2}]"},
		"one is pinned":     {3, 6, 1, steady(500, 0, 0, 500, 0, 0), "[{4 1 2}]"},
		"one hot shard":     {3, 9, 0, steady(900, 100, 100, 100, 100, 100, 0, 0, 0), "[{4 1 2}]"},
		"only to a replica": {6, 12, 0, steady(300, 600, 600, 0, 0, 0, 300, 0, 0, 0, 0, 0), "[]"},
		"bursts of less than a minute": {3, 6, 0, func(round, shard int) float64 {
			if shard%3 == 1 && round%balanceSamples != 0 {
				return 500
			}
			return 10
		}, "[]"},
	} {
		if got := fmt.Sprint(balance(tt.nodes, tt.shards, tt.pinned, tt.load)); got != tt.want {
			t.Errorf("%s: got %s, want %s", name, got, tt.want)
		}
	}
}

func TestLeaderBalancer_comesToRest(t *testing.T) {
	random := rand.New(rand.NewPCG(uint64(testkit.Seed(t)), 0))
	moves := 0
	for range 50 {
		loads := make([]float64, 30)
		for i := range loads {
			loads[i] = 100 * random.ExpFloat64()
		}
		all := balance(6, len(loads), 0, func(_, shard int) float64 { return loads[shard-1] * (0.97 + 0.06*random.Float64()) })
		if moves += len(all); len(all) > 15 {
			t.Fatalf("loads %v caused the moves %v", loads, all)
		}
	}
	if moves == 0 {
		t.Error("no leader has moved")
	}
}
