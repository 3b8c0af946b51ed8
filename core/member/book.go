package member

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/routing"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
)

// Book reads and changes the documents.
type Book struct {
	*system.Tables
	// Replicas is how many nodes have a shard of users, where there are as many.
	Replicas int
	Now      func() time.Time
}

func nodeKey(n ident.NodeID) string   { return fmt.Sprintf("%05d", n) }
func shardKey(s ident.ShardID) string { return fmt.Sprintf("%05d", s) }

// state is all that is stored, with the seqs of the documents.
type state struct {
	nodes     []Node
	shards    []Shard
	nodeSeqs  map[ident.NodeID]clock.Seq
	shardSeqs map[ident.ShardID]clock.Seq
}

func (b *Book) nodesIn(v *store.View) (nodes []Node, err error) {
	err = catalog.KeptNodes.Each(b.DB, v, func(decode func(any) error) error {
		var n Node
		err := decode(&n)
		nodes = append(nodes, n)
		return err
	})
	if err != nil {
		return nil, err
	}
	return nodes, nil
}

func (b *Book) shardsIn(v *store.View) (shards []Shard, err error) {
	err = catalog.KeptShards.Each(b.DB, v, func(decode func(any) error) error {
		var s Shard
		err := decode(&s)
		s.added = s.ID > v.Layout().Shared()
		shards = append(shards, s)
		return err
	})
	if err != nil {
		return nil, err
	}
	return shards, nil
}

func (b *Book) read() (_ *state, err error) {
	v := b.DB.View()
	defer v.Release()
	st := &state{nodeSeqs: map[ident.NodeID]clock.Seq{}, shardSeqs: map[ident.ShardID]clock.Seq{}}
	if st.nodes, err = b.nodesIn(v); err != nil {
		return nil, err
	}
	if st.shards, err = b.shardsIn(v); err != nil {
		return nil, err
	}
	for _, n := range st.nodes {
		if st.nodeSeqs[n.ID], err = catalog.KeptNodes.Seq(b.DB, v, nodeKey(n.ID)); err != nil {
			return nil, err
		}
	}
	for _, s := range st.shards {
		if st.shardSeqs[s.ID], err = catalog.KeptShards.Seq(b.DB, v, shardKey(s.ID)); err != nil {
			return nil, err
		}
	}
	return st, nil
}

// Nodes returns all nodes by number, those that are gone among them.
func (b *Book) Nodes() ([]Node, error) {
	v := b.DB.View()
	defer v.Release()
	return b.nodesIn(v)
}

// Shards returns all shards by number.
func (b *Book) Shards() ([]Shard, error) {
	v := b.DB.View()
	defer v.Release()
	return b.shardsIn(v)
}

// Holders returns the nodes that have a replica of a shard with a vote, as far as this
// node has heard; first the one that is to lead it.
//
// Deprecated: use [Self.Holders], which knows the actual leader.
func (b *Book) Holders(id ident.ShardID) (list []Node, err error) {
	st, err := b.read()
	if err != nil || int(id) >= len(st.shards) {
		return nil, err
	}
	return st.voters(&st.shards[id]), nil
}

// voters returns the nodes with a complete replica of a shard, the wanted leader first.
func (st *state) voters(s *Shard) (list []Node) {
	for _, n := range st.nodes {
		switch {
		case !s.has(n.ID):
		case n.ID == s.Leader:
			list = slices.Insert(list, 0, n)
		default:
			list = append(list, n)
		}
	}
	return list
}

// change stores what f makes of the documents. The agents of all nodes write them too, so f is
// called again when they have changed meanwhile.
func (b *Book) change(ctx context.Context, f func(*state) error) error {
	return system.Retry(ctx, func() error { return b.changeOnce(ctx, f) })
}

func (b *Book) changeOnce(ctx context.Context, f func(*state) error) error {
	st, err := b.read()
	if err != nil {
		return err
	}
	before := &state{nodes: slices.Clone(st.nodes), shards: slices.Clone(st.shards)}
	if err := f(st); err != nil {
		return err
	}
	st.keepWithParents(b.DB.Layout())
	var writes []writeset.Write
	for i, n := range st.nodes {
		if i < len(before.nodes) && reflect.DeepEqual(n, before.nodes[i]) {
			continue
		}
		w, err := catalog.KeptNodes.Put(nodeKey(n.ID), n, st.nodeSeqs[n.ID])
		if err != nil {
			return err
		}
		writes = append(writes, w)
	}
	for i, s := range st.shards {
		if i < len(before.shards) && reflect.DeepEqual(s, before.shards[i]) {
			continue
		}
		w, err := catalog.KeptShards.Put(shardKey(s.ID), s, st.shardSeqs[s.ID])
		if err != nil {
			return err
		}
		writes = append(writes, w)
	}
	if len(writes) == 0 {
		return nil
	}
	return b.Write(ctx, writes...)
}

// Found stores the first nodes and shards, where there are none yet. The system tables stay
// with the node that leads them: a change of the catalogue ends where that moves, and the
// first tables are made just then.
func (b *Book) Found(ctx context.Context, nodes []Node, leader ident.NodeID) error {
	return b.change(ctx, func(st *state) error {
		if len(st.nodes) > 0 {
			return nil
		}
		for _, n := range nodes {
			n.State, n.Since = Present, b.Now().UTC()
			st.nodes = append(st.nodes, n)
		}
		for s := ident.SystemShard; s <= b.DB.LastShard(); s++ {
			st.shards = append(st.shards, Shard{ID: s, added: s > b.DB.Layout().Shared()})
		}
		st.shards[0].Leader = leader
		replan(st.nodes, st.shards, b.Replicas)
		for i := b.DB.Layout().Shared() + 1; int(i) < len(st.shards); i++ {
			st.shards[i].Founders = st.shards[i].Wanted
		}
		return nil
	})
}

func (st *state) node(id ident.NodeID) (*Node, error) {
	for i := range st.nodes {
		if st.nodes[i].ID == id {
			return &st.nodes[i], nil
		}
	}
	return nil, fault.New(fault.NotFound, "the cluster has no node %d; see SHOW CLUSTER", id)
}

// add appends a node that is new.
func (st *state) add(n Node) error {
	for _, o := range st.nodes {
		switch {
		case o.ID == n.ID:
			return fault.New(fault.AlreadyExists,
				"node %d is or was a member of the cluster; a node that rejoins needs a new number",
				n.ID)
		case o.ID == n.Replaces, o.State == Leaving && n.Replaces != 0: // n may take over its address
		case o.State != Gone && (o.Raft == n.Raft || o.API == n.API):
			return fault.New(fault.AlreadyExists, "node %d already uses that address; choose "+
				"another, or replace that node with CLUSTER REPLACE", o.ID)
		}
	}
	if len(st.shards) == 0 {
		return errNoMembers
	}
	st.nodes = append(st.nodes, n)
	return nil
}

var errNoMembers = fault.New(fault.NotLeader, "the cluster is still being initialized; try again")

// Join makes a node a member, which gets its share of the shards.
func (b *Book) Join(ctx context.Context, n Node) error {
	return b.change(ctx, func(st *state) error {
		n.State, n.Since = Present, b.Now().UTC()
		if err := st.add(n); err != nil {
			return err
		}
		replan(st.nodes, st.shards, b.Replicas)
		return nil
	})
}

// Leave has the replicas of a node move to others. It is gone once it has none.
func (b *Book) Leave(ctx context.Context, id ident.NodeID) error {
	return b.change(ctx, func(st *state) error {
		if err := st.leave(id, b.Now()); err != nil {
			return err
		}
		replan(st.nodes, st.shards, b.Replicas)
		return nil
	})
}

func (st *state) leave(id ident.NodeID, now time.Time) error {
	n, err := st.node(id)
	switch {
	case err != nil:
		return err
	case n.Lost: // its recovery has made it leave
		return nil
	case n.State == Gone:
		return fault.New(fault.InvalidParameter, "node %d has left the cluster", id)
	case n.State == Leaving:
		return nil
	}
	n.State, n.Since = Leaving, now.UTC()
	for _, o := range st.nodes {
		if o.State == Present {
			return nil
		}
	}
	return fault.New(fault.InvalidParameter, "node %d cannot leave because it is the last node", id)
}

// Replace has a new node take over the shards of another, which may be dead. If the new node has
// the address of that one, the caller must have checked that it is stopped.
func (b *Book) Replace(ctx context.Context, old ident.NodeID, n Node) error {
	return b.change(ctx, func(st *state) error {
		if n.Replaces, n.State, n.Since = old, Present, b.Now().UTC(); n.ID == old {
			return fault.New(fault.InvalidParameter,
				"node %d cannot replace itself; give the replacement a new number", old)
		}
		if _, err := st.node(old); err != nil {
			return err
		}
		if err := st.add(n); err != nil {
			return err
		}
		if err := st.leave(old, b.Now()); err != nil {
			return err
		}
		for i := range st.shards {
			s := &st.shards[i]
			s.Wanted = slices.Clone(s.Wanted)
			for j := range s.Wanted {
				if s.Wanted[j] == old {
					s.Wanted[j] = n.ID
				}
			}
		}
		replan(st.nodes, st.shards, b.Replicas)
		return nil
	})
}

// Transfer has a node lead a shard that it has.
func (b *Book) Transfer(ctx context.Context, shard ident.ShardID, to ident.NodeID) error {
	return b.change(ctx, func(st *state) error {
		if _, err := st.node(to); err != nil {
			return err
		}
		for i := range st.shards {
			s := &st.shards[i]
			if s.ID != shard {
				continue
			}
			if !s.wants(to) {
				return fault.New(fault.InvalidParameter,
					"node %d has no replica of shard %d; see system.shards", to, shard)
			}
			s.Leader, s.Pinned = to, to
			return nil
		}
		return fault.New(fault.NotFound, "there is no shard %d; see system.shards", shard)
	})
}

// Rebalance spreads replicas and leaders over the nodes, and releases the leaders of Transfer.
func (b *Book) Rebalance(ctx context.Context) error {
	return b.change(ctx, func(st *state) error {
		for i := range st.shards {
			st.shards[i].Pinned = 0
		}
		replan(st.nodes, st.shards, b.Replicas)
		return nil
	})
}

// Forget removes all documents: those of a cluster that is no more.
func (b *Book) Forget(ctx context.Context) error {
	st, err := b.read()
	if err != nil {
		return err
	}
	var writes []writeset.Write
	for n, seq := range st.nodeSeqs {
		writes = append(writes, catalog.KeptNodes.Delete(nodeKey(n), seq))
	}
	for s, seq := range st.shardSeqs {
		writes = append(writes, catalog.KeptShards.Delete(shardKey(s), seq))
	}
	if len(writes) == 0 {
		return nil
	}
	return b.Write(ctx, writes...)
}

// edit changes the document of one shard.
func (b *Book) edit(ctx context.Context, id ident.ShardID, f func(*Shard)) error {
	return b.change(ctx, func(st *state) error {
		for i := range st.shards {
			if st.shards[i].ID == id {
				f(&st.shards[i])
			}
		}
		return nil
	})
}

// placement returns the documents in the form of the routing table.
func (b *Book) placement() (routing.Placement, error) {
	p := routing.Placement{
		Shards: make(map[ident.ShardID]routing.Shard), Lost: make(map[ident.NodeID]bool),
	}
	st, err := b.read()
	if err != nil {
		return p, err
	}
	for _, n := range st.nodes {
		p.Lost[n.ID] = n.Lost
	}
	for _, s := range st.shards {
		entry := routing.Shard{
			Recovery: replica.Recovery{Count: s.Recoveries, Node: s.RecoverOn, Empty: s.RecoverEmpty},
		}
		for _, n := range st.voters(&s) {
			entry.Voters = append(entry.Voters, cluster.Node{ID: n.ID, Raft: n.Raft, API: n.API})
		}
		p.Shards[s.ID] = entry
	}
	return p, nil
}
