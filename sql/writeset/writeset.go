// Package writeset holds what a statement wants to change, before it becomes a
// command: rows with the preconditions under which the statement was planned.
//
// A Set is used by one goroutine. A key appears in it once: a later write of
// the same key merges with the earlier one.
package writeset

import (
	"bytes"
	"iter"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Write is one row's change. Expect is the seq that the live row had when it
// was read, 0 when the key was free (absent or a tombstone).
type Write struct {
	Table *ddl.Table
	User  ident.UserID // whose row; "" unless Table is per user
	Op    row.Op       // Insert, Update or Delete, relative to the stored row; or Append
	// KeepsEntries may be set for an Update whose Entries are those of the stored row, which then
	// need not be read again.
	KeepsEntries bool
	// existed is set if the key had a row before the set's first write of it. For one statement,
	// that may be a row that its transaction inserted, whose Expect is 0.
	existed bool
	// Anonymous keeps the author and the label of Origin out of the history.
	Anonymous bool
	epoch     uint32 // of the set, when the write was last made or saved for a rollback

	PK      []byte // encoded primary key
	Payload []byte // the new row by the table's codec; the old one for Delete
	Expect  clock.Seq
	// Old is the stored row as it was fetched from a segment; nil where it is not
	// cold.
	Old *row.Record
	// Entries are what the indexes of Table hold of the new row; none for
	// Delete. See ddl.Table.UpdatedEntries for those of full-text indexes.
	Entries []row.Entry
	// RepeatedKeyBytes is the size of the copies of a long primary key in the full-text entries that
	// the write adds and removes; see ddl.Index.RepeatedKeyBytes.
	RepeatedKeyBytes int
	// RemovedTextBytes is by how much the full-text entries that the write removes are larger than
	// those that it adds.
	RemovedTextBytes int
	// ReplacedBytes is the size of the stored row, which the commit reads and copies to the history.
	// It may be 0 if that is accounted for in another way.
	ReplacedBytes int
	// Tail is where an Append puts the text in Payload. Its row was not read, and
	// Expect says nothing. In an Update, it is a hint that only this text may have grown.
	Tail *row.Tail
	// Keys is nil unless the write matters to a foreign key or a counter.
	Keys *Keys
	// Origin is nil unless the write has a label, or its statement changes a table with HISTORY.
	Origin *row.Origin
}

func (w *Write) size() int {
	n := len(w.PK) + len(w.Payload) + w.Keys.size() + w.RepeatedKeyBytes + w.RemovedTextBytes
	// The stored row is in no command or log, so a commit makes about half as many copies of it.
	n += max(0, w.ReplacedBytes-len(w.Payload)) / 2
	if w.Old != nil {
		n += len(w.Old.Payload)
	}
	for _, e := range w.Entries {
		n += len(e.Columns)
	}
	return n
}

type key struct {
	table ident.TableID
	user  ident.UserID
	pk    string
}

// Set is a list of writes in the order in which they were first made.
// The zero Set is empty and ready to use.
type Set struct {
	writes []*Write
	byKey  map[key]*Write // once there are more than few
	bytes  int
	sorted map[owner][]*Write // by primary key; made by Range
	unique map[unique]*Write  // the new rows that have a unique entry
	held   map[index][]Held   // made by HeldIn

	undo undoLog
}

// owner is whose rows of which table.
type owner struct {
	table ident.TableID
	user  ident.UserID
}

// Lookup returns the pending write of a key, or nil. A write whose row was
// inserted and deleted again within the set has Op 0 and stands for "absent,
// as before".
func (s *Set) Lookup(t ident.TableID, u ident.UserID, pk []byte) *Write {
	if s.byKey != nil {
		return s.byKey[key{t, u, string(pk)}]
	}
	for _, w := range s.writes {
		if w.Table.ID == t && w.User == u && bytes.Equal(w.PK, pk) {
			return w
		}
	}
	return nil
}

// few is how many writes are looked through one by one.
const few = 8

// Add records w, merging it with an earlier write of the same key: what is
// expected of the stored row stays that of the first, the new state is that of
// the last. The set keeps w's slices.
func (s *Set) Add(w Write) {
	prev := s.Lookup(w.Table.ID, w.User, w.PK)
	if prev == nil {
		w.existed = w.Expect != 0 || w.Op == row.Update || w.Op == row.Delete
		s.bytes += w.size()
		w.epoch = s.undo.epoch
		s.put(&w)
		return
	}
	s.undo.save(prev)
	s.expectChanges(len(w.Entries) + len(prev.Entries))
	w.Old, w.ReplacedBytes, w.Keys = prev.Old, prev.ReplacedBytes, prev.Keys.merged(w.Keys)
	w.RepeatedKeyBytes = max(w.RepeatedKeyBytes, prev.RepeatedKeyBytes) // of the stored row too
	w.RemovedTextBytes = max(w.RemovedTextBytes, prev.RemovedTextBytes)
	s.bytes += w.size() - prev.size()
	s.letGo(prev)
	prev.mergeOrigin(&w)
	prev.KeepsEntries = prev.KeepsEntries && w.KeepsEntries && prev.Table == w.Table
	prev.Table, prev.Payload, prev.Entries = w.Table, w.Payload, w.Entries // of one schema version
	prev.Keys, prev.RepeatedKeyBytes = w.Keys, w.RepeatedKeyBytes
	prev.RemovedTextBytes = w.RemovedTextBytes
	s.hold(prev)
	switch {
	case w.Op == row.Delete && prev.existed:
		prev.Op = row.Delete
	case w.Op == row.Delete:
		prev.Op = 0
	case prev.existed:
		prev.Op = row.Update
	default:
		prev.Op = row.Insert
	}
}

// mergeOrigin gives w the origin of a later write of its row, unless that would lose the label, or
// the fact that a definer's rights were used.
func (w *Write) mergeOrigin(later *Write) {
	if w.Op == 0 || w.Origin == nil || later.Origin != nil &&
		w.Origin.Kind != row.ByDefiner && (later.Origin.Label != "" || w.Origin.Label == "") {
		w.Origin, w.Anonymous = later.Origin, later.Anonymous
	}
}

// put adds a write of a new key.
func (s *Set) put(w *Write) {
	s.expectChanges(len(w.Entries))
	s.writes = append(s.writes, w)
	if all, ok := s.sorted[owner{w.Table.ID, w.User}]; ok {
		s.sorted[owner{w.Table.ID, w.User}] = slices.Insert(all, searchWrites(all, w.PK), w)
	}
	s.hold(w)
	if s.byKey == nil && len(s.writes) > few {
		s.byKey = make(map[key]*Write)
		for _, x := range s.writes {
			s.byKey[key{x.Table.ID, x.User, string(x.PK)}] = x
		}
	}
	if s.byKey != nil {
		s.byKey[key{w.Table.ID, w.User, string(w.PK)}] = w
	}
}

// Writes returns the writes that change something, in order.
func (s *Set) Writes() []Write {
	out := make([]Write, 0, len(s.writes))
	for _, w := range s.writes {
		if w.Op != 0 {
			out = append(out, *w)
		}
	}
	return out
}

// First returns the write that was made first, or nil.
func (s *Set) First() *Write {
	if len(s.writes) == 0 {
		return nil
	}
	return s.writes[0]
}

// All iterates over the writes that change something, in order. They may be of several tables
// and owners. The set may be nil.
func (s *Set) All() iter.Seq[*Write] {
	return func(yield func(*Write) bool) {
		for i := 0; s != nil && i < len(s.writes); i++ {
			if w := s.writes[i]; w.Op != 0 && !yield(w) {
				return
			}
		}
	}
}

// Range returns the writes of a user's keys in [lo, hi) in the order of keys,
// those with Op 0 included; a nil hi is the end. The slice is the caller's, the
// writes are not.
func (s *Set) Range(t ident.TableID, u ident.UserID, lo, hi []byte) []*Write {
	own := owner{t, u}
	all, ok := s.sorted[own]
	if !ok {
		for _, w := range s.writes {
			if w.Table.ID == t && w.User == u {
				all = append(all, w)
			}
		}
		slices.SortFunc(all, func(a, b *Write) int { return bytes.Compare(a.PK, b.PK) })
		if s.sorted == nil {
			s.sorted = make(map[owner][]*Write)
		}
		s.sorted[own] = all
	}
	from, to := searchWrites(all, lo), len(all)
	if hi != nil {
		to = max(from, searchWrites(all, hi))
	}
	return slices.Clone(all[from:to])
}

// searchWrites returns the position of the first write whose key is at least pk.
func searchWrites(sorted []*Write, pk []byte) int {
	i, _ := slices.BinarySearchFunc(sorted, pk, func(w *Write, pk []byte) int {
		return bytes.Compare(w.PK, pk)
	})
	return i
}

// maxSortedChanges is how many writes are moved into or out of the sorted lists one by one. For
// more, it is cheaper to sort the lists again when they are next read.
const maxSortedChanges = 256

// expectChanges prepares the sorted lists for n changes.
func (s *Set) expectChanges(n int) {
	if n > maxSortedChanges {
		s.sorted, s.held = nil, nil
	}
}

// Merge adds all writes of other, in order.
func (s *Set) Merge(other *Set) {
	s.expectChanges(len(other.writes))
	for _, w := range other.writes {
		if w.Op != 0 {
			s.Add(*w)
		}
	}
}

// Len returns the number of keys in the set.
func (s *Set) Len() int { return len(s.writes) }

// Bytes returns the bytes of all keys, payloads and entries, for limits.
func (s *Set) Bytes() int { return s.bytes }
