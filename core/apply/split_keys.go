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

// inherited lists the key prefixes in a shard's own partition that a split copies to the new
// shard. Request records don't name the owners that they wrote for, so all of them are copied.
const inherited = keyRequest + keyExpiry + keyClients + keyGap + keySummary + keyEntry +
	keyJournal + keyRemoval

// Inherits reports whether a split must copy a key of the parent shard's own
// partition to the new shard. moves reports whether an owner moves to the new shard.
func Inherits(key []byte, moves func(ident.UserID) bool) bool {
	if bytes.HasPrefix(key, []byte(keyEntry)) {
		owner, _ := ownerIn(key)
		return owner == "" || moves(owner)
	}
	return len(key) > 0 && strings.IndexByte(inherited, key[0]) >= 0
}

// Fences returns the stored state of each table that a shard has had. p is its own partition.
func Fences(v *store.View, p store.Partition) (list []command.Fence, err error) {
	err = scanPrefix(v, p, keyFence, func(_, val []byte) error {
		f, err := parseFence(val)
		list = append(list, f)
		return err
	})
	return list, err
}

// clearShard deletes an earlier split attempt's data in a new shard, and returns its partitions.
func (m *Machine) clearShard(b *store.Batch, s *shard) (emptied []keyspace.Name) {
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
	s.journal, s.summaryStored = journal{}, false
	return emptied
}

// editKeys stages the puts and deletes of a SplitCopy or SplitPrune, and updates the row counts.
func (m *Machine) editKeys(b *store.Batch, v *store.View, s *shard, step *command.Split) error {
	if step.Table == 0 {
		return s.editOwnKeys(b, step)
	}
	t := s.tables[step.Table]
	part, err := m.db.CreatePartition(t.fence.Partition) // a dropped table may have none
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
	if t.fence.Dropped { // the rows of a dropped table are not counted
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
		if string(p.Key) != keySummary {
			s.senders.addStored(string(p.Key), p.Value)
			b.Put(s.part, p.Key, p.Value)
			continue
		}
		summary, err := parseSummary(p.Value)
		if err != nil {
			return err
		}
		delete(summary.deps, s.id)
		maps.Copy(s.deps, summary.deps)
		s.summaryStored = false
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

// count updates the row counts for a put of value, or a delete if nil. Call it before the write.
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
