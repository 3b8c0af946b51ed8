package replica

import (
	"errors"
	"fmt"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Elsewhere is the error for a request that must run on another node, unchanged and
// with its sender's credentials. The request has had no effect here. Only package
// route reads the fields, to choose the node. Other code creates the error with
// NotHere, NotLeading or AtNode, and detects it with IsElsewhere.
type Elsewhere struct {
	Shard ident.ShardID
	// Leader is true if the request needs the shard's leader, not just any replica.
	Leader bool
	// Node, if not 0, is the only node that can run the request. Shard is then unused.
	Node ident.NodeID
}

// NotHere returns the error for a request that needs a replica of s, which this node lacks.
func NotHere(s ident.ShardID) error { return &Elsewhere{Shard: s} }

// NotLeading returns the error for a request that must run on the leader of s.
func NotLeading(s ident.ShardID) error { return &Elsewhere{Shard: s, Leader: true} }

// AtNode returns the error for a request that must run on node n.
func AtNode(n ident.NodeID) error { return &Elsewhere{Node: n} }

// IsElsewhere reports whether err is or wraps an *Elsewhere.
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

// Is makes errors.Is match an *Elsewhere with equal fields.
func (e *Elsewhere) Is(target error) bool {
	t, ok := target.(*Elsewhere)
	return ok && *t == *e
}
