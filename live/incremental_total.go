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

// maintainTotal is keep for a query with a [predicate.Total].
func (m *incremental) maintainTotal(
	ctx context.Context, rr *resultRead, since clock.Seq,
) ([]*entry, error) {
	if !m.total.unsplit {
		partials, _, err := m.maintainRows(ctx, rr, since, unlimited)
		if err == nil && len(partials) <= maxPartials {
			return m.combine(rr, partials)
		}
		if errors.Is(err, errLargeRow) {
			return nil, err
		}
		// The partials may exceed a limit that the total does not. Any other error occurs again.
		m.rows, m.total.unsplit = nil, true
	} else {
		dirty, ok, err := m.findDirtyKeys(ctx, rr, since)
		if m.ranWhole = false; err != nil || ok && len(dirty.parts) == 0 {
			return m.total.row, err
		}
	}
	var err error
	m.ranWhole = true
	m.total.row, _, err = m.total.maintain(ctx, rr, since, unlimited)
	return m.total.row, err
}

func (m *incremental) combine(rr *resultRead, partials []*entry) ([]*entry, error) {
	row, err := m.plan.Total.Combine(func(yield func([]value.Value) bool) {
		for _, e := range partials {
			if !yield(e.row) {
				return
			}
		}
	})
	if err != nil {
		return nil, err
	}
	run := m.total.begin(rr)
	if err := run.add(row); err != nil {
		return nil, err
	}
	m.total.entries = run.now
	return run.entries, nil
}
