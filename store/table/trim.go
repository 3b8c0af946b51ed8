package table

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Cursor is the position at which Trim, Evict or Erase continues; nil is the start.
// It is opaque, and may be stored and used with a later view.
type Cursor []byte

// Trim stages the removal of old history of all users: each change with a seq less
// than below, the version that it overwrote, and the tombstone that it left. It
// raises Trimmed. A tombstone with a seq of at least keep stays until a later Trim
// has a higher keep; 0 keeps none.
//
// One call visits at most limit changes, users and tombstones, so that it fits
// between commits: call it with the returned cursor until done. removed counts
// changes and kept tombstones. Reads include the writes staged in b.
func (t Table) Trim(
	v *store.View, b *store.Batch, from Cursor, below, keep clock.Seq, limit int,
) (next Cursor, done bool, removed int, err error) {
	if keep == 0 {
		keep = clock.MaxSeq
	}
	s := trim{table: t, view: v, batch: b, below: below, keep: keep, budget: max(limit, 1)}
	if err := s.purge(); err != nil {
		return from, false, s.removed, err
	}
	next, done, err = s.run(from)
	return next, done, s.removed, err
}

// Evict is Trim for a table whose rows expire. It also removes each row whose last change has a seq
// less than below, and the index entries stored with that change. rows counts the live rows
// removed, for the caller to subtract with AddCount. gone, if set, is called for each, user by
// user.
func (t Table) Evict(
	v *store.View, b *store.Batch, from Cursor, below clock.Seq, limit int,
	gone func(user ident.UserID, pk []byte, rec row.Record),
) (next Cursor, done bool, removed, rows int, err error) {
	s := trim{table: t, view: v, batch: b, below: below, keep: clock.MaxSeq,
		budget: max(limit, 1), evict: true, gone: gone}
	next, done, err = s.run(from)
	return next, done, s.removed, s.rows, err
}

type trim struct {
	table   Table
	view    *store.View
	batch   *store.Batch
	below   clock.Seq
	keep    clock.Seq // tombstones with at least this seq are kept
	budget  int
	evict   bool // also remove expired live rows
	gone    func(ident.UserID, []byte, row.Record)
	removed int
	rows    int // live rows removed
	trimmed uint64
}

func (s *trim) run(from Cursor) (next Cursor, done bool, err error) {
	t, v, b := s.table, s.view, s.batch
	if s.trimmed, err = counter(b.Get(v, t.Part, row.MetaKey(counterTrimmed))); err != nil {
		return from, false, err
	}
	floor := s.trimmed
	lo, hi := row.ChangeSpace()
	if from != nil {
		lo = from
	}
	// If purge has used up the budget, return the first key, because a nil cursor would mean done.
	if from == nil && s.budget == 0 {
		return lo, false, nil
	}
	for s.budget > 0 && lo != nil {
		if lo, err = s.user(lo, hi); err != nil {
			return from, false, err
		}
	}
	if s.trimmed > floor {
		value := binary.BigEndian.AppendUint64(nil, s.trimmed)
		b.Put(t.Part, row.MetaKey(counterTrimmed), value)
	}
	return lo, lo == nil, nil
}

// user trims the changes of the first user at or after lo. It returns the key at
// which to continue, or nil after the last user.
func (s *trim) user(lo, hi []byte) (next []byte, err error) {
	it := s.view.Scan(s.table.Part, store.Range{Lo: lo, Hi: hi})
	defer func() { err = errors.Join(err, it.Close()) }()
	var first ident.UserID
	for n := 0; it.Next(); n++ {
		e, user, err := parseEntry(it)
		switch {
		case err != nil:
			return nil, err
		case n == 0:
			first = user
		case user != first:
			return bytes.Clone(it.Key()), nil
		}
		if s.budget--; s.budget < 0 {
			return bytes.Clone(it.Key()), nil
		}
		if e.Seq >= s.below {
			return row.ChangeEnd(user), nil
		}
		if err := s.remove(user, e); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

func (s *trim) remove(user ident.UserID, e Entry) error {
	part := s.table.Part
	pk := bytes.Clone(e.PK)
	key := row.ChangeKey(user, e.Seq)
	if raw, found, known := s.batch.Lookup(part, key); s.evict && known && found {
		staged, err := row.ParseChange(raw) // the batch may have newer index entries for it
		if err != nil {
			return err
		}
		e.Change = staged
	}
	s.batch.Delete(part, key)
	if e.Origin != nil && e.Origin.Label != "" {
		s.batch.Delete(part, row.LabelKey(user, e.Origin.Label, e.Seq))
	}
	if e.Prev != 0 {
		s.batch.Delete(part, row.VersionKey(user, pk, e.Prev))
	}
	s.removed++
	s.trimmed = max(s.trimmed, uint64(e.Seq))
	if e.Op != row.Delete && !s.evict {
		return nil
	}
	rec, found, err := s.table.Present(s.view, s.batch, user, pk)
	if err != nil || !found || rec.Seq != e.Seq {
		return err
	}
	if rec.Deleted && e.Seq >= s.keep {
		s.batch.Put(part, row.TombstoneKey(e.Seq, user, pk), nil)
		return nil
	}
	if !rec.Deleted {
		s.rows++
		if s.gone != nil {
			s.gone(user, pk, rec)
		}
		for _, x := range e.Entries {
			if err := s.table.RemoveEntry(s.view, s.batch, user, pk, x); err != nil {
				return err
			}
		}
	}
	s.batch.Delete(part, row.Key(user, pk))
	return nil
}

// purge removes the tombstones that an earlier Trim has kept, if they are below s.keep.
func (s *trim) purge() (err error) {
	lo, hi := row.TombstonesBelow(s.keep)
	it := s.view.Scan(s.table.Part, store.Range{Lo: lo, Hi: hi})
	defer func() { err = errors.Join(err, it.Close()) }()
	for s.budget > 0 && it.Next() {
		seq, user, pk, err := row.SplitTombstoneKey(it.Key())
		if err != nil {
			return err
		}
		if _, found, known := s.batch.Lookup(s.table.Part, it.Key()); known && !found {
			continue // an earlier Trim in the same batch has removed this tombstone
		}
		pk = bytes.Clone(pk)
		rec, found, err := s.table.Present(s.view, s.batch, user, pk)
		if err != nil {
			return err
		}
		// Leave the record alone if the key was written again after this tombstone.
		if found && rec.Deleted && rec.Seq == seq {
			s.batch.Delete(s.table.Part, row.Key(user, pk))
		}
		s.batch.Delete(s.table.Part, bytes.Clone(it.Key()))
		s.budget--
		s.removed++
	}
	return it.Err()
}
