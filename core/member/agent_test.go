package member

import (
	"context"
	"slices"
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
		recorded, ready, voters ids
		want                    State
	}{
		"just founded":          {nil, nil, ids{1}, Leaving},
		"shard not recorded":    {nil, nil, ids{2}, Leaving},
		"just given a vote":     {ids{2}, nil, ids{1, 2}, Leaving},
		"may vote in any shard": {ids{2}, ids{1}, ids{2}, Leaving},
		"removed":               {ids{2}, nil, ids{2}, Gone},
	} {
		t.Run(name, func(t *testing.T) {
			b, must := foundedBook(t)
			must(b.Replace(t.Context(), 1, Node{ID: 2, Raft: "b:1", API: "b:2"}))
			st, err := b.read()
			must(err)
			for i := range st.shards {
				st.shards[i].Has, st.shards[i].Ready = tt.recorded, tt.ready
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

func (fixedVoters) Node() ident.NodeID { return 1 }

// confirmations passes on the nodes of each Confirm.
type confirmations struct {
	replicaFiles
	nodes chan []ident.NodeID
}

func (c confirmations) Confirm(_ context.Context, _ ident.ShardID, nodes []ident.NodeID) error {
	c.nodes <- nodes
	return nil
}

// No voter retires when a cluster of one grows, but its last files still have only one copy.
func TestAgent_confirmsFilesOfNewVoters(t *testing.T) {
	type ids = []ident.NodeID
	b, must := foundedBook(t)
	must(b.Join(t.Context(), Node{ID: 2, Raft: "b:1", API: "b:2"}))
	must(b.edit(t.Context(), 1, func(s *Shard) { s.Has, s.Ready = ids{1}, ids{2} }))
	files := confirmations{nodes: make(chan ids)}
	a := &Agent{Book: b, Groups: fixedVoters{nodes: ids{1, 2}}, Files: files}
	look := func() Shard {
		st, err := b.read()
		must(err)
		must(a.direct(t.Context(), st.nodes, st.shards, &st.shards[1]))
		shards, err := b.Shards()
		must(err)
		return shards[1]
	}
	look()
	if s := look(); !s.has(2) || !s.Unconfirmed {
		t.Fatalf("before the confirmation, the shard is %+v", s)
	}
	if got := <-files.nodes; !slices.Equal(got, ids{1, 2}) {
		t.Errorf("nodes %v were asked", got)
	}
	a.running.Wait()
	if s := look(); s.Unconfirmed {
		t.Errorf("after the confirmation, the shard is %+v", s)
	}
}

func (fixedVoters) Leader(ident.ShardID) (ident.NodeID, uint64) { return 1, 1 }

func TestAgent_skipsSteady(t *testing.T) {
	type ids = []ident.NodeID
	a, s := new(Agent), &Shard{ID: 1, Wanted: ids{1, 2}, Has: ids{1, 2}}
	expectReads := func(voters ids, want int) {
		t.Helper()
		a.Groups = fixedVoters{nodes: voters}
		reads := 0
		for range recheckLooks {
			if !a.skipsSteady(s) {
				m, _ := a.Groups.Members(t.Context(), s.ID)
				a.checkSteady(s, m)
				reads++
			}
		}
		if reads != want {
			t.Errorf("voters %v of %v were read %d times, want %d", voters, s.Wanted, reads, want)
		}
	}
	expectReads(ids{1, 3}, recheckLooks)
	expectReads(ids{1, 2}, steadyLooks+2)
	expectReads(ids{1, 2}, 1)
	s.Wanted = ids{1, 3}
	expectReads(ids{1, 2}, recheckLooks)
}

// A new plan can drop a node just after it got its vote. If it removed its replica then, a group of
// two voters would never have a majority again.
func TestAgent_keepsAReplicaThatMayHaveAVote(t *testing.T) {
	type ids = []ident.NodeID
	id := replica.FirstReplica(2)
	for name, tt := range map[string]struct {
		members  ids
		wantLeft bool
	}{
		"it has a vote":  {ids{1, 2}, false},
		"it was removed": {ids{1}, true},
	} {
		t.Run(name, func(t *testing.T) {
			b, must := foundedBook(t)
			must(b.edit(t.Context(), 1, func(s *Shard) {
				s.Wanted, s.Has, s.Ready = ids{1}, ids{1}, ids{2}
				s.Replicas = map[ident.NodeID]uint64{2: uint64(id)}
			}))
			shards, err := b.Shards()
			must(err)
			if shards[1].left(2, id) {
				t.Fatal("the node leaves before the leader has looked at the group")
			}
			a := &Agent{Book: b, Groups: fixedVoters{nodes: tt.members}}
			m, err := a.Groups.Members(t.Context(), 1)
			must(err)
			must(a.note(t.Context(), &shards[1], m, nil))
			shards, err = b.Shards()
			must(err)
			if got := shards[1].left(2, id); got != tt.wantLeft {
				t.Errorf("left is %v for %+v", got, shards[1])
			}
		})
	}
}
