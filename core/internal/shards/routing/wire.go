package routing

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/remote"
)

var errSilent = errors.New("the node stopped responding")

// Wire returns w, except that a repeatable call ends if its node falls silent before the response
// has begun. Other calls keep the timeouts of w, because a node may only seem silent. The result is
// nil if w is.
func (t *Table) Wire(w remote.Wire) remote.Wire {
	if w == nil {
		return nil
	}
	return watchedWire{w, t}
}

type watchedWire struct {
	remote.Wire
	table *Table
}

// Call implements remote.Wire.
func (w watchedWire) Call(
	ctx context.Context, to cluster.Node, c *remote.Call, take func(*remote.Step) error,
) error {
	if c.Repeatable == nil {
		return w.Wire.Call(ctx, to, c, take)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	const waiting, begun, abandoned = 0, 1, 2
	var state atomic.Int32
	checked := make(chan struct{})
	stop := w.table.onSilence(to.ID, func() {
		defer close(checked)
		if c.Repeatable() && state.CompareAndSwap(waiting, abandoned) {
			cancel()
		}
	})
	err := w.Wire.Call(ctx, to, c, func(s *remote.Step) error {
		if state.CompareAndSwap(waiting, begun); state.Load() == abandoned {
			return errSilent
		}
		return take(s)
	})
	if !stop() {
		<-checked
	}
	if state.Load() == abandoned {
		return errSilent
	}
	return err
}
