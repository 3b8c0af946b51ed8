package reading

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

// Apart returns err, or what a caller hears when a later statement of a request would have to
// run on another node than those before it.
func Apart(err error) error {
	if !replica.IsElsewhere(err) {
		return err
	}
	return fault.New(fault.ForwardFailed, "the statement cannot run on the same node as the "+
		"statements before it: %v; send it as a separate request", err)
}

// Leading returns nil when this node leads the system tables.
func (r *Reader) Leading() error {
	if node, _ := r.Log.Leader(ident.SystemShard); !r.alone && node != r.Log.Node() {
		return replica.NotLeading(ident.SystemShard)
	}
	return nil
}

// Lead is called before a statement that runs on the leader of the system tables: what it
// reads is what was answered, also by a leader before this one.
func (r *Reader) Lead(ctx context.Context) error {
	if r.alone {
		return nil
	}
	if err := r.Leading(); err != nil {
		return err
	}
	return r.CatchUp(ctx)
}

// Is returns nil when this is the node.
func (r *Reader) Is(node ident.NodeID) error {
	if node == r.Log.Node() {
		return nil
	}
	return replica.AtNode(node)
}

// Has returns nil when the rows of an owner are here.
func (r *Reader) Has(owner ident.UserID) error {
	return r.HasShard(r.DB.Layout().Of(owner))
}

// HasShard returns nil when a shard is here.
func (r *Reader) HasShard(s ident.ShardID) error {
	if !r.Log.Holds(s) {
		return replica.NotHere(s)
	}
	return nil
}
