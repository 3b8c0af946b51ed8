package table

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/records/rowuse"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Finder reads records of one owner by primary key through one iterator. For keys in
// ascending or descending order that costs a fraction of a [Table.Peek] for each. It is
// used by one goroutine, must not be copied once it is used, and must be closed.
type Finder struct {
	table  Table
	view   *store.View
	user   ident.UserID
	cursor store.Cursor
	blocks blockPins

	fetches  int32
	notedDay int32 // day on which the last row reported as read was written, to avoid repeats
}

// Finder returns a Finder of a user's records.
func (t Table) Finder(v *store.View, user ident.UserID) Finder {
	return Finder{table: t, view: v, user: user, cursor: v.Cursor(t.Part, row.UserPrefix(user, 0))}
}

// Peek is like [Table.Peek], but reads the record into rec. Its payload is valid until the
// next call.
func (f *Finder) Peek(pk []byte, rec *row.Record) (found bool, err error) {
	raw, found, err := f.cursor.Get(pk)
	if err != nil || !found {
		return false, err
	}
	if err := rec.Parse(raw); err != nil {
		return false, err
	}
	if day := int32(rowuse.Day(rec.Seq)); day != f.notedDay && !rec.Cold {
		f.notedDay = day
		f.table.noteRead(f.user, rec.Seq)
	}
	return true, nil
}

// Get is like Peek, but also fetches the payload of a cold row.
func (f *Finder) Get(ctx context.Context, pk []byte, rec *row.Record) (found bool, err error) {
	if found, err = f.Peek(pk, rec); found && rec.Cold && !f.cached(rec) {
		f.fetches++
		*rec, err = f.table.fetchPayload(ctx, f.view, f.user, *rec)
	}
	return found && err == nil, err
}

// Fetches returns how often Get has needed a cold row that was not in memory.
func (f *Finder) Fetches() int { return int(f.fetches) }

// cached sets a cold record's payload from the block cache, and reports whether it could.
func (f *Finder) cached(rec *row.Record) bool { return f.blocks.fill(&f.table, rec) }

// indexed is Peek for a key that an index entry refers to, whose row must exist.
func (f *Finder) indexed(pk []byte, rec *row.Record) error {
	found, err := f.Peek(pk, rec)
	if err == nil && (!found || rec.Deleted) {
		return f.table.errDanglingEntry()
	}
	return err
}

// Close frees the iterator. It may be called twice.
func (f *Finder) Close() error {
	f.blocks.release(&f.table)
	return f.cursor.Close()
}
