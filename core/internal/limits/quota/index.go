package quota

import (
	"errors"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// IndexBytes returns the size of an owner's entries in an index. It calls proceed for each entry,
// and stops at its first error.
func IndexBytes(
	v *store.View, part store.Partition, owner ident.UserID, x ident.IndexID, proceed func() error,
) (size int64, err error) {
	lo := row.IndexPrefix(owner, x, 0)
	it := v.Scan(part, store.Range{Lo: lo, Hi: row.PrefixEnd(lo)})
	for err == nil && it.Next() {
		size += int64(len(it.Key()) + len(it.Value()))
		err = proceed()
	}
	return size, errors.Join(err, it.Close())
}

// IndexGrowth returns how much a write changes the result of [IndexBytes], over all indexes.
//
// A write may remove entries that don't exist and add some that do, as for text that is not indexed
// yet. They are looked up, since crediting them would let an owner gain room.
func IndexGrowth(v *store.View, part store.Partition, w *command.Write) (growth int64, err error) {
	removed := make(map[string]bool, len(w.Remove))
	for _, e := range w.Remove {
		key := e.Key(w.User, w.PK)
		value, found, err := v.Get(part, key)
		if err != nil {
			return 0, err
		}
		if found && !removed[string(key)] {
			removed[string(key)] = true
			growth -= int64(len(key) + len(value))
		}
	}
	for _, e := range w.Add {
		key := e.Key(w.User, w.PK)
		growth += int64(len(key) + len(e.Value(w.PK)))
		// A unique entry that exists belongs to another row, which is credited for it.
		if (w.Op != row.Insert || textblock.IsRecent(e.Index)) && !e.Unique && !removed[string(key)] {
			value, exists, err := v.Get(part, key)
			if err != nil {
				return 0, err
			}
			if exists {
				growth -= int64(len(key) + len(value))
			}
		}
	}
	return growth, nil
}
