package live

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// window maintains the result of a query with ORDER BY and LIMIT. It stores the first
// matching rows, plus a reserve that replaces rows which leave the window. Changes are
// read from history, and each costs one read by key and one insertion into the list. The
// table is scanned again only if the reserve is used up or history has been trimmed.
type window struct {
	rows     []*entry // the first matching rows, ordered by entry.sort
	complete bool     // rows has all matching rows
	capacity int      // maximum number of rows, including the reserve
}

// Bounds on a window's reserve: the rows stored beyond its LIMIT, normally a quarter of the LIMIT.
const (
	minReserve = 8
	maxReserve = 256
)

func reserveFor(rows int) int { return min(max(rows/4, minReserve), maxReserve) }

func (w *window) maintain(
	ctx context.Context, rr *resultRead, since clock.Seq, most int,
) (entries []*entry, more bool, err error) {
	w.capacity = most + reserveFor(most)
	current := false
	if since > 0 {
		if current, err = w.update(ctx, rr, since); err != nil {
			return nil, false, err
		}
	}
	if current && rr.expiredBelow > 0 {
		w.rows = slices.DeleteFunc(w.rows, func(e *entry) bool { return e.seq < rr.expiredBelow })
	}
	if !current || len(w.rows) < most && !w.complete {
		if err := w.fill(ctx, rr); err != nil {
			return nil, false, err
		}
	}
	shown := min(most, len(w.rows))
	return slices.Clone(w.rows[:shown]), shown < len(w.rows) || !w.complete, nil
}

// update applies the changes after since. It returns false if there are too many
// or history has been trimmed; the caller must then call fill.
func (w *window) update(ctx context.Context, rr *resultRead, since clock.Seq) (bool, error) {
	most := min(w.capacity+rr.hub.opts.ScanRows, rr.historyBudget(len(w.rows)))
	pks, err := rr.changedKeys(ctx, since, most)
	if pks == nil || err != nil {
		return false, err
	}
	var vals []value.Value
	for pk := range pks {
		w.remove(pk)
		rec, found, err := rr.rows.Get(ctx, rr.view, rr.user, []byte(pk))
		if err != nil {
			return false, err
		}
		if !found {
			continue
		}
		if vals, err = w.offer(rr, []byte(pk), rec, vals); err != nil {
			return false, err
		}
	}
	w.trim(rr)
	return true, nil
}

// changedKeys returns the primary keys of the rows that changed after since. It
// returns nil if there are more than most changes or history has been trimmed.
func (rr *resultRead) changedKeys(ctx context.Context, since clock.Seq, most int) (
	pks map[string]bool, err error,
) {
	if ok, err := rr.hasHistory(since); err != nil || !ok {
		return nil, err
	}
	changes := rr.rows.Changes(ctx, rr.view, rr.user, since)
	defer func() { err = errors.Join(err, changes.Close()) }()
	pks = make(map[string]bool)
	for n := 1; changes.Next() && changes.Entry().Seq <= rr.historyEnd; n++ {
		if n%checkContextEvery == 0 && fair.Yield(ctx) != nil {
			return nil, ctx.Err()
		}
		if n > most {
			return nil, nil
		}
		pk := changes.Entry().PK
		if err := rr.work.memory.Grow(int64(keyOverhead + len(pk))); err != nil {
			return nil, err
		}
		pks[string(pk)] = true
	}
	return pks, nil
}

func (w *window) remove(pk string) {
	if i := slices.IndexFunc(w.rows, func(e *entry) bool { return e.id == pk }); i >= 0 {
		w.rows = slices.Delete(w.rows, i, i+1)
	}
}

// offer inserts a row into the window if it matches and sorts within the stored
// rows. decoded is a reusable buffer, which it returns.
func (w *window) offer(rr *resultRead, pk []byte, rec row.Record, decoded []value.Value) (
	[]value.Value, error,
) {
	decoded, match, err := rr.match(rec, decoded)
	if err != nil || !match {
		return decoded, err
	}
	vals := queryRow(rr.query.Table, decoded)
	sort, err := sortKey(rr.query.Window, pk, vals)
	if err != nil {
		return decoded, err
	}
	at, _ := slices.BinarySearchFunc(w.rows, sort, bySort)
	// The row sorts after all stored rows, so its position among the unstored ones is unknown.
	if at == len(w.rows) && !w.complete {
		return decoded, nil
	}
	e, err := newEntry(rr.query, pk, sort, rec, vals)
	if err == nil {
		w.rows, err = slices.Insert(w.rows, at, e), rr.memory.Grow(e.size())
	}
	return decoded, err
}

func bySort(e *entry, sort string) int { return strings.Compare(e.sort, sort) }

func (w *window) trim(rr *resultRead) {
	if len(w.rows) > w.capacity {
		for _, e := range w.rows[w.capacity:] {
			rr.memory.Shrink(e.size())
		}
		w.rows, w.complete = slices.Delete(w.rows, w.capacity, len(w.rows)), false
	}
}

// sortKey returns the bytes that order a row in a window: its ORDER BY values,
// and then its primary key, which makes them unique.
func sortKey(w *predicate.Window, pk []byte, vals []value.Value) (string, error) {
	var dst []byte
	if w.Order != nil {
		var err error
		if dst, err = w.Order(dst, vals); err != nil {
			return "", err
		}
	}
	n := len(dst)
	dst = append(dst, pk...)
	if w.Reverse {
		for i := n; i < len(dst); i++ {
			dst[i] = ^dst[i]
		}
	}
	return string(dst), nil
}

func newEntry(q *predicate.Query, pk []byte, sort string, rec row.Record, vals []value.Value) (
	*entry, error,
) {
	projected, err := project(q, &rec, vals)
	if err != nil {
		return nil, err
	}
	e := &entry{id: string(pk), sort: sort, row: projected, seq: rec.Seq}
	if text := appendedText(q.Table, rec, vals); !text.IsNull() {
		if i := slices.Index(projected, text); i >= 0 {
			e.text = projected[i]
		}
	}
	for _, k := range q.Table.PrimaryKey {
		e.key = append(e.key, detached(vals[k]))
	}
	return e, nil
}

func (w *window) fill(ctx context.Context, rr *resultRead) error {
	defer rr.measureWholeRun()()
	w.rows = nil
	read := func(path *predicate.Path, budget int) (bool, error) {
		for _, e := range w.rows { // uncharge the rows of an earlier attempt that was given up
			rr.memory.Shrink(e.size())
		}
		return w.fillFrom(ctx, rr, path, budget)
	}
	return rr.readBest(ctx, rr.query.Path, w.capacity, read)
}

// fillFrom fills the window by reading at most budget rows through path (an index or key range),
// and returns false if that was too few. It stops once the order shows that no later row can fit.
func (w *window) fillFrom(ctx context.Context, rr *resultRead, path *predicate.Path, budget int) (
	done bool, err error,
) {
	w.rows, w.complete = make([]*entry, 0, min(w.capacity, 2*maxReserve)), true
	wanted := 0
	if path.Sorted || path.Rank != nil {
		wanted = w.capacity + 1
	}
	var rank, lastRank []byte
	visit := func(pk []byte, rec row.Record, vals []value.Value) (_ bool, err error) {
		if path.Rank != nil {
			rank, lastRank = lastRank, rank
			if rank, err = path.Rank(rank[:0], vals); err != nil {
				return false, err
			}
			if w.overflows() && !bytes.Equal(rank, lastRank) {
				return false, nil
			}
		}
		if err = w.collect(rr, pk, rec, vals); len(w.rows) > 2*w.capacity {
			w.sortAndTrim(rr)
		}
		return !path.Sorted || !w.overflows(), err
	}
	done, err = rr.scanMatches(ctx, path, wanted, budget, visit)
	w.sortAndTrim(rr)
	return done, err
}

func (w *window) overflows() bool { return !w.complete || len(w.rows) > w.capacity }

func (w *window) collect(rr *resultRead, pk []byte, rec row.Record, vals []value.Value) error {
	sort, err := sortKey(rr.query.Window, pk, vals)
	if err != nil {
		return err
	}
	if !w.complete && len(w.rows) >= w.capacity && sort > w.rows[w.capacity-1].sort {
		return nil // the window is full, and the new row sorts after all of its rows
	}
	e, err := newEntry(rr.query, pk, sort, rec, vals)
	if err == nil {
		w.rows, err = append(w.rows, e), rr.memory.Grow(e.size())
	}
	return err
}

func (w *window) sortAndTrim(rr *resultRead) {
	slices.SortFunc(w.rows, func(a, b *entry) int { return strings.Compare(a.sort, b.sort) })
	w.trim(rr)
}
