package member

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

// A shard that a split adds begins on the nodes of its parent, and stays with it until it has its
// owners. So these nodes already have its files.

// founder is the part of raft.Log that starts the groups of such shards.
type founder interface {
	FoundGroup(s ident.ShardID, members replica.Members) error
}

// AddShards stores the placement of the shards that a split has reserved, and reports whether the
// next one is on the same nodes as its parent, with neither of them moving.
func (b *Book) AddShards(ctx context.Context) (settled bool, err error) {
	layout := b.DB.Layout()
	err = b.change(ctx, func(st *state) error {
		for id := ident.ShardID(len(st.shards)); id <= b.DB.LastShard() && id > layout.Last(); id++ {
			parent, _ := layout.Parent(id)
			if voters := st.shards[parent].Has; len(voters) > 0 {
				st.shards = append(st.shards, Shard{ID: id, Founders: voters, added: true})
			} else {
				break
			}
		}
		if next := layout.Last() + 1; int(next) < len(st.shards) {
			parent, _ := layout.Parent(next)
			p, c := &st.shards[parent], &st.shards[next]
			settled = p.isSettled() && c.isSettled() && slices.Equal(p.Has, c.Has)
		}
		return nil
	})
	return settled, err
}

func (s *Shard) isSettled() bool {
	return s.RecoverOn == 0 && !s.Unconfirmed && !s.Unrepaired && len(s.Has) > 0 &&
		slices.Equal(s.Has, slices.Sorted(slices.Values(s.Wanted)))
}

// keepWithParents gives the shards that have no owners yet the places of their parents.
func (st *state) keepWithParents(layout keyspace.Layout) {
	for id := layout.Last() + 1; int(id) < len(st.shards); id++ {
		if parent, ok := layout.Parent(id); ok && st.shards[id].RecoverOn == 0 {
			st.shards[id].Wanted, st.shards[id].Leader = st.shards[parent].Wanted, st.shards[parent].Leader
		}
	}
}

// awaitsFounder reports whether a node is one of the shard's first members, and still a member.
func (s *Shard) awaitsFounder(n ident.NodeID) bool {
	return slices.Contains(s.Founders, n) && s.mayHave(n) && s.Recoveries == 0
}

func (a *Agent) found(nodes []Node, s *Shard) error {
	members := make(replica.Members)
	for _, n := range nodes {
		if slices.Contains(s.Founders, n.ID) {
			members[n.ID] = n.Raft
		}
	}
	groups, ok := a.Groups.(founder)
	if !ok {
		return fault.New(fault.Unsupported, "this log can't start the group of shard %d", s.ID)
	}
	return groups.FoundGroup(s.ID, members)
}

// hasData reports whether this node's store has anything of a shard.
func (s *Self) hasData(id ident.ShardID) bool {
	part, ok := s.DB.Partition(keyspace.Shard(id))
	if !ok {
		return false
	}
	v := s.DB.View()
	defer v.Release()
	seq, err := apply.AppliedSeq(v, part)
	return seq > 0 || err != nil // starting the group reports the error
}

// HasGroup reports whether the Raft group of a shard has formed.
func (b *Book) HasGroup(id ident.ShardID) (bool, error) {
	shards, err := b.Shards()
	return int(id) < len(shards) && len(shards[id].Has) > 0, err
}
