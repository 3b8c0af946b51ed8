package table

import (
	"bytes"
	"cmp"
	"context"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/records/rowuse"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Cold reads rows out of segments. It is safe for concurrent use.
type Cold interface {
	// Fetch loads the payloads of a user's records, which must be cold in v and have their Seq set.
	// After an error, some may be loaded. columns lists the needed columns, or is nil for all.
	// Other columns may be left NULL, and such an incomplete record does not get the Thawed flag.
	Fetch(ctx context.Context, v *store.View, p store.Partition, u ident.UserID,
		columns []ident.ColumnID, recs []*row.Record) error
	// Scan begins a long read of rows that are cold in v. The caller holds v until it
	// closes the Scan. The result is nil if Fetch is cheaper or a scan is impossible.
	Scan(ctx context.Context, v *store.View, w Wanted) (Scan, error)
	// Outlook estimates which segments a read would use, and reads no rows. Here,
	// w.Passed is the most rows that the read may visit.
	Outlook(ctx context.Context, v *store.View, w Wanted) (Outlook, error)
}

// Preloader is a [Cold] that can read the segments of several owners at once.
type Preloader interface {
	Cold

	// ForOwners returns a Cold for one statement, which is likely to read owners in this order.
	ForOwners(owners []Owner) Cold
}

// Owner names one owner's rows of a table.
type Owner struct {
	Part store.Partition
	User ident.UserID
}

// noteRead records that a row was read, so that automatic flushes leave it hot. Long scans don't
// call it: they cost no more when their rows are cold, and backups make one every night.
func (t *Table) noteRead(u ident.UserID, seq clock.Seq) {
	if c, ok := t.Cold.(rowuse.Source); ok {
		c.RowUse().Record(t.Part.Name, u, seq)
	}
}

func (t Table) fetchPayload(
	ctx context.Context, v *store.View, u ident.UserID, rec row.Record,
) (row.Record, error) {
	if t.Cold == nil {
		return rec, fault.New(fault.Internal,
			"can't read a cold row of partition %s without access to the cold tier", t.Part.Name)
	}
	err := t.Cold.Fetch(ctx, v, t.Part, u, nil, []*row.Record{&rec})
	return rec, err
}

// At a cold row, an iterator reads a window of rows ahead, and fetches the cold ones together. The
// window starts small and doubles, so that a short read fetches few rows.
const (
	firstWindow = 16
	maxWindow   = 4096
	longWindow  = 256     // a window of at least this many rows fetches only the needed columns
	windowBytes = 4 << 20 // target size of a window; one fetch may be twice as large
)

// readAhead buffers the rows that an iterator has read beyond its position.
type readAhead struct {
	items  []bufferedRow
	at     int // index of the next item to return
	window int // number of rows that the next fill reads
	need   Need
	ended  bool
	err    error // the error that ended the iteration after items

	// fetchFailed is set if the items could not be fetched together. Each is then
	// fetched when it is reached, since the caller may stop before the faulty one.
	fetchFailed bool
}

// bufferedRow is a row that was read ahead. It owns its memory.
type bufferedRow struct {
	key, value []byte // the iterator's key and value for the row
	rec        row.Record
}

func newReadAhead(n Need) *readAhead {
	window := n.Rows
	if window <= 0 || window > maxWindow {
		window = firstWindow
	}
	return &readAhead{window: window, need: n}
}

// take returns the next row that was read ahead; ok is false when there is none.
func (a *readAhead) take(
	ctx context.Context, t Table, v *store.View, u ident.UserID,
) (it *bufferedRow, ok bool, err error) {
	if a.at == len(a.items) {
		return nil, false, a.err
	}
	it = &a.items[a.at]
	a.at++
	if a.fetchFailed && it.rec.Cold {
		it.rec, err = t.fetchPayload(ctx, v, u, it.rec)
	}
	return it, err == nil, err
}

// fill buffers the cold row first and up to a window of rows from next, and fetches their payloads.
func (a *readAhead) fill(ctx context.Context, t Table, v *store.View, u ident.UserID,
	first bufferedRow, next func() (it bufferedRow, ok bool, err error),
) {
	a.items, a.at = append(a.items[:0], first), 0
	size := 0
	for len(a.items) < a.window && size < windowBytes {
		it, ok, err := next()
		if !ok {
			a.ended, a.err = true, err
			break
		}
		size += len(it.key) + len(it.value)
		a.items = append(a.items, it)
	}
	a.fetch(ctx, t, v, u)
}

// fetch loads the payloads of the cold items, and adapts the window to their size.
func (a *readAhead) fetch(ctx context.Context, t Table, v *store.View, u ident.UserID) {
	recs := make([]*row.Record, 0, len(a.items))
	for i := range a.items {
		if rec := &a.items[i].rec; rec.Cold {
			recs = append(recs, rec)
		}
	}
	columns := a.need.Columns
	if a.window < longWindow { // a short read fetches all columns, so the rows can be cached
		columns = nil
	}
	a.fetchFailed = t.Cold == nil || t.Cold.Fetch(ctx, v, t.Part, u, columns, recs) != nil
	size := 0
	for _, rec := range recs {
		size += len(rec.Payload)
	}
	switch {
	case size > windowBytes:
		a.window = max(a.window/2, 1)
	case size < windowBytes/2:
		a.window = min(a.window*2, maxWindow)
	}
}

// Keyed iterates over the rows of a list of primary keys, in the list's order. It
// is used by one goroutine and must be closed.
type Keyed struct {
	ctx     context.Context
	table   Table
	view    *store.View
	user    ident.UserID
	need    Need
	records Finder
	pks     [][]byte // the remaining keys
	pk      []byte
	rec     row.Record
	ahead   *readAhead
	err     error
}

// RowsByKey iterates over the rows of primary keys that were read from an index. A
// missing row is corruption. The caller holds v until Close.
func (t Table) RowsByKey(
	ctx context.Context, v *store.View, u ident.UserID, pks [][]byte, n Need,
) *Keyed {
	return &Keyed{ctx: ctx, table: t, view: v, user: u, pks: pks, need: n,
		records: t.Finder(v, u)}
}

// Next moves to the next row, the first one on the first call.
func (k *Keyed) Next() bool {
	if k.err != nil {
		return false
	}
	if k.ahead != nil {
		if it, ok, err := k.ahead.take(k.ctx, k.table, k.view, k.user); ok || err != nil {
			return k.setCurrent(it, err)
		}
	}
	it, ok, err := k.read(!k.need.Transient)
	if !ok || err != nil || !it.rec.Cold {
		return ok && k.setCurrent(&it, err) || k.fail(err)
	}
	if k.ahead == nil {
		k.ahead = newReadAhead(k.need)
	}
	it.rec.Payload = bytes.Clone(it.rec.Payload)
	k.ahead.fill(k.ctx, k.table, k.view, k.user, it, k.step)
	first, _, err := k.ahead.take(k.ctx, k.table, k.view, k.user)
	return k.setCurrent(first, err)
}

func (k *Keyed) setCurrent(it *bufferedRow, err error) bool {
	if err != nil {
		return k.fail(err)
	}
	k.pk, k.rec = it.key, it.rec
	return true
}

func (k *Keyed) fail(err error) bool {
	k.err = err
	return false
}

func (k *Keyed) step() (bufferedRow, bool, error) { return k.read(true) }

// read returns the next record. Unless keep is set, its payload is valid until the next call.
func (k *Keyed) read(keep bool) (it bufferedRow, ok bool, err error) {
	if len(k.pks) == 0 {
		return bufferedRow{}, false, nil
	}
	it.key, k.pks = k.pks[0], k.pks[1:]
	err = k.records.indexed(it.key, &it.rec)
	if cached := it.rec.Cold && k.records.cached(&it.rec); keep && !cached {
		it.rec.Payload = bytes.Clone(it.rec.Payload)
	}
	return it, err == nil, err
}

// Record returns the current row.
func (k *Keyed) Record() row.Record { return k.rec }

// PK returns the current row's primary key.
func (k *Keyed) PK() []byte { return k.pk }

// Err returns the error that ended the iteration, if any.
func (k *Keyed) Err() error { return k.err }

// Close ends the iteration and returns Err's error. It may be called twice.
func (k *Keyed) Close() error {
	k.pks, k.ahead = nil, nil
	k.err = cmp.Or(k.err, k.records.Close())
	return k.err
}
