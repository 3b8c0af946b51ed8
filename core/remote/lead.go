package remote

import (
	"context"
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

// misses counts, for each shard of one call, the nodes that were tried in vain.
type misses map[ident.ShardID]int

// leader returns the node to try as the leader of a shard, 0 for none. Without a replica of the
// shard, this node has only a hint, so each miss moves on to the next candidate.
func (n *Nodes) leader(s ident.ShardID, missed misses) ident.NodeID {
	if node, _ := n.opts.Log.Leader(s); node != 0 || n.opts.Log.Holds(s) {
		return node
	}
	candidates := n.opts.Candidates(s)
	if len(candidates) == 0 {
		return 0
	}
	return candidates[missed[s]%len(candidates)].ID
}

// byLeader groups shards by the node that leads them, in their order.
func (n *Nodes) byLeader(shards []ident.ShardID) (groups [][]ident.ShardID) {
	at := make(map[ident.NodeID]int)
	for _, s := range shards {
		leader := n.leader(s, nil)
		i, ok := at[leader]
		if !ok {
			i = len(groups)
			at[leader], groups = i, append(groups, nil)
		}
		groups[i] = append(groups[i], s)
	}
	return groups
}

// next returns the node that leads the first of some shards, 0 for unknown, those of
// them that it leads, and the others.
func (n *Nodes) next(shards []ident.ShardID, missed misses) (
	node ident.NodeID, led, others []ident.ShardID,
) {
	node, led = n.leader(shards[0], missed), []ident.ShardID{shards[0]}
	for _, s := range shards[1:] {
		if n.leader(s, missed) == node {
			led = append(led, s)
		} else {
			others = append(others, s)
		}
	}
	return node, led, others
}

// find returns where another node is.
func (n *Nodes) find(node ident.NodeID) (cluster.Node, error) {
	if n.opts.Wire != nil {
		if to, ok := cluster.Find(n.opts.Holders(ident.SystemShard), node); ok {
			return to, nil
		}
	}
	return cluster.Node{}, fmt.Errorf("node %d is not reachable from this node", node)
}

// leads reports whether this node leads a shard.
func (n *Nodes) leads(s ident.ShardID) bool {
	leader, _ := n.opts.Log.Leader(s)
	return leader == n.opts.Log.Node()
}

// ledLook is how often it is looked whether this node still leads a shard it works on.
const ledLook = 500 * time.Millisecond

// whileLed has this node work on a shard that it leads, once readers here see what the
// shard has answered. When it leads it no more, the work is ended, and the error is a
// *lostError: it goes on elsewhere.
func (n *Nodes) whileLed(
	ctx context.Context, s ident.ShardID, work func(context.Context) error,
) error {
	if !n.leads(s) {
		return &lostError{n.notLeader(s)}
	}
	if err := n.opts.Log.Barrier(ctx, s); err != nil {
		return &lostError{err}
	}
	if !n.leads(s) { // a deposed leader passes the barrier as a follower
		return &lostError{n.notLeader(s)}
	}
	working, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	watch := time.AfterFunc(ledLook, func() { // most work ends before it needs a goroutine
		defer close(ended)
		tick := time.NewTicker(ledLook)
		defer tick.Stop()
		for n.leads(s) {
			select {
			case <-tick.C:
			case <-working.Done():
				return
			}
		}
		cancel()
	})
	err := work(working)
	ousted := working.Err() != nil && ctx.Err() == nil
	if cancel(); !watch.Stop() {
		<-ended
	}
	switch {
	case ousted:
		return &lostError{n.notLeader(s)}
	case replica.IsElsewhere(err), // the node has lost its log, by a full disk for one
		err != nil && !n.leads(s) && fault.CodeOf(err).Info().Retryable:
		return &lostError{err}
	}
	return err
}

func (n *Nodes) notLeader(s ident.ShardID) error {
	return fault.New(fault.NotLeader, "node %d is not the leader of shard %d", n.opts.Log.Node(), s)
}
