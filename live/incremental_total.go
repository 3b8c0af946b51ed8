package live

import (
	"context"
	"errors"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// maxPartials bounds the partial aggregates that are stored for a total. They take memory, and
// each update combines them all.
const maxPartials = 2048

// total is the state of a query with a [predicate.Total], apart from its partial aggregates.
type total struct {
	rerun          // holds the one row
	row   []*entry // the same, as keep returns it
	// unsplit is set once the partial aggregates have been given up. The statement itself then
	// runs after each relevant change.
	unsplit bool
}

// partialQuery returns q with the columns of its partial aggregates.
func partialQuery(q *predicate.Query) *predicate.Query {
	partial := *q
	partial.Columns = q.Rerun.Incremental.Total.Columns
	return &partial
}

// keepTotal is keep for a query with a [predicate.Total].
func (k *incremental) keepTotal(ctx context.Context, g *glance, since clock.Seq) ([]*entry, error) {
	if !k.total.unsplit {
		partials, _, err := k.keepRows(ctx, g, since, all)
		if err == nil && len(partials) <= maxPartials {
			return k.combine(g, partials)
		}
		if errors.Is(err, errLargeRow) {
			return nil, err
		}
		// The partials may exceed a limit that the total does not. Any other error occurs again.
		k.rows, k.total.unsplit = nil, true
	} else {
		dirty, ok, err := k.findDirtyKeys(ctx, g, since)
		if k.ranWhole = false; err != nil || ok && len(dirty.parts) == 0 {
			return k.total.row, err
		}
	}
	var err error
	k.ranWhole = true
	k.total.row, _, err = k.total.keep(ctx, g, since, all)
	return k.total.row, err
}

func (k *incremental) combine(g *glance, partials []*entry) ([]*entry, error) {
	row, err := k.plan.Total.Combine(func(yield func([]value.Value) bool) {
		for _, e := range partials {
			if !yield(e.row) {
				return
			}
		}
	})
	if err != nil {
		return nil, err
	}
	run := k.total.begin(g)
	if err := run.add(row); err != nil {
		return nil, err
	}
	k.total.entries = run.now
	return run.entries, nil
}
