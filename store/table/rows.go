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

// Span is the range [Lo, Hi) of a user's primary keys, and the direction of
// iteration. A nil Lo is the first key, and a nil Hi the end.
type Span struct {
	Lo, Hi  []byte
	Reverse bool
	// Headers is set if the rows' values are not needed, so cold rows are not fetched.
	Headers bool
}

// Need is a hint about the rows and columns that a reader will use, which limits
// how much cold data is read. The zero Need means everything.
type Need struct {
	Rows    int              // expected number of rows, or 0 if unknown; the reader may take more
	Columns []ident.ColumnID // the needed columns, nil for all; others may be NULL in cold rows
	// Filter selects the needed rows, or is nil for all. Its columns must be among
	// Columns. Cold rows that it rejects may be skipped.
	Filter *row.Filter
	// Values allows records with decoded Values in place of a payload, which lets a
	// long iteration use a [Scan].
	Values bool
	// ColdFilter, if set, returns a filter that replaces Filter. It is called only when the
	// first cold row is met, so reads of hot rows don't pay for building it.
	ColdFilter func() *row.Filter
	// Batches lets a forward iteration return many cold rows at once through [Rows.Batch], without
	// their primary keys. It has no effect without Values.
	Batches bool
	// Transient lets [Keyed] return payloads that are valid only until its next row.
	Transient bool
}

// Rows iterates over the records of one user, including tombstones. It is used by
// one goroutine and must be closed.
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
	ahead   *readAhead // rows read ahead to fetch cold ones together; nil until the first cold row
	key     []byte     // the current primary key if the row was read ahead; else nil
	scan    scanner
	run     *segmentRun // the segment rows that are being read in batches, or nil
	blocks  blockPins
	lo, hi  []byte // the bounds of the Span
	reverse bool
}

// Headers is like Scan, but does not fetch the payloads of cold rows.
func (t Table) Headers(v *store.View, user ident.UserID, s Span) *Rows {
	s.Headers = true
	return t.scan(v, user, s)
}

// Scan iterates over a user's rows in primary key order. ctx cancels the reading of
// cold rows. The caller holds v until Close.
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

// Seek restarts the iteration over another span, which costs less than a new iterator. The keys of
// s must not change until the next Seek.
func (r *Rows) Seek(s Span) {
	r.scan.close()
	r.scan, r.ahead, r.key, r.run = scanner{}, nil, nil, nil
	r.lo, r.hi, r.reverse, r.headers = s.Lo, s.Hi, s.Reverse, s.Headers
	r.it.Seek(store.Range{Lo: s.Lo, Hi: s.Hi, Reverse: s.Reverse})
}

// Need declares which rows and columns the caller needs. Call it before the first Next. It is not a
// field of Span, because the span's keys would then escape to the heap.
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

// cached reads the current cold row from the block cache, and reports whether it did. That is as
// cheap as a hot row, so only a long iteration that may get batches bypasses the cache to scan.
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

// take reads the current cold row through the segment scan. It returns false if there is no row or
// batch to return yet, as when the filter excludes the row.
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

// scans reports whether cold rows are read through a Scan, and opens one if enough have been read.
func (r *Rows) scans() bool {
	return r.scan.scan != nil ||
		r.need.Values && r.scan.due() && r.scan.open(r.ctx, r.table, r.view, r.wanted())
}

// checkEvery is the number of rows between two checks of the context.
const checkEvery = 1024

// alive reports whether the iteration may continue. It sets r.err if the context has ended.
func (r *Rows) alive() bool {
	if r.ctx != nil && r.ctx.Err() != nil {
		r.err = fault.From(r.ctx.Err())
	}
	return r.err == nil
}

func (r *Rows) wanted() Wanted {
	if r.need.ColdFilter != nil {
		r.need.Filter, r.need.ColdFilter = r.need.ColdFilter(), nil
	}
	return Wanted{Part: r.table.Part, User: r.user, Lo: r.lo, Hi: r.hi, Columns: r.need.Columns,
		Filter: r.need.Filter, Reverse: r.reverse, Batches: r.batches()}
}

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

// lookAhead fills the read-ahead buffer, starting at the current row, and moves to that row.
func (r *Rows) lookAhead() bool {
	if r.ahead == nil {
		r.ahead = newReadAhead(r.need)
	}
	r.read-- // the current row was counted already, and takeAhead counts it again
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

func (r *Rows) copyCurrent() (it bufferedRow, err error) {
	it.key, it.value = bytes.Clone(r.it.Key()), bytes.Clone(r.it.Value())
	err = it.rec.Parse(it.value)
	return it, err
}

// Record returns the current row. Its payload is valid until Next or Close.
func (r *Rows) Record() row.Record { return r.rec }

// Present is Record without a copy, for iterations over very many rows. The caller
// must not modify the record, or use it after Next or Close.
func (r *Rows) Present() *row.Record { return &r.rec }

// PK returns the current row's primary key, valid until Next or Close.
func (r *Rows) PK() []byte {
	if r.key != nil {
		return r.key
	}
	return r.it.Key()
}

// Read returns how many rows were read so far.
func (r *Rows) Read() int { return r.read }

// Err returns the error that ended the iteration, if any.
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
