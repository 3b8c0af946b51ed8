// Package table stores a table in one partition: its rows, their change index,
// their overwritten versions, index entries and counters. It reads through a
// store.View and stages its writes into a store.Batch.
//
// A row may be cold: its payload is in a segment, and its record has only the seq
// and the location. Reads fetch the payload through Table.Cold. If that fails, only
// the reads that need the payload fail.
//
// The caller checks preconditions, assigns seqs, decides what may be trimmed and
// hides tombstones. Writes to one batch must not be concurrent; reads may be. The
// package keeps no state and runs no goroutines.
package table

import (
	"bytes"
	"context"
	"encoding/binary"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Table is a table's part in one partition: a shard of a user table, or a
// whole shared table, whose rows belong to the empty user id. It is a small
// value that may be copied.
type Table struct {
	Part store.Partition
	Cold Cold // nil for a table that has no cold rows
}

// The counters of a partition, eight big-endian bytes each.
const (
	counterRows    = "rows"    // live rows
	counterCold    = "cold"    // live rows that are cold
	counterTrimmed = "trimmed" // the highest seq whose change was trimmed
	counterBegun   = "begun"   // the seq after which the partition's history begins
)

// Get returns the record of a user's primary key, and whether there is one. A
// deleted row that is not trimmed yet is returned with Deleted set.
func (t Table) Get(ctx context.Context, v *store.View, user ident.UserID, pk []byte) (
	row.Record, bool, error,
) {
	rec, found, err := t.Peek(v, user, pk)
	if found && !rec.Cold {
		t.noteRead(user, rec.Seq)
	}
	if rec.Cold {
		rec, err = t.fetchPayload(ctx, v, user, rec)
		found = err == nil
	}
	return rec, found, err
}

// Peek is like Get, but does not fetch the payload of a cold row.
func (t Table) Peek(v *store.View, user ident.UserID, pk []byte) (row.Record, bool, error) {
	return parse(v.Get(t.Part, row.Key(user, pk)))
}

// Present is like Peek, but includes the writes staged in b. A writer checks its preconditions on
// this record and passes it to Stage. Its payload must not be modified.
func (t Table) Present(
	v *store.View, b *store.Batch, user ident.UserID, pk []byte,
) (row.Record, bool, error) {
	return parse(b.Get(v, t.Part, row.Key(user, pk)))
}

// LastKey returns the highest primary key of a user's records, deleted ones included.
func (t Table) LastKey(v *store.View, user ident.UserID) (pk []byte, found bool, err error) {
	lo := row.UserPrefix(user, 0)
	it := v.Scan(t.Part, store.Range{Lo: lo, Hi: row.PrefixEnd(lo), Reverse: true})
	defer it.Close()
	if !it.Next() {
		return nil, false, it.Err()
	}
	return bytes.Clone(it.Key()[len(lo):]), true, nil
}

func parse(raw []byte, found bool, err error) (row.Record, bool, error) {
	if err != nil || !found {
		return row.Record{}, false, err
	}
	r, err := row.ParseRecord(raw)
	return r, err == nil, err
}

// Count returns the number of live rows of all users in the partition.
func (t Table) Count(v *store.View) (int64, error) {
	n, err := counter(v.Get(t.Part, row.MetaKey(counterRows)))
	return int64(n), err
}

// AddCount changes the number of live rows by delta, the sum of the results of
// Stage. It includes earlier changes staged in b.
func (t Table) AddCount(v *store.View, b *store.Batch, delta int) error {
	return t.add(v, b, counterRows, delta)
}

// ColdRows returns how many of the live rows of all users are cold.
func (t Table) ColdRows(v *store.View) (int64, error) {
	n, err := counter(v.Get(t.Part, row.MetaKey(counterCold)))
	return int64(n), err
}

// AddCold is like AddCount for the number of cold rows.
func (t Table) AddCold(v *store.View, b *store.Batch, delta int) error {
	return t.add(v, b, counterCold, delta)
}

func (t Table) add(v *store.View, b *store.Batch, name string, delta int) error {
	if delta == 0 {
		return nil
	}
	n, err := counter(b.Get(v, t.Part, row.MetaKey(name)))
	if err != nil {
		return err
	}
	return t.put(b, name, int64(n)+int64(delta))
}

// PutCount stages n as the number of live rows, without reading the old number.
func (t Table) PutCount(b *store.Batch, n int64) error { return t.put(b, counterRows, n) }

func (t Table) put(b *store.Batch, name string, n int64) error {
	if n < 0 {
		return fault.New(fault.Corruption,
			"partition %s has a negative %s count; restore the data from a backup",
			t.Part.Name, name)
	}
	b.Put(t.Part, row.MetaKey(name), binary.BigEndian.AppendUint64(nil, uint64(n)))
	return nil
}

// Trimmed returns the highest seq whose change was removed from the history, or 0.
// A reader of changes whose cursor is below it must read all rows again.
func (t Table) Trimmed(v *store.View) (clock.Seq, error) {
	n, err := counter(v.Get(t.Part, row.MetaKey(counterTrimmed)))
	return clock.Seq(n), err
}

// Begin records the seq after which the history of a new partition begins.
func (t Table) Begin(b *store.Batch, seq clock.Seq) {
	key, val := BegunPair(seq)
	b.Put(t.Part, key, val)
}

// BegunPair returns the key and the value that [Table.Begin] stores.
func BegunPair(seq clock.Seq) (key, val []byte) {
	return row.MetaKey(counterBegun), binary.BigEndian.AppendUint64(nil, uint64(seq))
}

// Begun returns the seq after which the partition's history begins, or 0 if none was recorded. A
// lower cursor belongs to another table, or to this one before a TRUNCATE.
func (t Table) Begun(v *store.View) (clock.Seq, error) {
	n, err := counter(v.Get(t.Part, row.MetaKey(counterBegun)))
	return clock.Seq(n), err
}

func counter(raw []byte, found bool, err error) (uint64, error) {
	if err != nil || !found {
		return 0, err
	}
	if len(raw) != 8 || raw[0] > 0x7F {
		return 0, fault.New(fault.Corruption, "a partition counter is damaged")
	}
	return binary.BigEndian.Uint64(raw), nil
}

// IsRowCount reports whether key holds the partition's number of live rows or of cold rows.
func IsRowCount(key []byte) bool {
	return bytes.Equal(key, row.MetaKey(counterRows)) || bytes.Equal(key, row.MetaKey(counterCold))
}
