package live

import (
	"context"
	"errors"
	"reflect"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/internal/records/cost"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// A subscriber that resumes has the result as of its cursor. That version is rebuilt from history,
// and the subscriber then receives the difference to the current one, like any slow subscriber.
//
// The first change to a row after the cursor has the row as it was at the cursor. These rows are
// laid over the current view like the writes of an open transaction, and the query runs once on
// that, with its usual plan and indexes. AS OF would scan whole tables, and versions stored for
// absent subscribers would take memory and be lost in a restart. See ADR 0106.
//
// The rebuilt version must have the subscriber's rows in the subscriber's order. If that is not
// certain, the subscriber gets a new snapshot.

// errNotRebuilt means that the version at a cursor can't be rebuilt exactly, or not cheaply.
var errNotRebuilt = errors.New("live: the result at the cursor can't be rebuilt")

// canRebuild reports whether history alone determines what the subscriber had at a cursor.
func (rs *resultSubscriber) canRebuild() bool {
	q := rs.result.query
	// Clients that request whole rows also apply the events of an incomplete commit, so their rows
	// may be ahead of their cursor. Expired rows are missing from history.
	if q.Whole || slices.ContainsFunc(q.Follows(), hasTTL) {
		return false
	}
	// Windows are excluded, because a cursor does not record how far LoadOlder had extended them.
	plan := incrementalPlan(q)
	return plan != nil && rs.runOverlaid != nil && rs.result.diff.hasKey && plan.Total == nil &&
		plan.Routes > 0 && !plan.Windowed && len(q.Rerun.Reads) == 0 && !readsMembers(q)
}

// versionAt returns the result as of a cursor, or nil if it can't be rebuilt.
func (rs *resultSubscriber) versionAt(
	ctx context.Context, s *Subscription, cursor clock.Seq,
) (*version, error) {
	slot, err := s.hub.computing.Acquire(ctx, s.claim())
	if err != nil {
		return nil, err
	}
	defer slot.Release()
	var past *version
	err = s.compute(ctx, func(ctx context.Context, usage *cost.Usage) (err error) {
		if past, err = rs.rebuild(ctx, s, cursor); past != nil {
			usage.RowsReturned = int64(len(past.entries))
		}
		return err
	})
	return past, err
}

func (rs *resultSubscriber) rebuild(
	ctx context.Context, s *Subscription, cursor clock.Seq,
) (*version, error) {
	rr, err := rs.result.openFor(ctx, s)
	if err != nil {
		return nil, err
	}
	defer rr.close()
	rr.memory = new(memory.Account)
	rr.memory.OpenLive(s.hub.opts.Memory, s.payer)
	defer rr.memory.Close()

	entries, err := rs.rerunAt(ctx, rr, cursor)
	if errors.Is(err, errLargeRow) {
		return nil, err
	} else if err != nil {
		// The past rows may exceed a limit or fail in an expression although the
		// current ones don't. Fall back to a new snapshot instead of failing.
		return nil, ctx.Err()
	}
	return &version{seq: cursor, entries: entries, rebuilt: true}, nil
}

func (rs *resultSubscriber) rerunAt(
	ctx context.Context, rr *resultRead, cursor clock.Seq,
) ([]*entry, error) {
	overlay, err := rr.overlayAt(ctx, cursor)
	if err != nil {
		return nil, err
	}
	past := newIncremental(rr.query, &rr.hub.opts)
	past.plan = new(*past.plan)
	past.plan.Run = func(
		ctx context.Context, v *store.View, part predicate.Part, visit func([]value.Value) error,
	) ([]predicate.Column, error) {
		return rs.runOverlaid(ctx, v, overlay, part, visit)
	}
	entries, _, err := past.maintainRows(ctx, rr, 0, rs.result.entriesFor(rs.size))
	for i := 1; rr.query.Rerun.Ordered && i < len(past.rows); i++ {
		// Two rows tie in the ORDER BY, so it is unknown in which order the subscriber has them.
		if past.rows[i-1].sort == past.rows[i].sort {
			return nil, errNotRebuilt
		}
	}
	return entries, err
}

// overlayAt returns the writes that would take the query's tables back to a cursor.
func (rr *resultRead) overlayAt(ctx context.Context, cursor clock.Seq) (*writeset.Set, error) {
	overlay := new(writeset.Set)
	for _, t := range rr.query.Follows() {
		past, err := rr.rowsAt(ctx, t, cursor)
		if err != nil {
			return nil, err
		}
		for pk, rec := range past {
			w := writeset.Write{Table: t, User: rr.user, PK: []byte(pk), Op: row.Delete}
			if rec != nil {
				if err := rr.setPastRow(&w, *rec); err != nil {
					return nil, err
				}
			}
			overlay.Add(w)
		}
	}
	return overlay, rr.memory.Grow(int64(overlay.Bytes()))
}

// setPastRow makes w an update that restores rec, encoded in the current schema.
// It sets w.Expect to rec's seq, which queries read as _seq.
func (rr *resultRead) setPastRow(w *writeset.Write, rec row.Record) error {
	t := w.Table
	decoded, err := decodeRow(nil, rr.hub.opts.Source, t, rr.user, rec)
	if err != nil {
		return err
	}
	values := queryRow(t, decoded)[:len(t.Columns)]
	w.Op, w.Expect = row.Update, rec.Seq
	if w.Payload, err = t.Schema().Encode(values); err != nil {
		return err
	}
	w.Entries, err = t.OrdinaryEntries(values)
	return err
}

// rowsAt returns the rows of t that have changed after a cursor, as they were then, by primary key.
// A row that did not exist is nil.
func (rr *resultRead) rowsAt(ctx context.Context, t *ddl.Table, cursor clock.Seq) (
	past map[string]*row.Record, err error,
) {
	rows, why, err := rr.historySince(t, cursor)
	if err != nil || why != "" {
		return nil, errors.Join(errNotRebuilt, err)
	}
	changes := rows.Changes(ctx, rr.view, rr.user, cursor)
	defer func() { err = errors.Join(err, changes.Close()) }()
	past = make(map[string]*row.Record)
	im := rr.images()
	for n, bytes := 1, 0; changes.Next(); n++ {
		if n > rr.hub.opts.ScanRows || bytes > rr.hub.opts.ResultBytes || fair.Yield(ctx) != nil {
			return nil, errNotRebuilt
		}
		pk := string(changes.Entry().PK)
		if _, seen := past[pk]; seen {
			continue
		}
		if err := im.loadChange(changes, t); err != nil {
			return nil, err
		}
		if past[pk] = im.old; im.old == nil {
			continue
		}
		if im.mayBeRedacted() {
			return nil, errNotRebuilt
		}
		bytes += len(im.old.Payload)
		if err := rr.memory.Grow(int64(len(im.old.Payload))); err != nil {
			return nil, err
		}
	}
	return past, changes.Err()
}

// predatesSchema reports whether a cursor may describe the rows of an earlier definition of t.
// Subscriptions to an earlier definition can last for up to maxAlterDelay after the change. That is
// harmless if the table's name and columns stayed the same, as after CREATE INDEX or GRANT.
func predatesSchema(cursor clock.Seq, t *ddl.Table) bool {
	versions := t.Versions()
	for i, v := range versions[1:] {
		if cursor < clock.SeqAt(v.Changed.Add(maxAlterDelay)) &&
			(t.CreatedAs != nil || !reflect.DeepEqual(versions[i].Columns, v.Columns)) {
			return true
		}
	}
	// Without earlier definitions to compare, assume that t's last change altered its columns.
	if len(t.Past) == 0 {
		return cursor < clock.SeqAt(t.Changed.Add(maxAlterDelay))
	}
	return cursor < clock.SeqAt(t.Changed)
}

// historySince opens one of the query's tables. It returns a ResyncReason if the
// table's history can't be replayed from cursor, and otherwise "".
func (rr *resultRead) historySince(
	t *ddl.Table, cursor clock.Seq,
) (table.Table, ResyncReason, error) {
	rows, err := rr.openTable(t)
	if err != nil {
		return rows, "", err
	}
	switch err := rr.hub.opts.Source.Covered(t, rr.shard, rr.user, cursor); {
	case cursor > rr.applied || fault.Is(err, fault.CursorTooOld):
		return rows, CursorUnknown, nil
	case err != nil:
		return rows, "", err
	case predatesSchema(cursor, t):
		return rows, RowsChanged, nil
	}
	if floor, err := rows.HistoryFloor(rr.view, rr.user); err != nil || cursor < floor {
		return rows, HistoryTrimmed, err
	}
	return rows, "", nil
}
