package live

import (
	"bytes"
	"cmp"
	"context"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// snapshot is the progress of loading a subscription's initial rows. Each page is
// read from a new view, so that a slow subscriber holds none. A row that changed
// after seq is read from history, as it was at seq.
type snapshot struct {
	seq      clock.Seq // all pages show the state at this seq; 0 before the first
	num      int       // number of the next batch
	next     []byte    // the first primary key of the next page; nil for the start
	fullScan bool      // scan the table, because the index has too many keys to sort

	choice pageChoice

	// With LastRows, a backward scan first finds the key at which the snapshot
	// starts. seeking is true until it has.
	seeking bool
	noRows  bool   // LastRows is 0, so the scan only finds where the existing rows end
	left    int    // rows that the backward scan has yet to find
	below   []byte // the backward scan continues below this key; nil at first

	rows  [][]value.Value // a partial page, carried over to the next Poll
	bytes int
}

func newSnapshot(lastRows *int) *snapshot {
	snap := &snapshot{}
	if lastRows != nil {
		snap.seeking, snap.left, snap.noRows = true, max(*lastRows, 1), *lastRows == 0
	}
	return snap
}

// load reads the next page of the snapshot, or part of it if ScanRows is reached.
// If it fails or ctx ends, the next call reads the same rows again.
func (r *storeRead) load(ctx context.Context) error {
	snap := r.sub.snap
	visible := r.sub.visible
	if snap.seq == 0 {
		snap.seq = r.applied
		if visible != nil {
			visible.expiredBelow, visible.snapshotSeq = r.expiredBelow, snap.seq
		}
	}
	if visible != nil {
		// Use the first page's expiry cutoff, so that all pages agree on which rows have expired.
		r.expiredBelow = visible.expiredBelow
	}
	if err := r.checkHistory(snap.seq); err != nil {
		return err
	}
	if snap.seeking {
		if err := r.seekLastRows(ctx); err != nil || snap.seeking || snap.noRows {
			return err
		}
	}
	return r.readPage(ctx)
}

// seekLastRows scans backward for the first of the last LastRows matching rows.
// If it reaches ScanRows first, the next call continues the scan.
func (r *storeRead) seekLastRows(ctx context.Context) error {
	snap := r.sub.snap
	left, below := snap.left, snap.below
	span := table.Span{Lo: r.query.Lo, Hi: r.query.Hi, Reverse: true}
	if below != nil {
		span.Hi = below
	}
	end, err := r.walk(ctx, span, left,
		func(pk []byte, _ *row.Record, _ []value.Value) (bool, error) {
			left--
			below = bytes.Clone(pk)
			return left > 0, nil
		})
	if err != nil {
		return err
	}
	switch {
	case left == 0 && snap.noRows:
		r.sub.visible.firstKey = string(append(below, 0))
	case left == 0:
		snap.seeking, snap.next = false, below
		r.sub.visible.firstKey = string(below)
	case end == nil:
		snap.seeking, snap.next = false, nil
	default:
		snap.left, snap.below = left, end
		return nil
	}
	if snap.noRows {
		r.emitBatch(*snap, true)
	}
	return nil
}

// readPage reads rows in key order, and emits a batch once it is full or the rows
// end. A partial page is saved for the next Poll.
func (r *storeRead) readPage(ctx context.Context) error {
	snap, opts := r.sub.snap, &r.hub.opts
	p := *snap
	span := table.Span{Lo: r.query.Lo, Hi: r.query.Hi}
	if snap.next != nil {
		span.Lo = snap.next
	}
	next, err := r.walk(ctx, span, r.sub.opts.BatchSize-len(p.rows),
		func(_ []byte, rec *row.Record, vals []value.Value) (bool, error) {
			projected, err := project(r.query, rec, vals)
			if err == nil {
				err = r.work.memory.Grow(int64(rowSize(projected)))
			}
			if err != nil {
				return false, err
			}
			p.rows = append(p.rows, projected)
			p.bytes += rowSize(projected)
			return len(p.rows) < r.sub.opts.BatchSize && p.bytes < opts.BatchBytes, nil
		})
	if err != nil {
		return err
	}
	if r.query.Table.TTL > 0 {
		r.sub.visible.addPage(pageRead{next, r.applied})
		r.recordSnapshotStart(snap.seq)
	}
	full := len(p.rows) >= r.sub.opts.BatchSize || p.bytes >= opts.BatchBytes
	p.next, p.fullScan, p.choice = next, snap.fullScan, snap.choice
	// Deliver a partial page at once if there is no memory to save it.
	if next != nil && !full && r.sub.canRetainPage(p.bytes) {
		*snap = p
		return nil
	}
	r.emitBatch(p, next == nil)
	return nil
}

// emitBatch adds the rows of p to the output as a Batch. After the last batch,
// the subscription replays history; after any other, it waits for NextBatch.
func (r *storeRead) emitBatch(p snapshot, last bool) {
	s := r.sub
	b := Batch{Rows: p.rows, Num: p.num, HasMore: !last, Status: LoadingBatch}
	switch {
	case last:
		b.Status, b.LastSeq = Ready, p.seq
	case p.num == 0:
		b.Status = Loading
	}
	s.out = append(s.out, b)
	if last {
		s.snap = nil
		s.setState(lagging, p.seq)
		return
	}
	p.num, p.rows, p.bytes = p.num+1, nil, 0
	s.snap = &p
	s.setState(waiting, 0)
}

// rowVisitor receives a row with its decoded values, and returns false to stop the scan.
type rowVisitor func(pk []byte, rec *row.Record, vals []value.Value) (bool, error)

// walk calls visit for the matching rows of a span, as they were at the snapshot's
// seq. It stops when visit returns false, ScanRows rows have been read, or the span
// ends. It returns the bound at which to continue in the same direction, or nil at
// the end of the span. wanted is the number of rows that visit needs.
func (r *storeRead) walk(ctx context.Context, span table.Span, wanted int,
	visit rowVisitor) (next []byte, err error) {
	rows, rest, err := r.openSpan(ctx, span, wanted)
	if err != nil {
		return nil, err
	}
	defer func() { err = cmp.Or(err, rows.Close()) }()
	im := r.images()
	var rec row.Record
	for n := 1; rows.Next(); n++ {
		if n%yieldEvery == 0 && fair.Yield(ctx) != nil {
			return nil, ctx.Err()
		}
		r.rowsRead++
		r.sub.snap.choice.budget--
		more, found := true, false
		rec, found, err = r.asOf(r.sub.snap.seq, rows.PK(), rows.Record())
		if err == nil && found && rec.Seq >= r.expiredBelow {
			im.set(rec.Seq, nil, &rec)
			more, err = r.visitMatch(rows.PK(), &im, visit)
		}
		switch {
		case err != nil:
			return nil, err
		case more && n < r.hub.opts.ScanRows && r.sub.snap.choice.budget > 0 &&
			!r.work.hasLargeRows():
		default:
			return boundAfter(rows.PK(), span.Reverse), nil
		}
	}
	if rest == nil {
		return nil, nil
	}
	return boundAfter(rest, span.Reverse), nil
}

func boundAfter(pk []byte, reverse bool) []byte {
	if reverse {
		return bytes.Clone(pk)
	}
	return append(bytes.Clone(pk), 0)
}

func (r *storeRead) visitMatch(pk []byte, im *images, visit rowVisitor) (bool, error) {
	if err := im.load(r.query.Table); err != nil {
		return false, err
	}
	match, err := r.query.Match(im.after)
	if err != nil || !match {
		return true, err
	}
	return visit(pk, im.new, im.after)
}

// asOf returns the version of a row that was current at seq, given its current
// version rec. found is false if the row did not exist at seq.
//
// REQUIRES: checkHistory(seq) has succeeded.
func (r *storeRead) asOf(seq clock.Seq, pk []byte, rec row.Record) (
	_ row.Record, found bool, err error) {
	rec, found, err = r.rows.AsOf(r.view, r.user, pk, rec, seq)
	return rec, found && !rec.Deleted, err
}
