package live

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// extremes maintains a result that consists only of MIN and MAX over all matching
// rows, where an index provides each of them. Unlike aggregates, it never scans
// the rows: if a change removes an extreme, one index seek finds the next.
type extremes struct {
	values []value.Value // the current MIN or MAX for each result column
	stale  []bool
}

func (m *extremes) maintain(
	ctx context.Context, rr *resultRead, since clock.Seq, _ int,
) (entries []*entry, more bool, err error) {
	cells := rr.query.Groups.Cells
	current := false
	if since > 0 {
		if current, err = m.update(ctx, rr, since); err != nil {
			return nil, false, err
		}
	}
	if !current {
		defer rr.measureWholeRun()()
		m.values, m.stale = make([]value.Value, len(cells)), slices.Repeat([]bool{true}, len(cells))
	}
	e := &entry{row: make([]value.Value, len(cells))}
	for i, cell := range cells {
		if m.stale[i] {
			if err := m.seek(ctx, rr, i); err != nil {
				return nil, false, err
			}
		}
		if v := m.values[i]; !v.IsNull() {
			e.row[i] = (&accumulator{n: 1, extreme: v}).value(cell)
		}
	}
	e.key = keyValues(rr.query.Columns, e.row)
	return []*entry{e}, false, rr.memory.Grow(e.size())
}

func (m *extremes) seek(ctx context.Context, rr *resultRead, i int) error {
	read := func(path *predicate.Path, budget int) (bool, error) {
		m.values[i], m.stale[i] = value.NullValue, false
		return rr.scanMatches(ctx, path, 1, budget,
			func(_ []byte, _ row.Record, vals []value.Value) (bool, error) {
				m.offer(rr, i, vals)
				return !path.Sorted || m.values[i].IsNull(), nil
			})
	}
	return rr.readBest(ctx, rr.query.Groups.Extremes[i], 1, read)
}

// offer makes a row's value the MIN or MAX of result column i, if it is at least
// as good as the current one.
func (m *extremes) offer(rr *resultRead, i int, vals []value.Value) {
	cell := rr.query.Groups.Cells[i]
	a := accumulator{extreme: m.values[i]}
	if v := vals[cell.From]; !v.IsNull() && a.offerExtreme(cell, v) {
		m.values[i], m.stale[i] = a.extreme, false
	}
}

// update applies the changes after since. It returns false if history has been
// trimmed or redacted, or has too many changes.
func (m *extremes) update(ctx context.Context, rr *resultRead, since clock.Seq) (bool, error) {
	most := min(rr.hub.opts.ScanRows, rr.historyBudget(0))
	return rr.forEachChange(ctx, since, most, func(im *images, was, is bool) error {
		for i, cell := range rr.query.Groups.Cells {
			if was && !m.values[i].IsNull() && !im.before[cell.From].IsNull() &&
				value.Compare(im.before[cell.From], m.values[i]) == 0 {
				m.stale[i] = true
			}
			if is {
				m.offer(rr, i, im.after)
			}
		}
		return nil
	})
}
