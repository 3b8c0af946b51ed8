package replica

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/fair"
)

// The committer applies proposals in order, so a small write waits for all that are queued
// before it. To keep that wait short, ordinary users' large proposals wait outside the
// queue while it holds too many others. Costs estimate the work of applying, in bytes.
const (
	rowCost      = 256      // applying a row takes about as long as applying this many bytes
	largeCost    = 32 << 10 // a proposal that costs more is large
	maxLargeCost = 1 << 20  // limit on the queued large proposals' total; each counts at most this
)

// admitLarge waits until the queue has room for p, if p is a large proposal of an ordinary user.
// It returns the cost that the caller must release from l.large once p is done.
func (l *Local) admitLarge(ctx context.Context, p *proposal) (int64, error) {
	cost := p.size()
	for _, c := range p.cs {
		cost += rowCost * len(c.Writes)
	}
	if cost <= largeCost {
		return 0, nil
	}
	if _, role, _ := fair.Caller(ctx); role != ident.RoleUser {
		return 0, nil
	}
	held := int64(min(cost, maxLargeCost))
	if err := l.large.Acquire(ctx, held); err != nil {
		return 0, fault.From(err)
	}
	return held, nil
}
