package remote

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

// NewRead is New for a function that only reads one view of its shard. Any replica that has passed
// a barrier gives the same answer, so it runs on the caller's node if that has one.
func NewRead[A, R any](n *Nodes, name string, run Run[A, R]) *Func[A, R] {
	f := New(n, name, run)
	f.readOnly = true
	return f
}

// localWait is how long a read waits for this node's replicas before it asks the leaders.
const localWait = time.Second

// readHeld runs a read for the shards that this node has, and returns the others.
func (f *Func[A, R]) readHeld(
	ctx context.Context, shards []ident.ShardID, args A, take func(event[R]) error,
) (others []ident.ShardID, err error) {
	log := f.nodes.opts.Log
	var held []ident.ShardID
	for _, s := range shards {
		if log.Holds(s) {
			held = append(held, s)
		} else {
			others = append(others, s)
		}
	}
	if len(held) == 0 || !f.nodes.catchUpSoon(ctx, held) {
		return shards, nil
	}
	for _, s := range held {
		err := f.here(ctx, s, args, func(e event[R]) error {
			if !log.Holds(s) { // the view may be of a replica that was being removed or replaced
				return replica.NotHere(s)
			}
			return take(e)
		})
		switch {
		case !log.Holds(s), replica.IsElsewhere(err):
			others = append(others, s)
		case err != nil:
			return nil, err
		default:
			if err := take(event[R]{shard: s, done: true}); err != nil {
				return nil, err
			}
		}
	}
	return others, nil
}

// catchUpSoon reports whether this node has caught up with some shards within localWait.
func (n *Nodes) catchUpSoon(ctx context.Context, shards []ident.ShardID) bool {
	ctx, cancel := context.WithTimeout(ctx, localWait)
	defer cancel()
	return n.opts.Log.Barrier(ctx, shards...) == nil
}

// HolderOfMost returns the node that has the first of some shards and as many of the others as
// possible, with those that it has. It chooses at random among equals. The node is 0 for none.
func (n *Nodes) HolderOfMost(shards []ident.ShardID) (node ident.NodeID, held []ident.ShardID) {
	if len(shards) == 0 {
		return 0, nil
	}
	equals := 0
	for holder, list := range n.ByHolder(shards) {
		if list[0] != shards[0] {
			continue
		}
		if len(list) > len(held) {
			equals = 0
		}
		if len(list) >= len(held) {
			if equals++; rand.N(equals) == 0 {
				node, held = holder, list
			}
		}
	}
	return node, held
}

// ByHolder returns, for each node that is worth trying, those of the shards that it has.
func (n *Nodes) ByHolder(shards []ident.ShardID) map[ident.NodeID][]ident.ShardID {
	byNode := make(map[ident.NodeID][]ident.ShardID)
	for _, s := range shards {
		for _, holder := range n.opts.Candidates(s) {
			byNode[holder.ID] = append(byNode[holder.ID], s)
		}
	}
	return byNode
}
