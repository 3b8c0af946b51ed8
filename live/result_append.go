package live

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// The rows of aggregates and re-evaluated queries are computed, so appended text is found by
// comparing two versions of a row. Two rules protect subscribers that don't expect an Append:
//
//   - It is used only once text was really appended to one of the query's tables. An application
//     that never appends keeps receiving whole rows, also for an edit that makes a text longer.
//   - Its row has all other columns, because a client may identify rows by any of them.

// markAppends sets move.appends for the moves that only append text. base is the version that they
// start from, the result at baseSeq. The caller holds r.updateLock.
func (r *materializedResult) markAppends(
	ctx context.Context, moves []move, base *version, baseSeq clock.Seq,
) (err error) {
	// A version rebuilt from history gets no appends: its text may differ from the
	// subscriber's, as with GROUP_CONCAT without ORDER BY.
	if r.query.Window != nil || r.diff.wholeRows || !r.diff.hasKey || base.rebuilt {
		return nil
	}
	for i := range moves {
		if r.diff.grownColumn(&moves[i]) < 0 {
			continue
		}
		if !r.hasAppends {
			r.hasAppends, err = r.appendedSince(ctx, max(base.seq, baseSeq))
			if err != nil || !r.hasAppends {
				return err
			}
		}
		moves[i].appends = true
	}
	return nil
}

// grownColumn returns the index of the column that the row update m appends text to, or -1 if there
// is none or if anything else but _seq changes.
func (d *differ) grownColumn(m *move) int {
	if m.old == nil || m.now == nil || m.moved {
		return -1
	}
	grown := -1
	for i, now := range m.now.row {
		switch old := m.old.row[i]; {
		case old == now, d.columns[i].Name == system.ColSeq:
		case grown < 0 && !d.inKey[i] && old.Kind() == value.Text && now.Kind() == value.Text &&
			strings.HasPrefix(now.Str(), old.Str()):
			grown = i
		default:
			return -1
		}
	}
	return grown
}

func (d *differ) setComputedAppend(e *Event, m *move) {
	i, now := d.grownColumn(m), m.now.row
	e.Append = newAppend(&d.columns[i], m.old.row[i], now[i])
	e.Columns = slices.Concat(d.columns[:i], d.columns[i+1:])
	e.Rows = [][]value.Value{slices.Concat(now[:i], now[i+1:])}
}

func (r *materializedResult) appendedSince(ctx context.Context, since clock.Seq) (bool, error) {
	rr, err := r.open()
	if err != nil {
		return false, err
	}
	defer rr.view.Release()
	for _, t := range r.query.Follows() {
		if t.Kind == ddl.SystemTable {
			continue
		}
		if found, err := rr.hasAppend(ctx, t, since); found || err != nil {
			return found, err
		}
	}
	return false, nil
}

func (rr *resultRead) hasAppend(
	ctx context.Context, t *ddl.Table, since clock.Seq,
) (_ bool, err error) {
	rows, err := rr.openTable(t)
	if err != nil {
		return false, err
	}
	if floor, err := rows.HistoryFloor(rr.view, rr.user); err != nil || since < floor {
		return false, err
	}
	changes := rows.Changes(ctx, rr.view, rr.user, since)
	defer func() { err = errors.Join(err, changes.Close()) }()
	for left := rr.entryBudget(); left > 0 && changes.Next(); left-- {
		if changes.Entry().Op == row.Append {
			return true, nil
		}
	}
	return false, changes.Err()
}
