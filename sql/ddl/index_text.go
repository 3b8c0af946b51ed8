package ddl

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
	"github.com/kalamdb/kalamdb-go/internal/text/textindex"
	"github.com/kalamdb/kalamdb-go/internal/text/textsearch"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// HasFullText reports whether the table has a full-text index.
func (t *Table) HasFullText() bool {
	for i := range t.Indexes {
		if t.Indexes[i].Kind == FullTextIndex {
			return true
		}
	}
	return false
}

// Texts returns a row's values in the columns of a full-text index, with "" for NULL.
func (t *Table) Texts(x *Index, vals []value.Value) []string {
	texts := make([]string, len(x.Columns))
	for i, id := range x.Columns {
		texts[i] = vals[t.position(id)].Str()
	}
	return texts
}

// AppendTextEntries appends the entries that a full-text index has for a row with the given texts.
func (x *Index) AppendTextEntries(dst []row.Entry, pk []byte, texts []string) ([]row.Entry, error) {
	return x.AppendMeteredEntries(dst, pk, texts, nil)
}

// shortKey is the size of the longest primary key that is always stored with every word.
const shortKey = 64

// RepeatedKeyBytes returns by how much a primary key makes each word's entry in a full-text index
// larger than a short key would. It is 0 for other indexes.
func (x *Index) RepeatedKeyBytes(pk []byte) int {
	if x.Kind != FullTextIndex || x.KeyDigests || x.Packed {
		return 0
	}
	return max(len(pk)-shortKey, 0)
}

// AppendMeteredEntries is like [Index.AppendTextEntries], but calls meter now and then with a lower
// bound of the number of entries, unless it is nil. If that returns false, the entries are
// incomplete and must be discarded.
func (x *Index) AppendMeteredEntries(
	dst []row.Entry, pk []byte, texts []string, meter func(entries int) bool,
) ([]row.Entry, error) {
	analyzer, err := textsearch.ForVersion(x.Language, x.Tokenizer)
	if err != nil {
		return nil, err
	}
	if x.Packed {
		return append(dst, row.Entry{Index: textblock.RecentIndex(x.ID),
			Columns: textindex.RecentEntry(analyzer.Metered(meter), texts)}), nil
	}
	entries := textindex.Entries(analyzer.Metered(meter), pk, texts)
	dst = slices.Grow(dst, len(entries)+1)
	if x.KeyDigests && len(pk) > shortKey {
		digest := row.KeyDigest(pk)
		dst = append(dst, row.Entry{Index: x.ID, Columns: entries[0]}, row.DigestEntry(x.ID, digest))
		for _, posting := range entries[1:] {
			dst = append(dst,
				row.Entry{Index: x.ID, ByDigest: true, Columns: slices.Concat(posting, digest)})
		}
		return dst, nil
	}
	for _, columns := range entries {
		dst = append(dst, row.Entry{Index: x.ID, Columns: columns})
	}
	return dst, nil
}

// PendingEntry returns the entry that marks a row whose appended text a full-text index lacks.
func (x *Index) PendingEntry() row.Entry {
	if x.Packed {
		return row.Entry{Index: textblock.RecentIndex(x.ID), Columns: []byte(textblock.Pending)}
	}
	return row.Entry{Index: x.ID, Columns: []byte(textindex.Pending)}
}

// Entries returns a row's entries in the indexes of t: one for each ordinary index, and then
// several for each full-text index. vals must be in the order of t.Columns. It fails with
// fault.ValueOutOfRange if an entry exceeds [MaxIndexBytes].
func (t *Table) Entries(vals []value.Value) ([]row.Entry, error) {
	return t.UpdatedEntries(nil, vals)
}

// UpdatedEntries is like [Table.Entries] for a row that had the values old, which may be nil. If
// the texts of a full-text index are unchanged or were only appended to, it does not analyze them,
// and returns the [Index.PendingEntry] in place of their entries.
func (t *Table) UpdatedEntries(old, vals []value.Value) ([]row.Entry, error) {
	return t.MeteredEntries(old, vals, nil)
}

// MeteredEntries is [Table.UpdatedEntries] with a meter; see [Index.AppendMeteredEntries].
func (t *Table) MeteredEntries(old, vals []value.Value, meter func(entries int) bool) (
	[]row.Entry, error,
) {
	entries, err := t.OrdinaryEntries(vals)
	for i := 0; err == nil && i < len(t.Indexes); i++ {
		x := &t.Indexes[i]
		if x.Kind != FullTextIndex {
			continue
		}
		texts := t.Texts(x, vals)
		if old != nil && !x.Building && textindex.Continues(t.Texts(x, old), texts) {
			entries = append(entries, x.PendingEntry())
		} else {
			entries, err = x.AppendMeteredEntries(entries, t.KeyOf(vals), texts, meter)
		}
	}
	return entries, err
}

func (t *Table) validateFullText(x *Index) error {
	if t.Kind == StreamTable {
		return t.invalid(fault.Unsupported, "is a STREAM table, which cannot have FULLTEXT index "+
			"%s; keep the text that you want to search in a USER table", x.Name)
	}
	_, err := textsearch.ForVersion(x.Language, x.Tokenizer)
	return err
}
