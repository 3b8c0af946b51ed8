package table

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Entry is one change in a user's history. Its PK is valid until Next or Close.
type Entry struct {
	Seq clock.Seq
	row.Change
}

// Changes iterates over a user's history, oldest first. It is used by one goroutine and must be
// closed. It reads only the change index; rows are read by Images and After.
//
//	for changes.Next() { use(changes.Entry()) }
//	err := changes.Close()
type Changes struct {
	ctx   context.Context
	table Table
	view  *store.View
	user  ident.UserID
	it    store.Iterator
	entry Entry
	err   error

	// run caches the record from which Images derives a row's earlier appends; runPK is its key.
	run   row.Record
	runPK []byte
}

// Changes iterates over a user's changes with a seq above after. Some are missing if after is below
// Trimmed of the same view. The caller holds v until Close; ctx cancels the reading of cold rows.
func (t Table) Changes(
	ctx context.Context, v *store.View, user ident.UserID, after clock.Seq,
) *Changes {
	c := &Changes{ctx: ctx, table: t, view: v, user: user}
	if after >= clock.MaxSeq {
		c.it = store.ErrorIterator(nil)
		return c
	}
	c.it = v.Scan(t.Part, store.Range{
		Lo: row.ChangeKey(user, max(after, 0)+1), Hi: row.ChangeEnd(user),
	})
	return c
}

// Next moves to the next change, the first one on the first call.
func (c *Changes) Next() bool {
	if c.err != nil || !c.it.Next() {
		return false
	}
	c.entry, _, c.err = parseEntry(c.it)
	return c.err == nil
}

func parseEntry(it store.Iterator) (Entry, ident.UserID, error) {
	user, seq, err := row.SplitChangeKey(it.Key())
	if err != nil {
		return Entry{}, "", err
	}
	change, err := row.ParseChange(it.Value())
	return Entry{Seq: seq, Change: change}, user, err
}

// Entry returns the current change.
func (c *Changes) Entry() Entry { return c.entry }

// Images returns the row before and after the current change; the caller may keep
// both. before is nil for an Insert, and after is the tombstone for a Delete.
func (c *Changes) Images() (before, after *row.Record, err error) {
	if c.entry.Op == row.Append {
		return c.appendImages()
	}
	if c.entry.Op != row.Insert {
		if before, err = c.version(bytes.Clone(c.entry.PK), c.entry.Prev); err != nil {
			return nil, nil, err
		}
	}
	after, err = c.After()
	return before, after, err
}

// After returns the row after the current change, like Images. It must not be called for an Append.
func (c *Changes) After() (*row.Record, error) {
	pk := bytes.Clone(c.entry.PK)
	rec, found, err := c.table.Peek(c.view, c.user, pk)
	if err != nil {
		return nil, err
	}
	if found && rec.Seq == c.entry.Seq {
		if rec.Cold {
			rec, err = c.table.fetchPayload(c.ctx, c.view, c.user, rec)
		}
		return &rec, err
	}
	return c.version(pk, c.entry.Seq)
}

// appendImages is Images for an Append. Consecutive appends store only their last
// record, so both images are that record with its text cut to the earlier length.
func (c *Changes) appendImages() (before, after *row.Record, err error) {
	e := &c.entry
	if c.run.Seq < e.Seq || !bytes.Equal(c.runPK, e.PK) {
		c.runPK = bytes.Clone(e.PK)
		rec, found, err := c.table.Get(c.ctx, c.view, c.user, c.runPK)
		if err != nil {
			return nil, nil, err
		}
		if rec.Seq != e.Seq {
			if rec, found, err = c.table.firstAfter(c.view, c.user, c.runPK, e.Seq-1, rec); err != nil {
				return nil, nil, err
			}
		}
		if c.run = rec; !found || rec.Seq < e.Seq || rec.Run != e.Piece.Column {
			c.run = row.Record{}
			return nil, nil, errRun(c.table)
		}
	}
	old, now := c.run.Before(e.Prev, e.Piece.Offset), c.run
	if now.Seq != e.Seq {
		now = now.Before(e.Seq, e.Piece.Offset+e.Piece.Length)
	}
	return &old, &now, nil
}

// version reads an overwritten record, which must exist unless its change was trimmed.
func (c *Changes) version(pk []byte, seq clock.Seq) (*row.Record, error) {
	raw, found, err := c.view.Get(c.table.Part, row.VersionKey(c.user, pk, seq))
	rec, found, err := parse(raw, found, err)
	if err != nil {
		return nil, err
	}
	if !found || rec.Seq != seq {
		return nil, fault.New(fault.Corruption,
			"the history of partition %s is missing the row version at seq %d",
			c.table.Part.Name, seq)
	}
	return &rec, nil
}

// Err returns the error that ended the iteration, if any.
func (c *Changes) Err() error { return cmp.Or(c.err, c.it.Err()) }

// Close frees the iterator and returns Err's error. It may be called twice.
func (c *Changes) Close() error {
	c.err = cmp.Or(c.err, c.it.Close())
	return c.err
}

// Change returns a user's change at seq, and whether the history has it.
func (t Table) Change(v *store.View, user ident.UserID, seq clock.Seq) (Entry, bool, error) {
	raw, found, err := v.Get(t.Part, row.ChangeKey(user, seq))
	if err != nil || !found {
		return Entry{}, false, err
	}
	change, err := row.ParseChange(raw)
	return Entry{Seq: seq, Change: change}, err == nil, err
}

// NewestChanges calls visit with a user's changes with a seq above after, newest first, until it
// returns false. Unless label is "", it reads only the changes that their writer tagged with that
// label. An entry's PK is valid during the call.
func (t Table) NewestChanges(
	v *store.View, user ident.UserID, label string, after clock.Seq, visit func(Entry) bool,
) (err error) {
	keys := store.Range{Lo: row.ChangeKey(user, after+1), Hi: row.ChangeEnd(user), Reverse: true}
	if label != "" {
		keys.Lo, keys.Hi = row.LabelKey(user, label, after+1), row.LabelKey(user, label, clock.MaxSeq)
	}
	it := v.Scan(t.Part, keys)
	defer func() { err = errors.Join(err, it.Close()) }()
	for it.Next() {
		var e Entry
		wanted := true
		if label == "" {
			e, _, err = parseEntry(it)
		} else {
			e, wanted, err = t.labelledChange(v, user, label, it.Key())
		}
		if err != nil || wanted && !visit(e) {
			return err
		}
	}
	return nil
}

// labelledChange returns the change that a row.LabelKey refers to. Those keys have
// only a hash of the label, so ok reports whether the label really matches.
func (t Table) labelledChange(v *store.View, user ident.UserID, label string, key []byte) (
	e Entry, ok bool, err error,
) {
	seq, err := seqOfLabelKey(key)
	if err == nil {
		e, ok, err = t.Change(v, user, seq)
	}
	return e, ok && e.Origin != nil && e.Origin.Label == label, err
}

func seqOfLabelKey(key []byte) (clock.Seq, error) {
	if len(key) < 8 {
		return 0, fault.New(fault.Corruption, "an entry in the index of labels is damaged")
	}
	return clock.Seq(binary.BigEndian.Uint64(key[len(key)-8:])), nil
}
