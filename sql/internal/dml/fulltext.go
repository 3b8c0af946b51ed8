package dml

import (
	"cmp"
	"math"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/text/textindex"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// entries returns the index entries of a row that had the values old, which may be nil.
func (w *writer) entries(pk []byte, old, vals []value.Value) ([]row.Entry, error) {
	if !w.def.HasFullText() {
		return w.def.OrdinaryEntries(vals)
	}
	if indexesAtOnce(w.def, pk) {
		old = nil
	}
	return w.analyze(func(meter func(int) bool) ([]row.Entry, error) {
		return w.def.MeteredEntries(old, vals, meter)
	})
}

// analyze calls work with a meter that applies the statement's limits of time and memory.
func (w *writer) analyze(work func(meter func(int) bool) ([]row.Entry, error)) (
	[]row.Entry, error,
) {
	charged := 0
	entries, err := work(func(n int) bool {
		return w.x.Reserve(&charged, n*entryOverhead) && w.x.Poll()
	})
	w.x.Shrink(charged)
	return entries, cmp.Or(w.x.Err(), err)
}

// indexesAtOnce reports whether appended text is indexed by the statement, within its limits,
// instead of in the background. Entries that repeat a long key are far larger than the text.
func indexesAtOnce(def *ddl.Table, pk []byte) bool {
	const longKey = 256
	return len(pk) > longKey && slices.ContainsFunc(def.Indexes, func(x ddl.Index) bool {
		return x.RepeatedKeyBytes(pk) > 0
	})
}

// measureText sets the sizes of a write that its full-text indexes cause. old is the row that it
// replaces, or nil. It returns the memory of the entries that the commit derives from the old text.
//
// The commit can't be interrupted or refused, so the old text is analyzed here first, within the
// statement's limits. Its length says little about its number of distinct words.
func (w *writer) measureText(write *writeset.Write, old []value.Value) (memory int, _ error) {
	for i := range w.def.Indexes {
		x := &w.def.Indexes[i]
		if x.Kind != ddl.FullTextIndex || x.Packed { // which removes nothing
			continue
		}
		each := x.RepeatedKeyBytes(write.PK)
		added, addedBytes := countEntries(x, write.Entries)
		write.RepeatedKeyBytes += each * added
		if old == nil || write.KeepsEntries || slices.ContainsFunc(write.Entries, isPendingIn(x)) {
			continue
		}
		removed, removedBytes, err := w.countRemoved(x, write, old)
		if err != nil {
			return 0, err
		}
		memory += removed*entryOverhead + removedBytes
		// An update is charged for the larger of its two texts, so that a row that fits can change.
		write.RepeatedKeyBytes += each * max(removed-added, 0)
		write.RemovedTextBytes += max(removedBytes-addedBytes, 0)
	}
	return memory, nil
}

// countRemoved returns the number and the size of the entries of a row's old text.
//
// Appends can grow a text beyond what its owner has the memory to analyze, and the owner must still
// be able to delete the row. So a DELETE stops counting at a quarter of the memory that it may use.
func (w *writer) countRemoved(x *ddl.Index, write *writeset.Write, old []value.Value) (
	n, bytes int, _ error,
) {
	const usualEntryBytes = 16
	most, capped := math.MaxInt, false
	if write.Op == row.Delete && x.RepeatedKeyBytes(write.PK) == 0 {
		limit := min(w.x.Limits.Memory, w.x.Env.Memory.Limit())
		most = int(limit / 4 / entryOverhead / int64(w.fullTextIndexes()))
	}
	entries, err := w.analyze(func(meter func(int) bool) ([]row.Entry, error) {
		return x.AppendMeteredEntries(nil, write.PK, w.def.Texts(x, old), func(n int) bool {
			capped = capped || n > most
			return !capped && meter(n)
		})
	})
	if n, bytes = countEntries(x, entries); capped || n > most {
		return most, most * usualEntryBytes, err
	}
	return n, bytes, err
}

func (w *writer) fullTextIndexes() (n int) {
	for i := range w.def.Indexes {
		if w.def.Indexes[i].Kind == ddl.FullTextIndex {
			n++
		}
	}
	return n
}

// countEntries returns the number and the size of the entries that belong to an index.
func countEntries(x *ddl.Index, entries []row.Entry) (n, bytes int) {
	for _, e := range entries {
		if e.Index == x.ID {
			n, bytes = n+1, bytes+len(e.Columns)
		}
	}
	return n, bytes
}

// isPendingIn matches the entry of a text that was kept or appended to, which removes nothing.
func isPendingIn(x *ddl.Index) func(row.Entry) bool {
	return func(e row.Entry) bool { return e.Index == x.ID && string(e.Columns) == textindex.Pending }
}
