package table

import (
	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/serde"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Write is one change of one row.
type Write struct {
	User ident.UserID
	PK   []byte
	Op   row.Op
	Seq  clock.Seq // the seq of this change; must be above Present.Seq
	Last bool      // the last change of its commit

	// Present is the row's record before the change: nil or a tombstone for an Insert, otherwise a
	// live row. A cold row must have been fetched, because the store keeps overwritten versions.
	Present *row.Record

	// The new row. A Delete has none: its tombstone keeps the current row. An Append
	// must have the schema version and codec of Present.
	Schema  ident.SchemaVersion
	Codec   serde.ID
	Payload []byte
	Piece   row.Piece // the column and range of the text that an Append adds
	// Tail, if set, lets an Append write only the added Text to the store, not the whole row.
	Tail *row.Tail
	Text []byte

	// Entries are the new row's index entries, in a table whose rows expire. They are stored with
	// the change so that Evict can remove them. The caller still adds them to the index with
	// PutEntry.
	Entries []row.Entry
	// Origin is the change's author and label, or nil. A labelled change is also indexed by label.
	Origin *row.Origin
}

// Stage adds w to b: the new record, the overwritten one as a version, and the
// entry in the change index. Consecutive appends to a column store no versions,
// which are derived from the last record. It returns the change in the number of
// live rows, for AddCount. b keeps w.Payload.
//
// The result depends only on w, so all replicas stage the same. If w does not fit
// w.Present, Stage returns an INTERNAL error and stages nothing.
func (t Table) Stage(b *store.Batch, w Write) (delta int, err error) {
	if err := w.check(); err != nil {
		return 0, err
	}
	next := row.Record{Seq: w.Seq, Schema: w.Schema, Codec: w.Codec, Payload: w.Payload}
	change := row.Change{Op: w.Op, Last: w.Last, PK: w.PK, Piece: w.Piece, Entries: w.Entries,
		Origin: w.Origin}
	switch w.Op {
	case row.Delete:
		next = *w.Present
		next.Seq, next.Deleted, next.Run = w.Seq, true, 0
	case row.Append:
		next.Run = w.Piece.Column
	}
	if old := w.Present; old != nil {
		change.Prev = old.Seq
		if w.Op != row.Append || old.Run != w.Piece.Column {
			key := row.VersionKey(w.User, w.PK, old.Seq)
			b.Put(t.Part, key, row.AppendRecord(bufferFor(old.Payload), *old))
		}
	}
	if key := row.Key(w.User, w.PK); w.Op == row.Append && w.Tail != nil {
		stored, suffix := w.Tail.Encode(*w.Present, next, w.Text)
		b.Extend(t.Part, key, stored, suffix)
	} else {
		b.Put(t.Part, key, row.AppendRecord(bufferFor(next.Payload), next))
	}
	b.Put(t.Part, row.ChangeKey(w.User, w.Seq), row.AppendChange(bufferFor(w.PK), change))
	if w.Origin != nil && w.Origin.Label != "" {
		b.Put(t.Part, row.LabelKey(w.User, w.Origin.Label, w.Seq), nil)
	}
	switch w.Op {
	case row.Insert:
		delta = 1
	case row.Delete:
		delta = -1
	}
	return delta, nil
}

// bufferFor returns an empty buffer with room for a record or change that holds content.
func bufferFor(content []byte) []byte {
	const header = 24
	return make([]byte, 0, header+len(content))
}

func (w Write) check() error {
	live := w.Present != nil && !w.Present.Deleted
	switch {
	case w.Op != row.Append && (w.Op < row.Insert || w.Op > row.Delete):
		return fault.New(fault.Internal, "can't stage a change with unknown operation %d", w.Op)
	case w.Op == row.Insert && live:
		return fault.New(fault.Internal, "an insert reached the store for a row that already exists")
	case w.Op != row.Insert && !live:
		return fault.New(fault.Internal, "a change reached the store for a row that does not exist")
	case w.Op == row.Append && (w.Piece.Column == 0 ||
		w.Schema != w.Present.Schema || w.Codec != w.Present.Codec):
		return fault.New(fault.Internal,
			"can't stage an append that has no column or changes the row's format")
	case w.Present != nil && w.Present.Cold:
		return fault.New(fault.Internal,
			"can't stage a change to a cold row that has not been fetched")
	case w.Seq <= 0 || w.Present != nil && w.Seq <= w.Present.Seq:
		return fault.New(fault.Internal, "can't stage a change at seq %d: it must be positive "+
			"and later than the row's seq", w.Seq)
	}
	return nil
}
