package fulltext

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"math"

	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
	"github.com/kalamdb/kalamdb-go/internal/text/textindex"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// An index of release 0.4 has loose entries: a key for each word of each row. They stop changing
// once its definition says that it is packed. An owner's entries are then copied to segments, one
// range of short hashes at a time, and the last edit deletes them. No row is read for that.

const shortHashes = math.MaxUint16 + 1

var loosePending = table.Span{Lo: []byte(textindex.Pending),
	Hi: row.PrefixEnd([]byte(textindex.Pending))}

// convert computes the next step of a conversion.
func (e *editor) convert(ctx context.Context, x *textblock.Index, entries *table.Entries) error {
	loose, err := e.looseKeys(entries)
	if err != nil {
		return err
	}
	if _, _, err := e.expect(loose[0].Key); err != nil { // the index may be dropped meanwhile
		return err
	}
	for entries.Seek(loosePending); len(e.edit.Put) < editKeys && entries.Next(); {
		e.edit.Delete = append(e.edit.Delete, textblock.Pair{Key: e.key(entries.Key())})
		e.edit.Put = append(e.edit.Put,
			textblock.Pair{Key: e.recentKey(entries.PK()), Value: []byte(textblock.Pending)})
	}
	if len(e.edit.Put) > 0 {
		return entries.Err()
	}
	if x.Converted, err = e.addLoose(ctx, entries, e.builder, x.Converted); err != nil {
		return err
	}
	if x.Converted == shortHashes {
		if len(loose) == editKeys { // a range for each small owner would slow down all reads
			loose = []textblock.Pair{{Key: loose[0].Key, Value: row.PrefixEnd(e.key(nil))}}
		}
		x.Converted, e.edit.Delete = 0, loose
	}
	x.Merge(&e.edit, e.key(nil), e.builder, false)
	return nil
}

// looseKeys returns the first loose keys, at most editKeys.
func (e *editor) looseKeys(entries *table.Entries) (keys []textblock.Pair, err error) {
	err = entries.Walk([]byte(textblock.DirectoryKey+"\x00"), nil, func(key, _ []byte) bool {
		keys = append(keys, textblock.Pair{Key: e.key(key)})
		return len(keys) < editKeys
	})
	return keys, err
}

// addLoose adds the rows with the next short hashes to b, except those with recent entries. It
// returns the short hash at which to continue.
func (o *OwnerIndex) addLoose(
	ctx context.Context, entries *table.Entries, b *textblock.Builder, from int,
) (to int, err error) {
	rows, to, err := o.addLooseRows(entries, b, from)
	if err != nil {
		return 0, err
	}
	const stepsPerSeek = 16
	var word []byte
	entries.Seek(table.Span{Lo: []byte{1}})
	for skipped := 0; entries.Next(); {
		columns, digest := row.CutDigest(entries.Columns(), entries.PK())
		p, err := textindex.ParsePosting(columns)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return 0, err
		}
		if at := int(p.ShortHash); at < from || at >= to {
			if skipped++; skipped%stepsPerSeek != 0 {
				continue
			}
			lo := append(bytes.Clone(p.Key), 1) // the next word
			if at < from {
				lo = textindex.AppendPostingPrefix(nil, string(p.Key), uint16(from))
			}
			entries.Seek(table.Span{Lo: lo})
			continue
		}
		n, found := rows.byKey[string(entries.PK())]
		if digest != nil {
			n, found = rows.byDigest[string(digest)]
		}
		if found && p.Count > 0 {
			word = textblock.AppendWord(word[:0], string(p.Key))
			b.AddWord(n, word, p.Count)
		}
	}
	return to, entries.Err()
}

// looseRows has the numbers of rows in a builder.
type looseRows struct{ byKey, byDigest map[string]int32 }

func (o *OwnerIndex) addLooseRows(entries *table.Entries, b *textblock.Builder, from int) (
	rows looseRows, to int, _ error,
) {
	rows = looseRows{make(map[string]int32), make(map[string]int32)}
	documents := []byte(textindex.Documents)
	entries.Seek(table.Span{Lo: binary.BigEndian.AppendUint16(documents, uint16(from)),
		Hi: row.PrefixEnd(documents)})
	for weight := 0; entries.Next(); {
		doc, err := textindex.ParseDocument(entries.Columns())
		if err != nil {
			return rows, 0, err
		}
		at, pk := int(textindex.ShortHash(doc.Hash)), entries.PK()
		if weight >= textblock.MaxWeight/4 && at >= to {
			return rows, to, nil
		}
		to, weight = at+1, weight+doc.Length+len(pk)
		_, overridden, err := o.View.Get(o.Part, o.recentKey(pk))
		if err != nil {
			return rows, 0, err
		}
		if _, twice := rows.byKey[string(pk)]; twice {
			return rows, 0, textblock.ErrDamaged
		}
		if !overridden {
			n := b.AddRow(pk, doc.Length)
			rows.byKey[string(pk)], rows.byDigest[string(row.KeyDigest(pk))] = n, n
		}
	}
	return rows, shortHashes, entries.Err()
}
