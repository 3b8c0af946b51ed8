package apply

import (
	"bytes"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// A foreign key condition (command.Refer) is checked against the state after its
// command: the store, overlaid with the open batch and then with the command's
// own writes. A scan of the store sees neither overlay, and replicas end their
// batches at different commands, so both overlays are searched separately.
//
// The check runs when a command is admitted, and not again when an intent is resolved. An intent
// locks the parent's key instead, and every command that could break the condition touches it.

var (
	orphaned = Outcome{Err: fault.New(fault.TransactionConflict,
		"a concurrent write changed a row that a foreign key depends on; run it again")}
	counterTaken = Outcome{Err: fault.New(fault.TransactionConflict,
		"another node has reserved the same AUTO_INCREMENT values; run it again")}
	malformed = Outcome{Err: fault.New(fault.Internal,
		"a command has a malformed condition of a foreign key, a counter or a read")}
)

// checkKeys refuses a command that would violate a foreign key, that reserves
// AUTO_INCREMENT values which are taken, or whose read marks conflict (see read_marks.go).
//
// REQUIRES: checkWrites has accepted the command, so the tables of its writes exist.
func (s *shard) checkKeys(b *store.Batch, v *store.View, c *command.Command) (
	out Outcome, err error,
) {
	var after *keyOverlay
	for i := range c.Writes {
		switch w := &c.Writes[i]; w.Op {
		case command.Refer:
			if after == nil {
				after = newKeyOverlay(b, v, c.Writes)
			}
			out, err = s.checkReference(after, w)
		case command.Count:
			out, err = s.checkRaise(b, v, w)
		case command.MarkRead:
			out = s.checkRemoval(w)
		case command.Unread:
			out, err = s.checkUnread(b, v, w)
		}
		if err != nil || out.Err != nil {
			out.Refused = i
			return out, err
		}
	}
	return Outcome{}, nil
}

func (s *shard) checkReference(after *keyOverlay, w *command.Write) (Outcome, error) {
	ref, ok := command.ParseReference(w.Payload)
	if !ok {
		return malformed, nil
	}
	child, former := s.tables[ref.Child], s.tables[ref.Former]
	switch {
	case child == nil: // the child table is being created, and has no rows
		return Outcome{}, nil
	case child.fence.Dropped, ref.ChildSchema < child.fence.Min,
		former != nil && !former.fence.Dropped:
		return staleSchema, nil
	}
	found, err := after.has(s.tables[w.Table], ref.ParentIndex, storeKey(ref.ParentIndex, w))
	if err != nil || found {
		return Outcome{}, err
	}
	if found, err = after.hasPrefix(child, ref.ChildIndex, storeKey(ref.ChildIndex, w)); found {
		return orphaned, err
	}
	return Outcome{}, err
}

// storeKey returns the store key for the foreign key value in w: a row's key if index is 0, and
// otherwise the key, or key prefix, of that index's entries.
func storeKey(index ident.IndexID, w *command.Write) []byte {
	if index == 0 {
		return row.Key(w.User, w.PK)
	}
	return row.Entry{Index: index, Unique: true, Columns: w.PK}.Key(w.User, nil)
}

// parentLockKey returns the key that a foreign key condition locks: the referenced parent key.
func parentLockKey(w *command.Write) tableKey {
	ref, _ := command.ParseReference(w.Payload) // checkReference refuses a malformed payload
	return tableKey{w.Table, string(storeKey(ref.ParentIndex, w))}
}

func (s *shard) checkRaise(b *store.Batch, v *store.View, w *command.Write) (Outcome, error) {
	raise, ok := command.ParseRaise(w.Payload)
	if !ok {
		return malformed, nil
	}
	if raise.First == 0 {
		return Outcome{}, nil
	}
	now, err := s.tables[w.Table].table.Counter(v, b, w.User)
	if err == nil && now >= raise.First {
		return counterTaken, nil
	}
	return Outcome{}, err
}

// raiseCounters stages the AUTO_INCREMENT counter updates of an admitted command.
func (s *shard) raiseCounters(b *store.Batch, v *store.View, writes []command.Write) error {
	for i := range writes {
		if w := &writes[i]; w.Op == command.Count {
			raise, _ := command.ParseRaise(w.Payload) // checkRaise has validated the payload
			if err := s.tables[w.Table].table.RaiseCounter(v, b, w.User, raise.To); err != nil {
				return err
			}
		}
	}
	return nil
}

// keyOverlay looks up rows and index entries as they will be once a pending command is applied.
type keyOverlay struct {
	batch *store.Batch
	view  *store.View
	own   map[tableKey]bool // whether each key that the command changes exists afterwards
	// unstored caches, for each table, the sorted keys that the batch or the command writes.
	unstored map[ident.TableID][][]byte
}

func newKeyOverlay(b *store.Batch, v *store.View, writes []command.Write) *keyOverlay {
	o := &keyOverlay{batch: b, view: v, own: make(map[tableKey]bool)}
	for i := range writes {
		w := &writes[i]
		if command.ChangesRow(w.Op) {
			o.own[rowKey(w.Table, w.User, w.PK)] = w.Op != row.Delete
		}
		for _, e := range w.Remove {
			o.own[tableKey{w.Table, string(e.Key(w.User, w.PK))}] = false
		}
	}
	// Record added index entries after all removals: an entry may move from one row to another.
	for i := range writes {
		w := &writes[i]
		for _, e := range w.Add {
			o.own[tableKey{w.Table, string(e.Key(w.User, w.PK))}] = true
		}
	}
	return o
}

// has reports whether a row's key (index 0) or an index entry's key will exist after the command.
func (o *keyOverlay) has(t *tableState, index ident.IndexID, key []byte) (bool, error) {
	if exists, changed := o.own[tableKey{t.fence.Table, string(key)}]; changed {
		return exists, nil
	}
	val, found, err := o.batch.Get(o.view, t.table.Part, key)
	if err != nil || !found || index != 0 {
		return found, err
	}
	rec, err := row.ParseRecord(val)
	return !rec.Deleted, err
}

// hasPrefix reports whether a row or index entry with the key prefix will exist after the command.
func (o *keyOverlay) hasPrefix(t *tableState, index ident.IndexID, prefix []byte) (
	found bool, err error,
) {
	keys := o.unstoredKeys(t)
	at, _ := slices.BinarySearchFunc(keys, prefix, bytes.Compare)
	for ; at < len(keys) && bytes.HasPrefix(keys[at], prefix); at++ {
		if found, err := o.has(t, index, keys[at]); found || err != nil {
			return found, err
		}
	}
	it := o.view.Scan(t.table.Part, store.Range{Lo: prefix, Hi: row.PrefixEnd(prefix)})
	defer func() { err = errors.Join(err, it.Close()) }()
	for it.Next() {
		if found, err := o.has(t, index, it.Key()); found || err != nil {
			return found, err
		}
	}
	return false, it.Err()
}

func (o *keyOverlay) unstoredKeys(t *tableState) [][]byte {
	keys, ok := o.unstored[t.fence.Table]
	if ok {
		return keys
	}
	keys = o.batch.KeysPut(t.table.Part)
	for h, exists := range o.own {
		if exists && h.table == t.fence.Table {
			keys = append(keys, []byte(h.key))
		}
	}
	slices.SortFunc(keys, bytes.Compare)
	if o.unstored == nil {
		o.unstored = make(map[ident.TableID][][]byte)
	}
	o.unstored[t.fence.Table] = keys
	return keys
}
