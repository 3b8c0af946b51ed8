package fulltext

import (
	"bytes"
	"cmp"
	"context"

	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// editKeys bounds the recent entries that one edit reads, and so how long it occupies its shard.
const editKeys = 4096

// editor computes the next edit of an owner's index.
type editor struct {
	OwnerIndex
	edit    textblock.Edit
	builder *textblock.Builder // empty
	purge   bool               // remove all outdated rows
}

// expect makes the edit depend on a key, and returns the key's value.
func (e *editor) expect(key []byte) (value []byte, found bool, err error) {
	value, found, err = e.View.Get(e.Part, key)
	e.edit.Expect = append(e.edit.Expect,
		textblock.Pair{Key: key, Value: textblock.Digest(value, found)})
	return value, found, err
}

// compute fills in the edit, which stays without changes if there is nothing to do. It packs the
// recent entries from a primary key on. next is where to continue, or nil if the owner is done.
func (e *editor) compute(ctx context.Context, from []byte) (next []byte, err error) {
	if erasing, err := e.rows().Erasing(e.View, e.Owner); erasing || err != nil {
		return nil, err
	}
	if _, _, err := e.expect(table.ErasedKey(e.Owner)); err != nil { // an erasure first changes this
		return nil, err
	}
	if _, _, err := e.expect(e.key([]byte(textblock.DirectoryKey))); err != nil {
		return nil, err
	}
	err = e.withSegments(func(x *textblock.Index, entries *table.Entries) (err error) {
		if x.Loose {
			next = []byte{}
			return e.convert(ctx, x, entries)
		}
		next, err = e.pack(x, from)
		return err
	})
	return next, err
}

func (e *editor) pack(x *textblock.Index, from []byte) (next []byte, err error) {
	var keys [][]byte
	err = e.eachRecent(from, func(pk, entry []byte) (bool, error) {
		if len(keys) == editKeys || e.builder.Weight() >= textblock.MaxWeight/2 {
			next = bytes.Clone(pk)
			return false, nil
		}
		key := e.recentKey(pk)
		keys = append(keys, key[len(key)-len(pk):])
		consumed, err := e.add(pk, entry)
		if consumed {
			e.edit.Consume = append(e.edit.Consume,
				textblock.Pair{Key: key, Value: textblock.Digest(entry, true)})
		}
		return true, err
	})
	if err != nil {
		return nil, err
	}
	marked := x.HasOutdated()
	if x.Remove(keys); len(e.edit.Consume) == 0 && !x.HasOutdated() {
		return next, nil
	}
	if x.Merge(&e.edit, e.key(nil), e.builder, e.purge && next == nil) && next == nil {
		next = []byte{0xFF} // after all primary keys
	}
	if x.HasOutdated() {
		e.edit.Put = append(e.edit.Put,
			textblock.Pair{Key: e.recentKey(nil), Value: []byte(textblock.Outdated)})
	} else if marked {
		e.edit.Delete = append(e.edit.Delete, textblock.Pair{Key: e.recentKey(nil)})
	}
	return next, nil
}

// add adds the words of a recent entry to the new segment, and reports whether the entry can go.
func (e *editor) add(pk, entry []byte) (consumed bool, err error) {
	switch string(entry) {
	case textblock.Deleted:
		return true, nil
	case textblock.Pending:
		rec, found, err := e.rows().Peek(e.View, e.Owner, pk)
		if found && !rec.Deleted {
			return false, err
		}
		_, _, failed := e.expect(row.Key(e.Owner, pk))
		return true, cmp.Or(err, failed)
	}
	return true, e.builder.AddRecent(pk, entry)
}
