package oracle_test

import (
	"fmt"
	"slices"
	"strings"
)

// answer is the outcome of a statement. Its rows are in normal form.
type answer struct {
	rows     []string
	affected int64
	err      error
}

// sameRows reports whether two queries succeeded and returned the same rows.
func sameRows(a, b answer, ordered bool) bool {
	switch {
	case a.err != nil || b.err != nil || len(a.rows) != len(b.rows):
		return false
	case slices.Equal(a.rows, b.rows):
		return true
	}
	return !ordered && slices.Equal(slices.Sorted(slices.Values(a.rows)), slices.Sorted(slices.Values(b.rows)))
}

// describe prints a, and marks the rows that other lacks. It omits common rows from a long answer.
func (a answer) describe(other answer, ordered bool) string {
	if a.err != nil {
		return a.err.Error()
	}
	rows, unmatched := slices.Clone(a.rows), slices.Clone(other.rows)
	if !ordered {
		slices.Sort(rows)
	}
	out, printed := fmt.Sprintf("%d rows, %d affected", len(rows), a.affected), 0
	for i, row := range rows {
		mark := "*"
		if at := slices.Index(unmatched, row); at >= 0 {
			mark, unmatched = " ", slices.Delete(unmatched, at, at+1)
		}
		if printed < 16 && (i < 8 || mark == "*") {
			out += "\n  " + mark + " " + strings.ToValidUTF8(row, "?")
			printed++
		}
	}
	return out
}
