package apply

import (
	"bytes"
	"errors"

	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// pack applies the edits that compact packed full-text indexes, and counts them in
// Outcome.Edited. It skips an edit whose inputs have changed since it was computed.
func (s *shard) pack(b *store.Batch, v *store.View, c *command.Command) (Outcome, error) {
	out := Outcome{Seq: s.nextSeq(c)}
	s.last, s.dirty = out.Seq, true
	for i := range c.Packs {
		e := &c.Packs[i]
		t := s.tables[e.Table]
		if t == nil || t.fence.Dropped || t.fence.Min < e.Schema || !s.split.has(s.id, e.Owner) {
			continue
		}
		part := t.table.Part
		consumed, valid, err := validateEdit(b, v, part, e)
		if err != nil {
			return Outcome{}, err
		}
		if !valid {
			continue
		}
		out.Edited++
		for _, key := range consumed {
			b.Delete(part, key)
		}
		for _, p := range e.Delete {
			if len(p.Value) > 0 {
				b.DeleteRange(part, p.Key, p.Value)
			} else {
				b.Delete(part, p.Key)
			}
		}
		for _, p := range e.Put {
			b.Put(part, p.Key, p.Value)
		}
	}
	return out, nil
}

// validateEdit reports whether the keys that an edit expects are unchanged. consumed lists the
// unpacked entries that it has merged and that were not rewritten since, which can be deleted.
func validateEdit(b *store.Batch, v *store.View, part store.Partition, e *textblock.Edit) (
	consumed [][]byte, valid bool, err error,
) {
	for _, p := range e.Expect {
		value, found, err := b.Get(v, part, p.Key)
		if err != nil || !bytes.Equal(textblock.Digest(value, found), p.Value) {
			return nil, false, err
		}
	}
	stored := v.Cursor(part, nil)
	defer func() { err = errors.Join(err, stored.Close()) }()
	for _, p := range e.Consume {
		value, found, staged := b.Lookup(part, p.Key)
		if !staged {
			value, found, err = stored.Get(p.Key)
		}
		if err != nil || !found {
			return nil, false, err
		}
		if bytes.Equal(textblock.Digest(value, found), p.Value) {
			consumed = append(consumed, p.Key)
		}
	}
	return consumed, true, nil
}

// putEntry stages an index entry of a write.
//
// While the shard still accepts writes of an older schema, the index may have
// just become packed. Those writes would not update the row's unpacked entry, so
// it is stored as textblock.Pending, which makes searches read the row itself.
func (t *tableState) putEntry(b *store.Batch, w *command.Write, e row.Entry) {
	if textblock.IsRecent(e.Index) && w.Schema > t.fence.Min {
		e.Columns = []byte(textblock.Pending)
	}
	t.table.PutEntry(b, w.User, w.PK, e)
}
