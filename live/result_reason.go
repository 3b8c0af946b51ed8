package live

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Two versions of a materialized result don't show whether a missing row was deleted
// or only stopped matching. A client that shares rows between queries needs to know,
// so the stored rows that a result row comes from are looked up by their keys. The
// reason is Leave if they all still exist, and Enter if they all existed before.
//
// For a row without such keys, like that of an aggregate, the reason is Leave if
// history shows no deletion in the query's tables.

type storedRow struct {
	table *ddl.Table
	pk    []byte
}

// reasons returns, for each step of a difference, whether an existing row entered or left the
// result, or "" if neither. before is the seq of the version that the steps start from.
func (r *materializedResult) reasons(ctx context.Context, moves []move, before clock.Seq) (
	[]MatchReason, error,
) {
	reasons := make([]MatchReason, len(moves))
	if r.query.Sharing.Call ||
		!slices.ContainsFunc(moves, func(m move) bool { return m.old == nil || m.now == nil }) {
		return reasons, nil
	}
	rr, err := r.open()
	if err != nil {
		return nil, err
	}
	defer rr.view.Release()
	keyless := sync.OnceValues(func() (MatchReason, error) { return rr.keylessReason(ctx, before) })
	for i, m := range moves {
		if m.old == nil {
			reasons[i], err = rr.insertReason(ctx, m.now, before)
		} else if m.now != nil {
			continue
		} else if sources := rr.storedRows(m.old); len(sources) > 0 {
			reasons[i], err = rr.deleteReason(ctx, sources)
		} else {
			reasons[i], err = keyless()
		}
		if err != nil {
			return nil, err
		}
	}
	return reasons, nil
}

// storedRows returns the table rows that e comes from, as far as it has their primary keys.
func (rr *resultRead) storedRows(e *entry) (rows []storedRow) {
	if rr.query.Window != nil {
		return []storedRow{{rr.query.Table, []byte(e.id)}}
	}
	if r := rr.query.Rerun; r != nil && r.StoredKeys != nil {
		r.StoredKeys(e.row, func(t *ddl.Table, pk []byte) { rows = append(rows, storedRow{t, pk}) })
	}
	return rows
}

func (rr *resultRead) openTable(t *ddl.Table) (table.Table, error) {
	part, ok := rr.hub.opts.Source.Partition(t, rr.shard)
	if !ok {
		return table.Table{}, errTableDropped
	}
	return table.Table{Part: part, Cold: rr.hub.opts.Cold}, nil
}

func (rr *resultRead) deleteReason(ctx context.Context, sources []storedRow) (MatchReason, error) {
	for _, s := range sources {
		rows, err := rr.openTable(s.table)
		if err != nil {
			return "", err
		}
		rec, found, err := rows.Get(ctx, rr.view, rr.user, s.pk)
		expired := rr.hub.opts.Guard.ExpiredBelow(rr.hub.opts.Now(), s.table.TTL)
		if err != nil || !found || rec.Deleted || rec.Seq < expired {
			return "", err
		}
	}
	return Leave, nil
}

func (rr *resultRead) insertReason(ctx context.Context, e *entry, before clock.Seq) (
	reason MatchReason, _ error,
) {
	if e.seq != 0 && e.seq <= before {
		return Enter, nil
	}
	for _, s := range rr.storedRows(e) {
		if existed, err := rr.existedAt(ctx, s, before); err != nil || !existed {
			return "", err
		}
		reason = Enter
	}
	return reason, nil
}

// existedAt reports whether a row existed at seq. It returns false if the history was trimmed.
func (rr *resultRead) existedAt(ctx context.Context, s storedRow, seq clock.Seq) (bool, error) {
	rows, err := rr.openTable(s.table)
	if err != nil {
		return false, err
	}
	rec, found, err := rows.Get(ctx, rr.view, rr.user, s.pk)
	if err == nil && found && rec.Seq > seq {
		if floor, err := rows.HistoryFloor(rr.view, rr.user); err != nil || seq < floor {
			return false, err
		}
		rec, found, err = rows.AsOf(rr.view, rr.user, s.pk, rec, seq)
	}
	return found && !rec.Deleted, err
}

// keylessReason returns the MatchReason for removed result rows that can't be traced to a table
// row, such as aggregates: Leave if no table row was deleted after the seq before, or else "".
func (rr *resultRead) keylessReason(ctx context.Context, before clock.Seq) (MatchReason, error) {
	q := rr.query
	if q.Rerun != nil && len(q.Rerun.Reads) > 0 || readsMembers(q) {
		// The query also reads other shards, whose deletions can't be ruled out here.
		return "", nil
	}
	if len(q.Columns) == 1 && q.Columns[0].Name == system.ColOwner {
		// The row is only a group's id, so clients would take Leave to mean that the user left it.
		return "", nil
	}
	for _, t := range q.Follows() {
		if deleted, err := rr.mayHaveDeletions(ctx, t, before); err != nil || deleted {
			return "", err
		}
	}
	return Leave, nil
}

// mayHaveDeletions reports whether one of the owner's rows in t may have been
// deleted or have expired after a seq. It returns true when in doubt.
func (rr *resultRead) mayHaveDeletions(ctx context.Context, t *ddl.Table, after clock.Seq) (
	_ bool, err error,
) {
	err = rr.hub.opts.Source.Covered(t, rr.shard, rr.user, after)
	if fault.Is(err, fault.CursorTooOld) {
		return true, nil
	} else if err != nil || t.TTL > 0 {
		return true, err
	}
	rows, err := rr.openTable(t)
	if err != nil {
		return true, err
	}
	if floor, err := rows.HistoryFloor(rr.view, rr.user); err != nil || after < floor {
		return true, err
	}
	changes := rows.Changes(ctx, rr.view, rr.user, after)
	defer func() { err = errors.Join(err, changes.Close()) }()
	for left := rr.entryBudget(); changes.Next(); left-- {
		if left == 0 || changes.Entry().Op == row.Delete {
			return true, nil
		}
	}
	return false, changes.Err()
}
