package table

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// A partition holds the entries of the table's secondary indexes: one for each live
// row and index, staged in the same batch as the row. This package has no index
// definitions, so the writer of a row passes the entries to add and remove.

// PutEntry stages an index entry of the row pk. For a unique entry, the caller must
// have checked with Owner that no other row has it.
func (t Table) PutEntry(b *store.Batch, u ident.UserID, pk []byte, e row.Entry) {
	b.Put(t.Part, e.Key(u, pk), e.Value(pk))
}

// RemoveEntry stages the removal of an index entry of the row pk. It leaves a
// unique entry that belongs to another row.
func (t Table) RemoveEntry(
	v *store.View, b *store.Batch, u ident.UserID, pk []byte, e row.Entry,
) error {
	if e.Unique {
		owner, found, err := t.Owner(v, b, u, e)
		if err != nil || !found || !bytes.Equal(owner, pk) {
			return err
		}
	}
	b.Delete(t.Part, e.Key(u, pk))
	return nil
}

// Owner returns the primary key of the row that has a unique index entry. It
// includes the writes staged in b, which may be nil.
func (t Table) Owner(v *store.View, b *store.Batch, u ident.UserID, e row.Entry) (
	pk []byte, found bool, err error,
) {
	key := e.Key(u, nil)
	var val []byte
	if b == nil {
		val, found, err = v.Get(t.Part, key)
	} else {
		val, found, err = b.Get(v, t.Part, key)
	}
	if err != nil || !found {
		return nil, false, err
	}
	_, pk, err = row.SplitEntry(nil, val)
	return pk, err == nil, err
}

// KeyOfDigest returns the primary key whose hash is digest, or nil if there is none. Some entries
// of index x store such a hash in place of the key.
func (t Table) KeyOfDigest(v *store.View, u ident.UserID, x ident.IndexID, digest []byte) (
	pk []byte, err error,
) {
	prefix := row.DigestEntry(x, digest).Columns
	it := t.ScanIndex(v, u, x, Span{Lo: prefix, Hi: row.PrefixEnd(prefix)})
	if it.Next() {
		pk = bytes.Clone(it.PK())
	}
	return pk, it.Close()
}

// Carried returns the index entries that are stored with the change at seq, including writes staged
// in b. Only tables whose rows expire store them, so that Evict can remove them with the row.
func (t Table) Carried(v *store.View, b *store.Batch, u ident.UserID, seq clock.Seq) (
	[]row.Entry, error,
) {
	raw, found, err := b.Get(v, t.Part, row.ChangeKey(u, seq))
	if err != nil || !found {
		return nil, err
	}
	c, err := row.ParseChange(raw)
	return c.Entries, err
}

// Carry replaces the index entries that are stored with the change at seq, which must exist.
func (t Table) Carry(v *store.View, b *store.Batch, u ident.UserID, seq clock.Seq,
	entries []row.Entry,
) error {
	key := row.ChangeKey(u, seq)
	raw, found, err := b.Get(v, t.Part, key)
	if err != nil {
		return err
	}
	if !found {
		return fault.New(fault.Corruption,
			"partition %s is missing the change index entry for a row", t.Part.Name)
	}
	c, err := row.ParseChange(raw)
	if err != nil {
		return err
	}
	c.Entries = entries
	b.Put(t.Part, key, row.AppendChange(bufferFor(c.PK), c))
	return nil
}

// completeIndex, followed by an index's id, is the key that marks the index as complete.
const completeIndex = "index"

func completeKey(x ident.IndexID) []byte {
	return row.MetaKey(string(binary.BigEndian.AppendUint32([]byte(completeIndex), uint32(x))))
}

// CompleteIndex stages the mark that an index has an entry for every live row from now on.
func (t Table) CompleteIndex(b *store.Batch, x ident.IndexID) {
	b.Put(t.Part, completeKey(x), binary.BigEndian.AppendUint64(nil, 1))
}

// IndexComplete reports whether an index was fully built when v was taken, so that v may read it.
func (t Table) IndexComplete(v *store.View, x ident.IndexID) (bool, error) {
	return v.HasMark(t.Part, completeKey(x))
}

// DropIndex stages the removal of all entries of an index. Nothing may put
// entries of it in b afterwards.
func (t Table) DropIndex(b *store.Batch, x ident.IndexID) {
	for _, space := range []ident.IndexID{x, textblock.RecentIndex(x)} {
		lo, hi := row.IndexSpace(space)
		b.DeleteRange(t.Part, lo, hi)
		b.Delete(t.Part, completeKey(space))
	}
}

// Entries iterates over a user's entries in an index. It is used by one goroutine
// and must be closed.
type Entries struct {
	it          store.Cursor
	key         []byte
	columns, pk []byte
	err         error
}

// ScanIndex iterates in order over the entries whose [Entries.Key] is within s. The keys of a
// unique index don't end with the primary key, so its bounds in s must have only indexed columns.
func (t Table) ScanIndex(v *store.View, u ident.UserID, x ident.IndexID, s Span) *Entries {
	e := &Entries{it: v.Cursor(t.Part, row.IndexPrefix(u, x, 0))}
	e.Seek(s)
	return e
}

// Seek restarts the iteration over another span, which costs less than a new iterator.
func (e *Entries) Seek(s Span) { e.it.Seek(store.Range{Lo: s.Lo, Hi: s.Hi, Reverse: s.Reverse}) }

// Next moves to the next entry, the first one on the first call.
func (e *Entries) Next() bool {
	if e.err != nil || !e.it.Next() {
		return false
	}
	e.key = e.it.Key()
	e.columns, e.pk, e.err = row.SplitEntry(e.key, e.it.Value())
	return e.err == nil
}

// Walk calls visit with the stored keys in [lo, hi) and their values, until it returns false. A nil
// hi is the end. It is for full-text indexes that pack many rows in a key, which Next can't parse.
func (e *Entries) Walk(lo, hi []byte, visit func(key, value []byte) bool) error {
	e.Seek(Span{Lo: lo, Hi: hi})
	for e.it.Next() && visit(e.it.Key(), e.it.Value()) {
	}
	return e.Err()
}

// Key returns the entry's sort key: its columns, followed by the primary key unless
// the entry is unique. It is valid until Next or Close.
func (e *Entries) Key() []byte { return e.key }

// Columns returns the encoded columns of the entry, valid until Next or Close.
func (e *Entries) Columns() []byte { return e.columns }

// PK returns the primary key of the entry's row, valid until Next or Close.
func (e *Entries) PK() []byte { return e.pk }

// Err returns the error that ended the iteration, if any.
func (e *Entries) Err() error { return cmp.Or(e.err, e.it.Err()) }

// Close frees the iterator and returns Err's error. It may be called twice.
func (e *Entries) Close() error {
	e.err = cmp.Or(e.err, e.it.Close())
	return e.err
}

// Indexed is like [Rows], but iterates in the order of an index.
type Indexed struct {
	*Entries
	ctx   context.Context
	table Table
	view  *store.View
	user  ident.UserID
	rec   row.Record
	read  int
	ahead *readAhead // rows read ahead to fetch cold ones together; nil until the first cold row

	headers bool
	need    Need
	records Finder
}

// RowsByIndex is like ScanIndex, but also reads each entry's row. ctx cancels the
// reading of cold rows. The caller holds v until Close.
func (t Table) RowsByIndex(
	ctx context.Context, v *store.View, u ident.UserID, x ident.IndexID, s Span,
) *Indexed {
	return &Indexed{Entries: t.ScanIndex(v, u, x, s), ctx: ctx, table: t, view: v, user: u,
		headers: s.Headers, records: t.Finder(v, u)}
}

// Seek restarts the iteration over another span of the index, which costs less than a new iterator.
func (r *Indexed) Seek(s Span) {
	r.ahead, r.headers = nil, s.Headers
	r.Entries.Seek(s)
}

// Close frees the iterators and returns Err's error. It may be called twice.
func (r *Indexed) Close() error {
	r.err = cmp.Or(r.err, r.records.Close())
	return r.Entries.Close()
}

// Need declares which rows and columns the caller needs. Call it before the first Next.
func (r *Indexed) Need(n Need) { r.need = n }

// Next moves to the next row, the first one on the first call.
func (r *Indexed) Next() bool {
	if r.ahead != nil {
		if ok := r.takeAhead(); ok || r.err != nil || r.ahead.ended {
			return ok
		}
	}
	if !r.Entries.Next() {
		return false
	}
	r.read++
	if r.err = r.records.indexed(r.pk, &r.rec); r.err != nil {
		return false
	}
	if r.rec.Cold && !r.headers && !r.records.cached(&r.rec) {
		return r.lookAhead()
	}
	return true
}

func (r *Indexed) takeAhead() bool {
	it, ok, err := r.ahead.take(r.ctx, r.table, r.view, r.user)
	if err == nil && ok {
		r.read++
		r.rec, r.key = it.rec, it.key
		r.columns, r.pk, err = row.SplitEntry(it.key, it.value)
	}
	if err != nil {
		r.err = err
	}
	return ok && err == nil
}

// lookAhead fills the read-ahead buffer, starting at the current row, and moves to that row.
func (r *Indexed) lookAhead() bool {
	if r.ahead == nil {
		r.ahead = newReadAhead(r.need)
	}
	r.read-- // the current row was counted already, and takeAhead counts it again
	r.ahead.fill(r.ctx, r.table, r.view, r.user, r.copyCurrent(), func() (bufferedRow, bool, error) {
		if !r.Entries.Next() {
			return bufferedRow{}, false, r.Entries.Err()
		}
		if err := r.records.indexed(r.pk, &r.rec); err != nil {
			return bufferedRow{}, false, err
		}
		return r.copyCurrent(), true, nil
	})
	return r.takeAhead()
}

func (r *Indexed) copyCurrent() bufferedRow {
	it := bufferedRow{key: bytes.Clone(r.key), value: bytes.Clone(r.it.Value()), rec: r.rec}
	it.rec.Payload = bytes.Clone(r.rec.Payload)
	return it
}

// Indexed returns the row for a primary key from an index entry. A missing row is corruption.
func (t Table) Indexed(ctx context.Context, v *store.View, u ident.UserID, pk []byte) (
	row.Record, error,
) {
	rec, found, err := t.Get(ctx, v, u, pk)
	if err == nil && (!found || rec.Deleted) {
		err = t.errDanglingEntry()
	}
	return rec, err
}

func (t Table) errDanglingEntry() error {
	return fault.New(fault.Corruption, "an index of partition %s has an entry without a row; "+
		"drop the index and create it again", t.Part.Name)
}

// Record returns the current row. Its payload is valid until Next or Close.
func (r *Indexed) Record() row.Record { return r.rec }

// Present returns the current row without copying it. It is read-only, valid until Next or Close.
func (r *Indexed) Present() *row.Record { return &r.rec }

// Read returns how many rows were read so far.
func (r *Indexed) Read() int { return r.read }
