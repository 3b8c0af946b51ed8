package member

import (
	"context"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

// fixedVoters reports the same voters for every group.
type fixedVoters struct {
	Groups
	nodes []ident.NodeID
}

func (g fixedVoters) Members(context.Context, ident.ShardID) (replica.Membership, error) {
	m := replica.Membership{Voting: map[replica.ReplicaID]string{}}
	for _, n := range g.nodes {
		m.Voting[replica.FirstReplica(n)] = "host:1"
	}
	return m, nil
}

// The documents lag behind the groups. An operator who stops a voter that shows as gone can lose
// the quorum, or the only copy of the data.
func TestAgent_retire(t *testing.T) {
	type ids = []ident.NodeID
	for name, tt := range map[string]struct {
		recorded, voters ids
		want             State
	}{
		"just founded":       {nil, ids{1}, Leaving},
		"shard not recorded": {nil, ids{2}, Leaving},
		"just given a vote":  {ids{2}, ids{1, 2}, Leaving},
		"removed":            {ids{2}, ids{2}, Gone},
	} {
		t.Run(name, func(t *testing.T) {
			b, must := foundedBook(t)
			must(b.Replace(t.Context(), 1, Node{ID: 2, Raft: "b:1", API: "b:2"}))
			st, err := b.read()
			must(err)
			for i := range st.shards {
				st.shards[i].Has = tt.recorded
			}
			a := &Agent{Book: b, Groups: fixedVoters{nodes: tt.voters}}
			must(a.retire(t.Context(), st.nodes, st.shards))
			nodes, err := b.Nodes()
			must(err)
			if nodes[0].State != tt.want {
				t.Errorf("node 1 is %s, want %s", nodes[0].State, tt.want)
			}
		})
	}
}
