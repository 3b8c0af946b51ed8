package apply

import (
	"cmp"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/mention"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// forget applies a command.Forget, which erases traces of a user: it deletes the listed
// keys, or replaces the record or the change's origin that is stored under them.
func (s *shard) forget(b *store.Batch, v *store.View, c *command.Command) (Outcome, error) {
	out := Outcome{Seq: s.nextSeq(c)}
	s.last, s.dirty = out.Seq, true
	clear(s.journal.parts) // reset the cache of journal entries, since some may be deleted below
	s.journal.last = rowsOf{}
	for _, k := range c.Forget.Keys {
		part := s.part
		if k.Table != 0 {
			t := s.tables[k.Table]
			if t == nil || t.fence.Dropped {
				continue
			}
			part = t.table.Part
		}
		if k.Record == nil {
			b.Delete(part, k.Key)
			continue
		}
		is, found, err := b.Get(v, part, k.Key)
		if err != nil {
			return out, err
		}
		if !found {
			continue // the record to replace is already gone, for example by a history trim
		}
		if _, _, err := row.SplitChangeKey(k.Key); err == nil {
			if err := replaceOrigin(b, part, k, is); err != nil {
				return out, err
			}
			continue
		}
		old, err := row.ParseRecord(is)
		if err != nil {
			return out, err
		}
		if old.Cold {
			// The row has moved to the cold tier. Keep its pointer, which the segment counts.
			continue
		}
		if next, err := row.ParseRecord(k.Record); err == nil && next.Seq == old.Seq {
			b.Put(part, k.Key, k.Record)
		}
	}
	return out, nil
}

// replaceOrigin replaces the author and label of a stored history entry with the unlabelled origin
// in k.Record, and removes the entry from the index of labels.
func replaceOrigin(b *store.Batch, part store.Partition, k command.Forgotten, stored []byte) error {
	owner, seq, keyErr := row.SplitChangeKey(k.Key)
	change, err := row.ParseChange(stored)
	if err := cmp.Or(keyErr, err); err != nil {
		return err
	}
	old := change.Origin
	change.Origin, _ = row.CutOrigin(k.Record)
	b.Put(part, k.Key, row.AppendChange(nil, change))
	if old != nil && old.Label != "" {
		b.Delete(part, row.LabelKey(owner, old.Label, seq))
	}
	return nil
}

// Naming returns the keys in a shard's own partition that mention a user, for a
// command.Forget to remove: the records of requests that were sent by or for
// the user or whose result mentions them, and the user's journal entries.
func Naming(v *store.View, p store.Partition, user ident.UserID) (keys [][]byte, err error) {
	gone := make(map[string]bool)
	err = scanPrefix(v, p, keyRequest, func(key, val []byte) error {
		id := string(key[len(keyRequest):])
		r, err := parseRequest(val)
		if sentBy(id, user) || err == nil && mention.InResult(r.result, user) {
			keys, gone[id] = append(keys, requestKey(id)), true
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	err = scanPrefix(v, p, keyExpiry, func(key, _ []byte) error {
		id := string(key[min(len(keyExpiry)+8, len(key)):])
		if gone[id] || sentBy(id, user) {
			keys = append(keys, append([]byte(nil), key...))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if err := scanPrefix(v, p, keyClients, collectSentBy(user, len(keyClients), &keys)); err != nil {
		return nil, err
	}
	err = scanPrefix(v, p, keyEntry, func(key, _ []byte) error {
		if owner, ok := ownerIn(key); ok && owner == user {
			keys = append(keys, append([]byte(nil), key...))
		}
		return nil
	})
	return keys, err
}

// RequestsOf returns the keys of a shard's own partition that hold the results of requests sent by
// or for a user. A command.Forget may remove them.
func RequestsOf(v *store.View, p store.Partition, user ident.UserID) (keys [][]byte, err error) {
	if err := scanPrefix(v, p, keyRequest, collectSentBy(user, len(keyRequest), &keys)); err != nil {
		return nil, err
	}
	if err := scanPrefix(v, p, keyClients, collectSentBy(user, len(keyClients), &keys)); err != nil {
		return nil, err
	}
	err = scanPrefix(v, p, keyExpiry, collectSentBy(user, len(keyExpiry)+8, &keys))
	return keys, err
}

// collectSentBy returns a function that appends a key to keys if the request id in it is a user's.
func collectSentBy(user ident.UserID, idOffset int, keys *[][]byte) func(key, _ []byte) error {
	return func(key, _ []byte) error {
		if sentBy(string(key[min(idOffset, len(key)):]), user) {
			*keys = append(*keys, append([]byte(nil), key...))
		}
		return nil
	}
}

// sentBy reports whether a request id names user as its caller, or as the user acted for.
func sentBy(id string, user ident.UserID) bool {
	caller, rest, _ := strings.Cut(id, "\x00")
	as, _, _ := strings.Cut(rest, "\x00")
	return caller == string(user) || as == string(user)
}

// ownerIn returns the owner in a journal key, or false for a damaged key, which reads will report.
func ownerIn(key []byte) (ident.UserID, bool) {
	e, err := parseEntry(key)
	return e.Owner, err == nil
}
