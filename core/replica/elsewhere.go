package replica

import (
	"errors"
	"fmt"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Elsewhere says that a request is to be run on another node, unchanged and with the
// credentials of its sender. Nothing of it was done here. Package route looks into it, and
// finds that node; others make one by NotHere, NotLeading and AtNode, and tell it from other
// errors by IsElsewhere.
type Elsewhere struct {
	Shard ident.ShardID
	// Leader asks for the shard's leader; else any node will do that holds the
	// shard.
	Leader bool
	// Node is the one node that can, where that does not depend on a shard; else 0.
	Node ident.NodeID
}

// NotHere returns the error of what needs a replica of a shard, where this node has none.
func NotHere(s ident.ShardID) error { return &Elsewhere{Shard: s} }

// NotLeading returns the error of what the leader of a shard does, which this node is not.
func NotLeading(s ident.ShardID) error { return &Elsewhere{Shard: s, Leader: true} }

// AtNode returns the error of what only another node has.
func AtNode(n ident.NodeID) error { return &Elsewhere{Node: n} }

// IsElsewhere reports whether an error says that another node is to do it.
func IsElsewhere(err error) bool {
	_, ok := errors.AsType[*Elsewhere](err)
	return ok
}

// NotForwarded turns an Elsewhere into a retryable error for a client whose request can't be
// forwarded, such as an upload to a node that is leaving. It returns other errors unchanged.
func NotForwarded(err error) error {
	e, ok := errors.AsType[*Elsewhere](err)
	if !ok || !fault.Is(err, fault.Internal) {
		return err
	}
	return fault.New(fault.ForwardFailed,
		"%v; send the request again, to another node if this one has left the cluster", e)
}

// Error implements error.
func (e *Elsewhere) Error() string {
	if e.Node != 0 {
		return fmt.Sprintf("the request must run on node %d", e.Node)
	}
	if e.Leader {
		return fmt.Sprintf("this node is not the leader of shard %d", e.Shard)
	}
	return fmt.Sprintf("shard %d is stored on other nodes", e.Shard)
}

// Is has errors.Is find an error of the same node or shard.
func (e *Elsewhere) Is(target error) bool {
	t, ok := target.(*Elsewhere)
	return ok && *t == *e
}
