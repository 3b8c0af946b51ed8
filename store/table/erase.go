package table

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Erasure describes one step of removing a user's data from a partition. The first
// pass removes rows and history, and the second their index entries.
type Erasure struct {
	User   ident.UserID
	UpTo   clock.Seq // newer rows and changes are kept
	Cursor Cursor    // where the previous step ended; nil begins a pass
	Limit  int       // the most keys to visit in this step
	// Entries selects the second pass, which removes entries of Indexes (in ascending order). It is
	// a separate pass because computing a cold row's entries would mean reading its segment.
	Entries bool
	Indexes []ident.IndexID
}

// Erased is the result of one step of an erasure.
type Erased struct {
	Cursor  Cursor // where the next step begins, unless Done
	Done    bool   // the pass is complete
	Removed int    // number of keys removed
	Rows    int    // number of live rows removed; the caller subtracts it with AddCount
}

// Prefixes of the metadata keys (notes) that record, for each user, that an erasure
// is in progress, and the seq up to which the last one removed data.
const (
	noteErasing = "erasing"
	noteErased  = "erased"
)

func noteKey(name string, u ident.UserID) []byte { return row.MetaKey(name + "\x00" + string(u)) }

// ErasedKey returns the metadata key that stores the seq up to which a user's data was erased.
func ErasedKey(u ident.UserID) []byte { return noteKey(noteErased, u) }

// Erase stages one step of removing a user's data up to e.UpTo: changes, rows,
// tombstones and the versions of removed rows, or in the second pass their index
// entries. Segments are deleted later, once nothing points to them. It finds keys
// only in v, so b must not hold writes of the user.
//
// Until the last step, index entries may lack their rows, so the caller must
// prevent reads of the user's rows.
func (t Table) Erase(v *store.View, b *store.Batch, e Erasure, seq clock.Seq) (
	out Erased, err error,
) {
	s := &eraseStep{table: t, view: v, batch: b, Erasure: e, budget: max(e.Limit, 1),
		lost: make(map[ident.SegmentID]uint32)}
	if !e.Entries && e.Cursor == nil {
		s.begin()
	}
	for _, space := range s.ranges() {
		next, err := s.walk(space)
		if err != nil {
			return Erased{}, err
		}
		if next != nil {
			s.out.Cursor = next
			return s.out, s.releaseSegments(seq)
		}
	}
	if s.out.Done = true; e.Entries {
		b.Delete(t.Part, noteKey(noteErasing, e.User))
	}
	return s.out, s.releaseSegments(seq)
}

// Erasing reports whether an erasure of the user's data is in progress.
func (t Table) Erasing(v *store.View, u ident.UserID) (bool, error) {
	_, found, err := v.Get(t.Part, noteKey(noteErasing, u))
	return found, err
}

// ErasedUpTo returns the seq up to which a user's data was erased, or 0. A reader
// whose cursor is below it may have rows whose removal is not in the history.
func (t Table) ErasedUpTo(v *store.View, u ident.UserID) (clock.Seq, error) {
	n, err := counter(v.Get(t.Part, noteKey(noteErased, u)))
	return clock.Seq(n), err
}

// HasOf reports whether a partition has any data of a user, apart from segments:
// rows, history, a counter, or an erasure in progress.
func (t Table) HasOf(v *store.View, u ident.UserID) (bool, error) {
	s := &eraseStep{table: t, view: v, Erasure: Erasure{User: u, UpTo: clock.MaxSeq - 1}}
	for _, space := range s.ranges() {
		it := v.Scan(t.Part, store.Range{Lo: space.lo, Hi: space.hi})
		found := it.Next()
		if err := it.Close(); err != nil || found {
			return found, err
		}
	}
	if n, err := t.Counter(v, nil, u); n > 0 || err != nil {
		return n > 0, err
	}
	return t.Erasing(v, u)
}

type eraseStep struct {
	Erasure
	table  Table
	view   *store.View
	batch  *store.Batch
	budget int
	lost   map[ident.SegmentID]uint32
	out    Erased
}

type eraseRange struct {
	lo, hi []byte
	visit  func(key, value []byte) error
}

func (s *eraseStep) ranges() (list []eraseRange) {
	add := func(prefix []byte, visit func(key, value []byte) error) {
		list = append(list, eraseRange{prefix, row.PrefixEnd(prefix), visit})
	}
	if s.Entries {
		for _, x := range s.Indexes {
			prefix := row.IndexPrefix(s.User, x, 0)
			add(prefix, func(key, value []byte) error {
				return s.entry(x, key, key[len(prefix):], value)
			})
		}
		if slices.ContainsFunc(s.Indexes, textblock.IsRecent) {
			add(row.UserPrefix(s.User, 0), s.indexAgain)
		}
		return list
	}
	list = append(list, eraseRange{
		row.ChangeKey(s.User, 0), row.ChangeKey(s.User, s.UpTo+1),
		func(key, _ []byte) error { s.remove(key); return nil },
	})
	add(row.LabelPrefix(s.User), func(key, _ []byte) error {
		seq, err := seqOfLabelKey(key)
		if err == nil && seq <= s.UpTo {
			s.remove(key)
		}
		return err
	})
	add(row.UserPrefix(s.User, 0), s.row)
	versions := row.VersionPrefix(s.User)
	add(versions, func(key, _ []byte) error {
		const seq = 8
		return s.removeIfOrphaned(key[len(versions):max(len(key)-seq, len(versions))], key)
	})
	return list
}

// begin records the start of an erasure, which invalidates the user's earlier change cursors.
func (s *eraseStep) begin() {
	seq := binary.BigEndian.AppendUint64(nil, uint64(s.UpTo))
	s.batch.Delete(s.table.Part, noteKey(noteCounter, s.User))
	s.batch.Delete(s.table.Part, noteKey(noteRekeyed, s.User))
	s.batch.Put(s.table.Part, noteKey(noteErasing, s.User), nil)
	s.batch.Put(s.table.Part, noteKey(noteErased, s.User), seq)
}

// walk visits the keys of space from s.Cursor on. It returns the key at which to continue if the
// step's limit on keys is reached, and otherwise nil.
func (s *eraseStep) walk(space eraseRange) (next []byte, err error) {
	lo := space.lo
	if bytes.Compare(s.Cursor, lo) > 0 {
		lo = s.Cursor
	}
	if bytes.Compare(lo, space.hi) >= 0 {
		return nil, nil // an earlier step has finished this range
	}
	it := s.view.Scan(s.table.Part, store.Range{Lo: lo, Hi: space.hi})
	defer func() { err = errors.Join(err, it.Close()) }()
	for it.Next() {
		key := bytes.Clone(it.Key())
		if s.budget--; s.budget < 0 {
			return key, nil
		}
		if err := space.visit(key, it.Value()); err != nil {
			return nil, err
		}
	}
	return nil, it.Err()
}

func (s *eraseStep) remove(key []byte) {
	s.batch.Delete(s.table.Part, key)
	s.out.Removed++
}

// entry removes an index entry unless its row exists. rest is key without the index's prefix.
func (s *eraseStep) entry(x ident.IndexID, key, rest, value []byte) error {
	if textblock.IsRecent(x) || textblock.IsPackedKey(rest) {
		s.remove(key)
		return nil
	}
	columns, pk, err := row.SplitEntry(rest, value)
	if _, digest := row.CutDigest(columns, pk); digest != nil {
		pk, err = s.table.KeyOfDigest(s.view, s.User, x, digest)
	}
	switch {
	case err != nil:
		return err
	// The entry names its row by a hash of the primary key, and an earlier step has removed the
	// mapping from that hash to the row, so the row is gone.
	case pk == nil:
		s.remove(key)
		return nil
	}
	return s.removeIfOrphaned(pk, key)
}

// indexAgain marks a row that survived the erasure for indexing again in the full-text indexes,
// from which the erasure has removed all of the user's entries.
func (s *eraseStep) indexAgain(key, _ []byte) error {
	pk := key[len(row.UserPrefix(s.User, 0)):]
	for _, x := range s.Indexes {
		if textblock.IsRecent(x) {
			s.table.PutEntry(s.batch, s.User, pk, row.Entry{Index: x, Columns: []byte(textblock.Pending)})
		}
	}
	return nil
}

// removeIfOrphaned removes key, a version or index entry of the row pk, unless that row exists.
func (s *eraseStep) removeIfOrphaned(pk, key []byte) error {
	_, found, err := s.table.Present(s.view, s.batch, s.User, pk)
	if err == nil && !found {
		s.remove(key)
	}
	return err
}

// row removes a row or a tombstone, unless it is newer than s.UpTo.
func (s *eraseStep) row(key, value []byte) error {
	if staged, found, known := s.batch.Lookup(s.table.Part, key); known {
		if !found {
			return nil
		}
		value = staged
	}
	rec, err := row.ParseRecord(value)
	if err != nil || rec.Seq > s.UpTo {
		return err
	}
	pk := key[len(row.UserPrefix(s.User, 0)):]
	switch {
	case rec.Deleted: // also remove the tombstone from the list of those that Trim has kept
		s.batch.Delete(s.table.Part, row.TombstoneKey(rec.Seq, s.User, pk))
	case rec.Cold:
		s.lost[rec.Place().Segment]++
		s.out.Rows++
	default:
		s.out.Rows++
	}
	s.remove(key)
	return nil
}

// releaseSegments stages that the removed cold rows no longer point to their segments.
func (s *eraseStep) releaseSegments(seq clock.Seq) error {
	for id, n := range s.lost { // map order is safe: any order gives all replicas the same result
		if err := s.table.add(s.view, s.batch, counterCold, -int(n)); err != nil {
			return err
		}
		if err := s.table.lose(s.view, s.batch, s.User, id, n, seq); err != nil {
			return err
		}
	}
	return nil
}
