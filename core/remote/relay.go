package remote

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
)

// funcRelay has a node pass a call for one shard on to that shard's leader, which the caller can't
// reach. Its arguments are that call, which is never relayed a second time.
const funcRelay = "relay"

// relayFinder is a Wire that knows which nodes reach the leaders that this one can't.
type relayFinder interface {
	Relay(ident.ShardID) ident.NodeID
}

// relayFor returns the node through which calls must go to a shard's leader, or 0 for none.
func (n *Nodes) relayFor(s ident.ShardID) ident.NodeID {
	if finder, ok := n.opts.Wire.(relayFinder); ok {
		return finder.Relay(s)
	}
	return 0
}

var errNoRelay = errors.New("it can't relay the call to the leader; upgrade all nodes")

// callThrough is Wire.Call through a relay.
func (n *Nodes) callThrough(
	ctx context.Context, relay cluster.Node, c *Call, take func(*Step) error,
) error {
	args, err := json.Marshal(c)
	if err != nil {
		return err
	}
	began := false
	outer := &Call{Func: funcRelay, Args: args, Repeatable: c.Repeatable}
	return n.opts.Wire.Call(ctx, relay, outer, func(s *Step) error {
		if s.Error != nil && !began { // the function's own errors come after its first step
			return errNoRelay
		}
		began = true
		return take(s)
	})
}

// serveRelay is the Handler of funcRelay.
func (n *Nodes) serveRelay(ctx context.Context, outer *Call, send func(*Step) error) error {
	c := &Call{Repeatable: func() bool { return true }}
	if json.Unmarshal(outer.Args, c) != nil || len(c.Shards) != 1 || c.Func == funcRelay {
		return fault.New(fault.MalformedRequest, "a relayed call must name a function and one shard")
	}
	leader, _ := n.opts.Log.Leader(c.Shards[0])
	if leader == n.opts.Log.Node() {
		return n.Answer(ctx, c, send)
	}
	to, err := n.find(leader)
	if err == nil {
		err = n.opts.Wire.Call(ctx, to, c, send)
	}
	if err != nil {
		return fault.Wrap(fault.ForwardFailed, err, "relay a call to shard %d", c.Shards[0])
	}
	return nil
}
