package segment

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

// windowRows is how many rows a Window has at most. Pages of numbers end where
// windows do.
const windowRows = pageRows

// Window are neighbours in a row group, of which those have been read that meet
// the conditions of a Reader. The zero Window has no rows.
type Window struct {
	first   uint32 // ordinal of its first row
	rows    uint32
	whole   bool    // all rows meet the conditions
	found   []int32 // for each row which of those that do it is, -1 for none
	Seqs    []clock.Seq
	Columns [][]value.Value // as they were asked for; nil for one the file has not
}

// WholeWindow returns a window of rows that were decoded earlier, none of which is excluded.
// It shares the slices, so it must not be passed to a Reader.
func WholeWindow(first uint32, seqs []clock.Seq, columns [][]value.Value) Window {
	return Window{first: first, rows: uint32(len(seqs)), whole: true, Seqs: seqs, Columns: columns}
}

// WindowBounds returns the ordinals [first, end) of the window that a Reader reads for a row,
// which must exist.
func (f *File) WindowBounds(ordinal uint32) (first, end uint32) {
	g := &f.groups[f.groupOf(ordinal)]
	from := g.first + (int64(ordinal)-g.first)/windowRows*windowRows
	return uint32(from), uint32(min(from+windowRows, g.first+g.rows))
}

// Has reports whether the row of an ordinal is in w.
func (w *Window) Has(ordinal uint32) bool { return ordinal-w.first < w.rows }

// Bounds returns the ordinals [first, end) of the rows of w.
func (w *Window) Bounds() (first, end uint32) { return w.first, w.first + w.rows }

// Find returns where the row of an ordinal, which w has, stands in Seqs and
// Columns; ok is false when it does not meet the conditions.
func (w *Window) Find(ordinal uint32) (at int, ok bool) {
	switch {
	case w.whole:
		return int(ordinal - w.first), true
	case len(w.found) == 0:
		return 0, false
	}
	at = int(w.found[ordinal-w.first])
	return at, at >= 0
}

// Range returns the positions [lo, hi) in Seqs and Columns of the rows with ordinals in
// [first, end) that meet the conditions. w must have all these ordinals.
func (w *Window) Range(first, end uint32) (lo, hi int) {
	switch {
	case w.whole:
		return int(first - w.first), int(end - w.first)
	case len(w.found) == 0:
		return 0, 0
	}
	found := w.found[first-w.first : end-w.first]
	i := slices.IndexFunc(found, func(at int32) bool { return at >= 0 })
	if i < 0 {
		return 0, 0
	}
	last := len(found) - 1
	for found[last] < 0 {
		last--
	}
	return int(found[i]), int(found[last]) + 1
}

// Met returns how many rows of w meet the conditions, of how many.
func (w *Window) Met() (met, of int) { return len(w.Seqs), int(w.rows) }

// empty makes w a window of rows none of which meets the conditions.
func (w *Window) empty(first, rows int64) {
	w.first, w.rows, w.whole = uint32(first), uint32(rows), false
	w.found, w.Seqs = w.found[:0], w.Seqs[:0]
	for i := range w.Columns {
		w.Columns[i] = w.Columns[i][:0]
	}
}

// fill notes which rows of the row group are those that have been read.
func (w *Window) fill(kept []int64, offset int64) {
	if w.whole = len(kept) == int(w.rows); w.whole || len(kept) == 0 {
		return
	}
	if cap(w.found) < int(w.rows) {
		w.found = make([]int32, windowRows)
	}
	w.found = w.found[:w.rows]
	for i := range w.found {
		w.found[i] = -1
	}
	for i, r := range kept {
		w.found[r-offset] = int32(i)
	}
}
