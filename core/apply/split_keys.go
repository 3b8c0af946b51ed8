package apply

import (
	"bytes"
	"cmp"
	"maps"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// inherited lists the prefixes of the keys in a parent's own partition that its child needs.
// Nothing says which owners a request has written for, so the child gets all records.
const inherited = keyRequest + keyExpiry + keyClients + keyGap + keyBooks + keyName + keyJournal +
	keyRemoval

// Inherits reports whether a new shard needs a key of its parent's own partition. moves reports
// whether the new shard gets an owner.
func Inherits(key []byte, moves func(ident.UserID) bool) bool {
	if bytes.HasPrefix(key, []byte(keyName)) {
		owner, _ := ownerIn(key)
		return owner == "" || moves(owner)
	}
	return len(key) > 0 && strings.IndexByte(inherited, key[0]) >= 0
}

// Fences returns the fences of the shard whose own partition is p.
func Fences(v *store.View, p store.Partition) (list []command.Fence, err error) {
	err = each(v, p, keyFence, func(_, val []byte) error {
		f, err := parseFence(val)
		list = append(list, f)
		return err
	})
	return list, err
}

// empty removes what an earlier attempt has copied to a shard, and returns its tables' partitions.
func (m *Machine) empty(b *store.Batch, s *shard) (emptied []keyspace.Name) {
	for _, t := range s.tables {
		if part, ok := m.db.Partition(t.fence.Partition); ok {
			b.DeleteRange(part, nil, nil)
			emptied = append(emptied, part.Name)
		}
	}
	for _, prefix := range []byte(inherited + keyFence) {
		b.DeleteRange(s.part, []byte{prefix}, []byte{prefix + 1})
	}
	clear(s.tables)
	clear(s.deps)
	s.journal, s.bookkept = journal{}, false
	return emptied
}

// editKeys stages the keys of a SplitCopy or SplitPrune, and keeps the table's counts of rows.
func (m *Machine) editKeys(b *store.Batch, v *store.View, s *shard, step *command.Split) error {
	if step.Table == 0 {
		return s.editOwnKeys(b, step)
	}
	t := s.tables[step.Table]
	part, err := m.db.CreatePartition(t.fence.Partition) // that of a dropped table may be missing
	if err != nil {
		return err
	}
	e := keyEditor{batch: b, view: v, table: table.Table{Part: part.Unguarded()}}
	for _, r := range step.Ranges {
		b.DeleteRange(part, r.Key, r.Value)
	}
	b.Grow(len(step.Gone) + len(step.Pairs))
	for _, key := range step.Gone {
		err = cmp.Or(err, e.count(key, nil))
		b.Delete(part, key)
	}
	for _, p := range step.Pairs {
		err = cmp.Or(err, e.count(p.Key, p.Value))
		b.Put(part, p.Key, p.Value)
	}
	if t.fence.Dropped { // its counts are not kept
		return err
	}
	t.delta, s.touched[t] = t.delta+e.rows, struct{}{}
	return cmp.Or(err, e.table.AddCold(v, b, e.cold))
}

func (s *shard) editOwnKeys(b *store.Batch, step *command.Split) error {
	for _, r := range step.Ranges {
		b.DeleteRange(s.part, r.Key, r.Value)
	}
	for _, key := range step.Gone {
		b.Delete(s.part, key)
	}
	for _, p := range step.Pairs {
		if string(p.Key) != keyBooks {
			s.senders.addStored(string(p.Key), p.Value)
			b.Put(s.part, p.Key, p.Value)
			continue
		}
		books, err := parseBooks(p.Value)
		if err != nil {
			return err
		}
		delete(books.deps, s.id)
		maps.Copy(s.deps, books.deps)
		s.bookkept = false
	}
	return nil
}

// keyEditor adds up how edits change the numbers of a table's live and cold rows.
type keyEditor struct {
	batch      *store.Batch
	view       *store.View
	table      table.Table
	rows, cold int
}

// count is called before a key gets a value, which is nil for a delete.
func (e *keyEditor) count(key, value []byte) error {
	if lo, _ := row.RowSpace(); !bytes.HasPrefix(key, lo) {
		return nil
	}
	old, _, err := e.batch.Get(e.view, e.table.Part, key)
	return cmp.Or(err, e.add(old, -1), e.add(value, 1))
}

func (e *keyEditor) add(record []byte, sign int) error {
	if len(record) == 0 {
		return nil
	}
	rec, err := row.ParseRecord(record)
	if err == nil && !rec.Deleted {
		if e.rows += sign; rec.Cold {
			e.cold += sign
		}
	}
	return err
}
