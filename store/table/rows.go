package table

import (
	"bytes"
	"cmp"
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Span is the part [Lo, Hi) of a user's primary keys and the direction to
// walk it. A nil Lo is the first key, a nil Hi the end.
type Span struct {
	Lo, Hi  []byte
	Reverse bool
	// Headers says that the values of the rows are not needed: records of cold
	// rows are given as they are.
	Headers bool
}

// Need is what whoever walks rows knows of what is needed of them; the zero Need
// is everything. More may be taken.
type Need struct {
	Rows    int              // 0 when nobody knows how many
	Columns []ident.ColumnID // nil for all; of cold rows others may be NULL
	// Filter says which rows are needed, nil for all; its columns are among Columns.
	// Of the others, cold ones may be left out.
	Filter *row.Filter
	// Values says that records may have Values in place of a payload, which lets a
	// long walk scan.
	Values bool
	// ColdFilter, if set, returns a filter that replaces Filter. It is called only when the
	// first cold row is met, so reads of hot rows don't pay for building it.
	ColdFilter func() *row.Filter
	// Batches lets a forward walk return whole batches. The caller then needs no PK for those
	// rows. It has no effect without Values. See [Rows.Batch].
	Batches bool
	// Transient lets [Keyed] return payloads that are valid only until its next row.
	Transient bool
}

// Rows walks the records of one user, tombstones included. It is used by one
// goroutine and must be closed.
//
//	for rows.Next() { use(rows.PK(), rows.Record()) }
//	err := rows.Close()
type Rows struct {
	it   store.Cursor
	rec  row.Record
	read int
	err  error

	headers bool
	ctx     context.Context
	table   Table
	view    *store.View
	user    ident.UserID
	need    Need
	ahead   *readAhead // nil until a row was cold
	key     []byte     // of a row from ahead; nil for one that it stands on
	scan    scanner
	run     *segmentRun // nil unless batches are being read
	blocks  blockPins
	lo, hi  []byte // of the span
	reverse bool
}

// Headers is Scan with Span.Headers, for who does not need the values of rows and
// for tables that have no cold ones.
func (t Table) Headers(v *store.View, user ident.UserID, s Span) *Rows {
	s.Headers = true
	return t.scan(v, user, s)
}

// Scan walks the rows of a user in the order of their primary keys. ctx ends the
// reading of cold ones. The caller holds v until Close.
func (t Table) Scan(ctx context.Context, v *store.View, user ident.UserID, s Span) *Rows {
	rows := t.scan(v, user, s)
	rows.ctx = ctx
	return rows
}

func (t Table) scan(v *store.View, user ident.UserID, s Span) *Rows {
	rows := &Rows{it: v.Cursor(t.Part, row.UserPrefix(user, 0)), table: t, view: v, user: user}
	rows.Seek(s)
	return rows
}

// Seek restarts the walk over another span, which costs less than a new walk. The keys of s
// must not change until the next Seek.
func (r *Rows) Seek(s Span) {
	r.scan.close()
	r.scan, r.ahead, r.key, r.run = scanner{}, nil, nil, nil
	r.lo, r.hi, r.reverse, r.headers = s.Lo, s.Hi, s.Reverse, s.Headers
	r.it.Seek(store.Range{Lo: s.Lo, Hi: s.Hi, Reverse: s.Reverse})
}

// Need says what is needed of the rows, before the first Next. It is no part of the
// Span, whose keys would not stay on the caller's stack then.
func (r *Rows) Need(n Need) { r.need = n }

// Next moves to the next row, the first one on the first call.
func (r *Rows) Next() bool {
	if r.run != nil && r.nextBatch() {
		return true
	}
	if r.ahead != nil {
		if ok := r.takeAhead(); ok || r.err != nil || r.ahead.ended {
			return ok
		}
	}
	for r.err == nil && r.it.Next() {
		r.read++
		if r.read%checkEvery == 0 && !r.alive() {
			return false
		}
		if r.err = r.rec.Parse(r.it.Value()); r.err != nil {
			return false
		}
		switch {
		case !r.need.Filter.Covers(r.rec.Seq):
			continue
		case !r.rec.Cold || r.headers:
			return true
		case r.scan.scan == nil && r.cached():
			return true
		case !r.scans():
			return r.lookAhead()
		case r.take():
			return true
		}
	}
	return false
}

// cached reads the current row from the block cache, and reports whether it did. That costs
// as much as a hot row, so only a long walk that may get batches does better by scanning.
func (r *Rows) cached() bool {
	if r.need.Batches && r.scan.passed >= max(longWindow, r.need.Rows) && r.batches() && r.scans() {
		return false
	}
	if !r.blocks.fill(&r.table, &r.rec) {
		return false
	}
	r.scan.passed++
	return true
}

// take reads the current record's row through the scan, and reports whether the walk stands
// on a row or a batch afterwards.
func (r *Rows) take() bool {
	ok, err := r.scan.scan.Take(&r.rec)
	if err != nil {
		r.scan.abandon()
		return r.lookAhead()
	}
	if r.scan.batches != nil {
		r.findRun()
	}
	return ok || r.run != nil && r.nextBatch()
}

// scans reports whether cold rows are scanned from here on.
func (r *Rows) scans() bool {
	return r.scan.scan != nil ||
		r.need.Values && r.scan.due() && r.scan.open(r.ctx, r.table, r.view, r.wanted())
}

// checkEvery is how many rows are walked between two looks at the context.
const checkEvery = 1024

// alive reports whether the walk's context is still running, and ends the walk if not.
func (r *Rows) alive() bool {
	if r.ctx != nil && r.ctx.Err() != nil {
		r.err = fault.From(r.ctx.Err())
	}
	return r.err == nil
}

// wanted is what is left to be read, for a scan.
func (r *Rows) wanted() Wanted {
	if r.need.ColdFilter != nil {
		r.need.Filter, r.need.ColdFilter = r.need.ColdFilter(), nil
	}
	return Wanted{Part: r.table.Part, User: r.user, Lo: r.lo, Hi: r.hi, Columns: r.need.Columns,
		Filter: r.need.Filter, Reverse: r.reverse, Batches: r.batches()}
}

// takeAhead moves to a row that was read ahead, if there is one.
func (r *Rows) takeAhead() bool {
	r.key = nil
	it, ok, err := r.ahead.take(r.ctx, r.table, r.view, r.user)
	if err != nil {
		r.err = err
	}
	if ok {
		r.read++
		r.rec, r.key = it.rec, it.key
	}
	return ok
}

// lookAhead reads ahead from the row that it stands on.
func (r *Rows) lookAhead() bool {
	if r.ahead == nil {
		r.ahead = newReadAhead(r.need)
	}
	r.read-- // it is counted when it is taken
	first, _ := r.copyCurrent()
	r.ahead.fill(r.ctx, r.table, r.view, r.user, first, func() (bufferedRow, bool, error) {
		for r.it.Next() {
			it, err := r.copyCurrent()
			if err != nil || r.need.Filter.Covers(it.rec.Seq) {
				return it, err == nil, err
			}
		}
		return bufferedRow{}, false, r.it.Err()
	})
	r.scan.passed += len(r.ahead.items)
	return r.takeAhead()
}

// standsOn returns the row that the iterator is at.
func (r *Rows) copyCurrent() (it bufferedRow, err error) {
	it.key, it.value = bytes.Clone(r.it.Key()), bytes.Clone(r.it.Value())
	err = it.rec.Parse(it.value)
	return it, err
}

// Record returns the present row. Its payload is valid until Next or Close.
func (r *Rows) Record() row.Record { return r.rec }

// Present is Record without a copy, for walks over very many rows. It is not to
// be changed, nor kept beyond Next or Close.
func (r *Rows) Present() *row.Record { return &r.rec }

// PK returns the present row's primary key, valid until Next or Close.
func (r *Rows) PK() []byte {
	if r.key != nil {
		return r.key
	}
	return r.it.Key()
}

// Read returns how many rows were read so far.
func (r *Rows) Read() int { return r.read }

// Err returns what ended the walk early, if anything did.
func (r *Rows) Err() error { return cmp.Or(r.err, r.it.Err()) }

// Close frees the iterator and returns Err's error. It may be called twice.
func (r *Rows) Close() error {
	if r.read > 0 && r.read <= longWindow && !r.headers {
		r.table.noteRead(r.user, r.rec.Seq)
	}
	r.scan.close()
	r.run = nil
	r.blocks.release(&r.table)
	r.err = cmp.Or(r.err, r.it.Close())
	return r.err
}
