package apply

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Violation describes a duplicate value in a unique index.
type Violation struct {
	Table   ident.TableID
	Index   ident.IndexID
	Columns []byte // the duplicate value, in key encoding
	Owner   []byte // primary key of the row that already has the value
	Writer  []byte // primary key of the row whose write was refused
	// User owns both conflicting rows. It is "" if the table has no owners, or from a 0.5 node.
	User ident.UserID
}

// Index entries are checked and updated for a command as a whole. One write may
// add an entry that another removes, so two rows can swap their unique values.

// tableKey identifies a row or an index entry by its table and its key in that table's partition.
type tableKey struct {
	table ident.TableID
	key   string
}

// checkUnique refuses a command that would give two rows the same value in a unique index.
//
// REQUIRES: the writes' preconditions hold, and present[i] is nil for each Fill to skip.
func (s *shard) checkUnique(b *store.Batch, v *store.View, c *command.Command,
	present []*row.Record, now clock.Seq,
) (Outcome, error) {
	var claimed map[tableKey][]byte // entry -> primary key of the write that adds it
	var freed map[tableKey]bool     // unique entries that c removes; computed on first use
	for i := range c.Writes {
		w := &c.Writes[i]
		if w.Op == command.Fill && present[i] == nil {
			continue
		}
		for _, e := range w.Add {
			if !e.Unique {
				continue
			}
			h := tableKey{w.Table, string(e.Key(w.User, nil))}
			if first, ok := claimed[h]; ok && !bytes.Equal(first, w.PK) {
				return violated(w, e, first), nil
			}
			if len(c.Writes) > 1 {
				if claimed == nil {
					claimed = make(map[tableKey][]byte)
				}
				claimed[h] = w.PK
			}
			owner, found, err := s.entryOwner(b, v, w, e, now)
			if err != nil {
				return Outcome{}, err
			}
			if !found || bytes.Equal(owner, w.PK) {
				continue
			}
			if freed == nil {
				freed = freedBy(c.Writes)
			}
			if !freed[tableKey{w.Table, h.key + string(owner)}] {
				return violated(w, e, owner), nil
			}
		}
	}
	return Outcome{}, nil
}

// entryOwner returns the primary key of the row that has a unique entry. Expired rows don't count.
func (s *shard) entryOwner(b *store.Batch, v *store.View, w *command.Write, e row.Entry,
	now clock.Seq,
) (pk []byte, found bool, err error) {
	t := s.tables[w.Table]
	pk, found, err = t.table.Owner(v, b, w.User, e)
	if err == nil && found && t.fence.TTL > 0 {
		var rec row.Record
		rec, found, err = t.table.Present(v, b, w.User, pk)
		found = found && s.isLive(t, rec, now)
	}
	if err != nil {
		return nil, false, fmt.Errorf("partition %s: %w", t.table.Part.Name, err)
	}
	return pk, found, nil
}

// freedBy returns the unique entries that writes remove. Each key ends with the row's primary key.
func freedBy(writes []command.Write) map[tableKey]bool {
	freed := make(map[tableKey]bool)
	for i := range writes {
		w := &writes[i]
		for _, e := range w.Remove {
			if e.Unique {
				freed[tableKey{w.Table, string(e.Key(w.User, nil)) + string(w.PK)}] = true
			}
		}
	}
	return freed
}

func violated(w *command.Write, e row.Entry, owner []byte) Outcome {
	return Outcome{
		Err: fault.New(fault.DuplicateKey,
			"a row with the same value in a unique index already exists"),
		Violated: &Violation{Table: w.Table, Index: e.Index, Columns: e.Columns,
			Owner: owner, Writer: w.PK, User: w.User},
	}
}

// ttlEntries are the index entries of a row with a TTL: had are the old ones to remove,
// and has are those after the write. They are stored with the row's last change, because
// apply has no schema to compute them from when it evicts or overwrites an expired row.
type ttlEntries struct{ had, has []row.Entry }

// trackTTLEntries returns the ttlEntries of each write, or nil if no written table has
// a TTL. For a Fill, which has no change of its own, it also stages the updated list.
func (s *shard) trackTTLEntries(b *store.Batch, v *store.View, writes []command.Write,
	present []*row.Record,
) (list []ttlEntries, err error) {
	for i := range writes {
		w, rec := &writes[i], present[i]
		t := s.tables[w.Table]
		if !command.ChangesRow(w.Op) && (w.Op != command.Fill || rec == nil) || t.fence.TTL == 0 {
			continue
		}
		if list == nil {
			list = make([]ttlEntries, len(writes))
		}
		c := &list[i]
		if rec != nil && !rec.Deleted {
			if c.had, err = t.table.Carried(v, b, w.User, rec.Seq); err != nil {
				return nil, fmt.Errorf("partition %s: %w", t.table.Part.Name, err)
			}
		}
		switch w.Op {
		case row.Insert:
			c.has = w.Add
		case row.Delete:
		default:
			c.has = editedEntries(c.had, w.Remove, w.Add)
			c.had = nil
		}
		if w.Op == command.Fill {
			if err := t.table.Carry(v, b, w.User, rec.Seq, c.has); err != nil {
				return nil, err
			}
		}
	}
	return list, nil
}

func editedEntries(had, remove, add []row.Entry) []row.Entry {
	out := make([]row.Entry, 0, len(had)+len(add))
	for _, e := range had {
		same := func(o row.Entry) bool {
			return o.Index == e.Index && o.Unique == e.Unique && bytes.Equal(o.Columns, e.Columns)
		}
		if !slices.ContainsFunc(remove, same) && !slices.ContainsFunc(add, same) {
			out = append(out, e)
		}
	}
	return append(out, add...)
}

// moveEntries stages the index changes of an admitted command: all removals, then all additions.
func (s *shard) moveEntries(b *store.Batch, v *store.View, writes []command.Write,
	present []*row.Record, carried []ttlEntries,
) error {
	for i := range writes {
		w := &writes[i]
		if w.Op == command.Fill && present[i] == nil {
			continue
		}
		remove := w.Remove
		if carried != nil {
			remove = append(carried[i].had, remove...)
		}
		for _, e := range remove {
			if textblock.IsRecent(e.Index) {
				// The index's compacted blocks may still list the row, so write a tombstone.
				s.tables[w.Table].putEntry(b, w, row.Entry{Index: e.Index, Columns: []byte(textblock.Deleted)})
				continue
			}
			if err := s.tables[w.Table].table.RemoveEntry(v, b, w.User, w.PK, e); err != nil {
				return err
			}
		}
	}
	var postings []addition
	for i := range writes {
		w := &writes[i]
		if w.Op == command.Fill && present[i] == nil {
			continue
		}
		for j, e := range w.Add {
			if e.Unique || len(w.Add) < manyEntries || len(writes) == 1 {
				s.tables[w.Table].putEntry(b, w, e)
				continue
			}
			var start [8]byte
			copy(start[:], e.Columns)
			postings = append(postings, addition{binary.BigEndian.Uint64(start[:]), int32(i), int32(j)})
		}
	}
	// Sort the full-text entries, since the store inserts a key much faster after its neighbor.
	slices.SortFunc(postings, func(a, b addition) int {
		if a.start != b.start {
			return cmp.Compare(a.start, b.start)
		}
		return bytes.Compare(writes[a.write].Add[a.entry].Columns, writes[b.write].Add[b.entry].Columns)
	})
	for _, p := range postings {
		w := &writes[p.write]
		s.tables[w.Table].putEntry(b, w, w.Add[p.entry])
	}
	return nil
}

// manyEntries is the number of index entries from which a row probably has a full-text index, so
// that sorting the entries before storing them pays off. Their order does not affect the result.
const manyEntries = 8

// addition locates the index entry writes[write].Add[entry], for sorting.
type addition struct {
	start        uint64 // the first 8 bytes of the entry's Columns, for fast comparisons
	write, entry int32
}

// setIndexes drops indexes or marks them as completely built. It skips dropped tables.
func (s *shard) setIndexes(b *store.Batch, list []command.Index) {
	for _, x := range list {
		t := s.tables[x.Table]
		switch {
		case t == nil || t.fence.Dropped:
		case x.Gone:
			t.table.DropIndex(b, x.Index)
		default:
			t.table.CompleteIndex(b, x.Index)
		}
	}
}
