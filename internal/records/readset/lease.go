package readset

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// Lease is a row whose holder may write only until the row changes.
type Lease struct {
	Target
	Key []byte
	Seq clock.Seq // of the holder's version
}

// ErrLeaseLost refuses a statement of a former holder.
var ErrLeaseLost = fault.New(fault.NotLeader,
	"another node has taken over this work, and will finish it; nothing was written")

type leaseKey struct{}

// WithLease returns a context whose statements commit only while the lease is held. It applies to
// single statements. They are never forwarded, and use the shards of other nodes from this one.
func WithLease(ctx context.Context, l *Lease) context.Context {
	return context.WithValue(ctx, leaseKey{}, l)
}

// LeaseOf returns the lease of a context, or nil.
func LeaseOf(ctx context.Context) *Lease {
	l, _ := ctx.Value(leaseKey{}).(*Lease)
	return l
}
