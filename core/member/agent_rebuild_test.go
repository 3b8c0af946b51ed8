package member

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// TestState_planRebuilds kills random nodes, and completes the planned moves until there are none.
func TestState_planRebuilds(t *testing.T) {
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	for range 300 {
		st := &state{shards: make([]Shard, 3+r.IntN(12))}
		dead := make(map[ident.NodeID]bool)
		var liveZones []string
		for n := range ident.NodeID(3 + r.IntN(6)) {
			node := Node{ID: n + 1, State: Present, Zone: string(rune('a' + n%3))}
			st.nodes = append(st.nodes, node)
			if dead[node.ID] = r.IntN(4) == 0; !dead[node.ID] {
				liveZones = append(liveZones, node.Zone)
			}
		}
		replan(st.nodes, st.shards, 3)
		for i := range st.shards {
			st.shards[i].ID, st.shards[i].Has = ident.ShardID(i), st.shards[i].Wanted
		}
		before := slices.Clone(st.shards)
		isDead := func(n ident.NodeID) bool { return dead[n] }
		h := health{dead: isDead, answers: func(n ident.NodeID) bool { return !dead[n] },
			leader: func(ident.ShardID) ident.NodeID { return 1 }}
		for begun := st.planRebuilds(h); len(begun) > 0; begun = st.planRebuilds(h) {
			if begun = append(begun, st.planRebuilds(h)...); len(begun) > maxRebuilds {
				t.Fatalf("%d rebuilds run at once", len(begun))
			}
			for _, b := range begun {
				st.shards[b.shard].Has = st.shards[b.shard].Wanted
			}
		}
		spare := len(liveZones) >= 3
		zones := len(slices.Compact(slices.Sorted(slices.Values(liveZones))))
		for i, s := range st.shards {
			survivors := slices.DeleteFunc(slices.Clone(before[i].Has), isDead)
			if i == 0 || i == len(st.shards)-1 || len(survivors) != 2 || !spare {
				if !slices.Equal(s.Wanted, before[i].Wanted) {
					t.Fatalf("shard %d moved from %v to %v; dead: %v", i, before[i].Has, s.Wanted, dead)
				}
				continue
			}
			used := make(map[string]bool)
			for _, n := range s.Wanted {
				used[st.nodes[n-1].Zone] = true
			}
			if len(s.Wanted) != 3 || slices.ContainsFunc(s.Wanted, isDead) || len(used) != zones ||
				!s.wants(survivors[0]) || !s.wants(survivors[1]) || !s.wants(s.Leader) {
				t.Fatalf("shard %d went from %v to %+v; dead: %v", i, before[i].Has, s, dead)
			}
		}
	}
}
