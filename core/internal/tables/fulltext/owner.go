package fulltext

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Spaces returns the numbers under which the entries of indexes are stored, in ascending order.
func Spaces(indexes ...ddl.Index) (ids []ident.IndexID) {
	for i := range indexes {
		if ids = append(ids, indexes[i].ID); indexes[i].Packed {
			ids = append(ids, textblock.RecentIndex(indexes[i].ID))
		}
	}
	slices.Sort(ids)
	return ids
}

// NextOwner returns the first owner with an entry under a number, from a key on; nil is the start.
// next is the key after the owner's entries, or nil if there is no such owner.
func NextOwner(v *store.View, part store.Partition, space ident.IndexID, from []byte) (
	owner ident.UserID, next []byte, err error,
) {
	lo, hi := row.IndexSpace(space)
	if from != nil {
		lo = from
	}
	it := v.Scan(part, store.Range{Lo: lo, Hi: hi})
	if !it.Next() {
		return "", nil, it.Close()
	}
	owner, err = row.EntryUser(it.Key())
	return owner, row.PrefixEnd(row.IndexPrefix(owner, space, 0)), errors.Join(err, it.Close())
}

// OwnerIndex is one owner's part of a packed index in a view.
type OwnerIndex struct {
	View  *store.View
	Part  store.Partition
	Index ident.IndexID
	Owner ident.UserID
}

func (o *OwnerIndex) rows() table.Table { return table.Table{Part: o.Part} }

func (o *OwnerIndex) key(rest []byte) []byte {
	return append(row.IndexPrefix(o.Owner, o.Index, len(rest)), rest...)
}

func (o *OwnerIndex) recentKey(pk []byte) []byte {
	return append(row.IndexPrefix(o.Owner, textblock.RecentIndex(o.Index), len(pk)), pk...)
}

// withSegments calls f with the owner's segments, and the iterator that reads them.
func (o *OwnerIndex) withSegments(f func(*textblock.Index, *table.Entries) error) error {
	entries := o.rows().ScanIndex(o.View, o.Owner, o.Index, table.Span{Hi: []byte{}})
	x, err := textblock.Open(entries.Walk)
	if err == nil {
		err = f(x, entries)
	}
	return cmp.Or(x.Err(), err, entries.Close())
}

// eachRecent calls visit for the recent entries of rows from a key on, until it returns false.
func (o *OwnerIndex) eachRecent(from []byte, visit func(pk, entry []byte) (bool, error)) error {
	var failed error
	entries := o.rows().ScanIndex(o.View, o.Owner, textblock.RecentIndex(o.Index),
		table.Span{Hi: []byte{}})
	err := entries.Walk(from, nil, func(pk, entry []byte) (more bool) {
		if len(pk) == 0 {
			return true
		}
		more, failed = visit(pk, entry)
		return more && failed == nil
	})
	return cmp.Or(failed, err, entries.Close())
}

// EachRecentRow calls visit for each row with a recent entry, unless that says it is deleted. The
// summary of a pending row is nil.
func (o *OwnerIndex) EachRecentRow(visit func(pk []byte, s *textblock.Summary) error) error {
	var b textblock.Builder
	return o.eachRecent(nil, func(pk, entry []byte) (bool, error) {
		switch string(entry) {
		case textblock.Deleted:
			return true, nil
		case textblock.Pending:
			return true, visit(pk, nil)
		}
		b.Reset()
		if err := b.AddRecent(pk, entry); err != nil {
			return false, err
		}
		return true, visit(pk, &b.Summaries()[0])
	})
}

// EachOlderRow is like EachRecentRow for the other rows that a search finds.
func (o *OwnerIndex) EachOlderRow(
	ctx context.Context, visit func(pk []byte, s *textblock.Summary) error,
) error {
	return o.withSegments(func(x *textblock.Index, entries *table.Entries) (err error) {
		var b textblock.Builder
		for i := 0; !x.Loose && i < len(x.Segments) && err == nil; i++ {
			if b.AddSegment(x.Segments[i]); x.Err() == nil {
				err = o.visitUnlessRecent(&b, false, visit)
			}
		}
		for from := 0; x.Loose && from < shortHashes && err == nil; {
			if from, err = o.addLoose(ctx, entries, &b, from); err == nil {
				err = o.visitUnlessRecent(&b, true, visit)
			}
		}
		return err
	})
}

// visitUnlessRecent visits the rows of b that have no recent entry, and resets b.
func (o *OwnerIndex) visitUnlessRecent(
	b *textblock.Builder, loose bool, visit func([]byte, *textblock.Summary) error,
) error {
	defer b.Reset()
	for _, s := range b.Summaries() {
		summary, key := &s, o.recentKey(s.PK)
		if loose { // addLoose has left out the rows with recent entries
			key = o.key(append(bytes.Clone(loosePending.Lo), s.PK...))
		}
		_, found, err := o.View.Get(o.Part, key)
		if found {
			summary = nil
		}
		if err == nil && (loose || !found) {
			err = visit(s.PK, summary)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
