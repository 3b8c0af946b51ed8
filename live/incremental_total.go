package live

import (
	"context"
	"errors"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// maxPartials limits the partial aggregates that are stored for one aggregate over a join. They
// take memory, and each update combines them all.
const maxPartials = 2048

// total is the state, apart from partial aggregates, of a query that aggregates a whole join.
type total struct {
	rerun          // builds the result's only row
	row   []*entry // the result's only row, in the form that maintain returns
	// unsplit is set once the partial aggregates were dropped, because they were too
	// many or failed. The whole statement then runs after each relevant change.
	unsplit bool
}

func partialQuery(q *predicate.Query) *predicate.Query {
	partial := *q
	partial.Columns = q.Rerun.Incremental.Total.Columns
	return &partial
}

// maintainTotal returns the only row of a query that aggregates a whole join. It updates the
// partial aggregates and combines them, or else runs the whole statement.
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
		// The partial aggregates failed or are too many. Drop them and run the whole statement,
		// which may stay within the limits. Any other error will recur in that run.
		m.rows, m.total.unsplit = nil, true
	} else {
		dirty, ok, err := m.findDirtyKeys(ctx, rr, since)
		if m.ranWhole = false; err != nil || ok && len(dirty.parts) == 0 {
			return m.total.row, err
		}
	}
	defer rr.measureWholeRun()()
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
