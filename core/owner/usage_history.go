package owner

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	names "github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// rowsOf returns the keys of an owner's rows, or of all rows for "".
func rowsOf(owner ident.UserID) (keys store.Range) {
	if keys.Lo, keys.Hi = row.RowSpace(); owner != "" {
		keys.Lo = row.UserPrefix(owner, 0)
		keys.Hi = row.PrefixEnd(keys.Lo)
	}
	return keys
}

// versionBytes returns the size of the old versions of one owner, or of each for "". A version
// counts as much as it did as a hot row, so overwriting a row charges exactly the new one.
func versionBytes(ctx context.Context, v *store.View, part store.Partition, owner ident.UserID,
	after clock.Seq,
) (map[ident.UserID]int64, error) {
	var keys store.Range
	if keys.Lo, keys.Hi = row.VersionSpace(); owner != "" {
		keys.Lo = row.VersionPrefix(owner)
		keys.Hi = row.PrefixEnd(keys.Lo)
	}
	const seqBytes = 8 // at the end of a version's key
	return recordBytes(ctx, v, part, keys, seqBytes, after)
}

// labelUsage emits the size of the label notes of one owner, or of each for "". They are no rows.
func (o *Owners) labelUsage(ctx context.Context, v *store.View, s ident.ShardID, owner ident.UserID,
	emit func(Usage) error,
) error {
	notes := catalog.KeptLabels.Table()
	part, ok := v.Partition(notes.Partition(s))
	if !ok {
		return nil
	}
	sizes, err := recordBytes(ctx, v, part, rowsOf(owner), 0, 0)
	if err != nil {
		return err
	}
	for _, of := range slices.Sorted(maps.Keys(sizes)) {
		u := Usage{Owner: of, Namespace: names.Namespace, Table: notes.Name, Hot: sizes[of],
			OldHot: sizes[of]}
		if err := emit(u); err != nil {
			return err
		}
	}
	return nil
}

// recordBytes sums up by owner the records in a range that are later than after, except tombstones.
// It leaves out uncharged bytes of each key.
func recordBytes(
	ctx context.Context, v *store.View, part store.Partition, keys store.Range, uncharged int,
	after clock.Seq,
) (sizes map[ident.UserID]int64, err error) {
	sizes = make(map[ident.UserID]int64)
	it := v.Scan(part, keys)
	var rec row.Record
	for err == nil && it.Next() {
		err = cmp.Or(rec.Parse(it.Value()), ctx.Err())
		if err == nil && !rec.Deleted && rec.Seq > after {
			owner, _ := row.OwnerOf(it.Key())
			sizes[owner] += int64(len(it.Key()) - uncharged + len(it.Value()))
		}
	}
	return sizes, cmp.Or(err, it.Close())
}
