package apply

import (
	"bytes"
	"cmp"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/internal/records/readset"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// A read condition (command.Unchanged) is checked against the table's history,
// so it costs little unless the owner's rows have changed since the read:
//
//  1. The change index yields the primary keys that were written after the read. The keys
//     of unresolved intents count too, because those may have been validated already.
//  2. A span of the primary key has changed if it contains one of these keys.
//  3. A span of a secondary index has changed if one of its entries belongs to
//     such a row, or if its number of entries differs, which reveals a removal.
//
// Replicas end their batches at different commands, so every scan includes the open batch, and no
// verdict depends on the order in which keys are found.

// maxValidatedKeys limits the keys that are examined to validate one command's reads. Beyond it
// the command is refused. Conditions marked as Large raise the limit by up to readset.MaxEntries.
const maxValidatedKeys = 100_000

var errTooManyKeys = errors.New("apply: too many keys to validate")

var readChanged = Outcome{Err: fault.New(fault.TransactionConflict,
	"a concurrent write changed rows that a statement, policy or procedure had read; nothing was "+
		"written, so run it again")}

// readValidator checks a command's read conditions against one state of a shard.
type readValidator struct {
	batch   *store.Batch
	view    *store.View
	shard   store.Partition
	journal journal
	intents []*command.Command // the prepared writes of other transactions

	staged   map[keyspace.Name][][]byte // per partition, the sorted keys that batch writes
	examined int
	extra    int // keys that large reads may examine beyond maxValidatedKeys
}

// checkReads refuses a command whose reads are out of date.
//
// REQUIRES: checkWrites has accepted the command, so the tables of its writes exist.
func (s *shard) checkReads(b *store.Batch, v *store.View, c *command.Command) (Outcome, error) {
	first := c.FirstUnchanged()
	if first == len(c.Writes) {
		return Outcome{}, nil
	}
	r := readValidator{batch: b, view: v, shard: s.part, journal: s.journal}
	for _, it := range s.intents {
		r.intents = append(r.intents, it.c)
	}
	for i := first; i < len(c.Writes); i++ {
		w := &c.Writes[i]
		if out, err := r.check(s.tables[w.Table].table, w); err != nil || out.Err != nil {
			out.Refused = i
			return out, err
		}
	}
	return Outcome{}, nil
}

// ValidateReads checks the command.Unchanged writes of c against a view, as Apply would. It ignores
// the intent of the transaction own. It is safe for concurrent use.
func (m *Machine) ValidateReads(v *store.View, c *command.Command, own command.Tx) (
	Outcome, error,
) {
	ownKey := intentKey(own)
	out, err := m.validateReads(v, c, func(key []byte) bool { return !bytes.Equal(key, ownKey) })
	if err != nil || !out.Locked {
		return out, err
	}
	older, err := m.validateReads(v, c, func(key []byte) bool { return string(key) < string(ownKey) })
	if err != nil || older.Err != nil {
		return older, err
	}
	out.ByYounger = true
	return out, nil
}

// validateReads checks the read conditions of c against v. It ignores a prepared transaction if
// counts returns false for its store key.
func (m *Machine) validateReads(v *store.View, c *command.Command, counts func([]byte) bool) (
	out Outcome, err error,
) {
	r := readValidator{batch: new(store.Batch), view: v}
	if r.shard, err = m.Partition(c.Shard); err != nil {
		return out, err
	}
	if r.journal, err = readJournal(v, r.shard, m.writers()); err != nil {
		return out, err
	}
	if err := r.loadIntents(counts); err != nil {
		return out, err
	}
	split := shardSplit{initial: m.db.Shards()}
	if split.SplitState, err = v.SplitState(c.Shard); err != nil {
		return out, err
	}
	for i := c.FirstUnchanged(); i < len(c.Writes); i++ {
		w := &c.Writes[i]
		if split.refuses(c.Shard, w) {
			return Outcome{Err: store.ErrMoved, Refused: i}, nil
		}
		fence, fenced, err := Told(v, r.shard, w.Table)
		if err != nil {
			return out, err
		}
		out = staleSchema
		if part, ok := m.db.Partition(fence.Partition); ok && fenced && !fence.Dropped &&
			w.Schema >= fence.Min {
			out, err = r.check(table.Table{Part: part.Unguarded()}, w)
		}
		if err != nil || out.Err != nil {
			out.Refused = i
			return out, err
		}
	}
	return Outcome{}, nil
}

func (r *readValidator) loadIntents(counts func(key []byte) bool) error {
	summary, err := readSummary(r.view, r.shard)
	if err != nil || summary.intents == 0 {
		return err
	}
	return scanPrefix(r.view, r.shard, keyIntent, func(key, val []byte) error {
		if !counts(key) {
			return nil
		}
		c, err := parseIntent(bytes.Clone(val))
		r.intents = append(r.intents, c)
		return err
	})
}

func (r *readValidator) check(t table.Table, w *command.Write) (Outcome, error) {
	out, err := r.evaluate(t, w)
	if errors.Is(err, errTooManyKeys) {
		return readChanged, nil
	}
	return out, err
}

func (r *readValidator) evaluate(t table.Table, w *command.Write) (Outcome, error) {
	read, ok := readset.ParseCondition(w.Payload)
	if !ok {
		return malformed, nil
	}
	changed, complete, err := r.changedKeys(t, w, read.AnyOwner)
	if err != nil || !complete {
		return readChanged, err
	}
	if overlaps, err := r.overlaps(t, w.User, read, changed); overlaps || err != nil {
		return readChanged, err
	}
	if len(r.intents) == 0 {
		return Outcome{}, nil
	}
	clear(changed)
	cover := read.Keys.Cover()
	for _, c := range r.intents {
		for i := range c.Writes {
			other := &c.Writes[i]
			if other.Table != w.Table || !command.ChangesRow(other.Op) ||
				other.User != w.User && !read.AnyOwner {
				continue
			}
			if changed[string(other.PK)] = struct{}{}; addsEntryTo(cover, other) {
				return lockedByIntent, nil
			}
		}
	}
	if overlaps, err := r.overlaps(t, w.User, read, changed); overlaps || err != nil {
		if read.Large && errors.Is(err, errTooManyKeys) {
			// Refuse too many keys like an overlap, so that the order of keys doesn't matter.
			return lockedByIntent, nil
		}
		return lockedByIntent, err
	}
	return Outcome{}, nil
}

// changedKeys returns the primary keys that were written after a read. complete is false if the
// history no longer has them.
func (r *readValidator) changedKeys(t table.Table, w *command.Write, anyOwner bool) (
	keys map[string]struct{}, complete bool, err error,
) {
	// The open batch can be ignored here, because a history trim is always alone in its batch.
	trimmed, err := t.Trimmed(r.view)
	if err != nil || trimmed > w.Expect {
		return nil, false, err
	}
	owners := []ident.UserID{w.User}
	if anyOwner {
		if !r.journal.on || r.journal.begun > w.Expect {
			return nil, false, nil
		}
		if owners, err = r.recentOwners(w); err != nil {
			return nil, false, err
		}
	}
	keys = make(map[string]struct{})
	for _, owner := range owners {
		span := store.Range{Lo: row.ChangeKey(owner, w.Expect+1), Hi: row.ChangeEnd(owner)}
		err := r.scan(t.Part, span, func(_, val []byte) (bool, error) {
			change, err := row.ParseChange(val)
			keys[string(change.PK)] = struct{}{}
			return true, err
		})
		if err != nil {
			return nil, false, err
		}
	}
	return keys, true, nil
}

// recentOwners returns the owners whose rows of a table may have changed after a read.
func (r *readValidator) recentOwners(w *command.Write) (owners []ident.UserID, err error) {
	span := store.Range{Lo: appendSpan(nil, spanOf(w.Expect+1)), Hi: []byte(keyJournal)}
	err = r.scan(r.shard, span, func(key, _ []byte) (bool, error) {
		e, err := parseEntry(key)
		if e.Table == w.Table && e.event == 0 {
			owners = append(owners, e.Owner)
		}
		return true, err
	})
	slices.Sort(owners)
	return slices.Compact(owners), err
}

// overlaps reports whether writes of the given primary keys have changed what was read.
func (r *readValidator) overlaps(
	t table.Table, owner ident.UserID, read readset.Condition, changed map[string]struct{},
) (bool, error) {
	if len(changed) == 0 || len(read.Keys) == 0 {
		return len(changed) > 0, nil
	}
	keys := make([][]byte, 0, len(changed))
	for key := range changed {
		keys = append(keys, []byte(key))
	}
	slices.SortFunc(keys, bytes.Compare)
	if read.Large {
		r.extra = min(r.extra+read.Keys.Entries(), readset.MaxEntries)
	}
	for _, span := range read.Keys {
		if span.Index == 0 {
			at, _ := slices.BinarySearchFunc(keys, span.Lo, bytes.Compare)
			if at < len(keys) && span.Contains(keys[at]) {
				return true, nil
			}
			continue
		}
		prefix := row.IndexPrefix(owner, span.Index, 0)
		bounds := store.Range{Lo: slices.Concat(prefix, span.Lo), Hi: slices.Concat(prefix, span.Hi)}
		if len(span.Hi) == 0 {
			bounds.Hi = row.PrefixEnd(prefix)
		}
		count, touched := 0, false
		err := r.scan(t.Part, bounds, func(key, val []byte) (bool, error) {
			_, pk, err := row.SplitEntry(key[len(prefix):], val)
			_, touched = changed[string(pk)]
			count++
			return !touched && count <= span.Entries, err
		})
		if err != nil || touched || count != span.Entries {
			return true, err
		}
	}
	return false, nil
}

// addsEntryTo reports whether a write adds an entry to a span of a secondary index.
func addsEntryTo(read readset.Cover, w *command.Write) bool {
	for _, e := range w.Add {
		key := e.Key(w.User, w.PK)[len(row.IndexPrefix(w.User, e.Index, 0)):]
		if read.Contains(e.Index, key) {
			return true
		}
	}
	return false
}

func (r *readValidator) stagedKeys(p store.Partition) [][]byte {
	keys, known := r.staged[p.Name]
	if !known {
		keys = r.batch.KeysPut(p)
		slices.SortFunc(keys, bytes.Compare)
		if keys = slices.CompactFunc(keys, bytes.Equal); r.staged == nil {
			r.staged = make(map[keyspace.Name][][]byte)
		}
		r.staged[p.Name] = keys
	}
	return keys
}

// scan calls f with each key and value in a range, including the changes in the
// open batch, in no particular order. It stops when f returns false.
func (r *readValidator) scan(
	p store.Partition, span store.Range, f func(key, val []byte) (bool, error),
) (err error) {
	visit := func(key, val []byte) (bool, error) {
		if r.examined++; r.examined > maxValidatedKeys+r.extra {
			return false, errTooManyKeys
		}
		return f(key, val)
	}
	staged := r.stagedKeys(p)
	at, _ := slices.BinarySearchFunc(staged, span.Lo, bytes.Compare)
	for ; at < len(staged) && bytes.Compare(staged[at], span.Hi) < 0; at++ {
		if val, found, _ := r.batch.Lookup(p, staged[at]); found {
			if more, err := visit(staged[at], val); !more || err != nil {
				return err
			}
		}
	}
	it := r.view.Scan(p, span)
	defer func() { err = cmp.Or(it.Close(), err) }()
	for it.Next() {
		if _, _, known := r.batch.Lookup(p, it.Key()); !known {
			if more, err := visit(it.Key(), it.Value()); !more || err != nil {
				return err
			}
		}
	}
	return it.Err()
}
