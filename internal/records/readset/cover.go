package readset

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Cover is the union of spans, sorted and without overlaps, for looking up many keys.
type Cover []Span

// Cover returns the union of the spans. It shares their bounds.
func (k Keys) Cover() Cover {
	var c Cover
	for _, s := range slices.SortedFunc(slices.Values(k), compareStarts) {
		if len(s.Hi) > 0 && bytes.Compare(s.Lo, s.Hi) >= 0 {
			continue
		}
		n := len(c) - 1
		if n < 0 || c[n].Index != s.Index || !c[n].Contains(s.Lo) {
			c = append(c, s)
		} else if len(s.Hi) == 0 || !c[n].Contains(s.Hi) {
			c[n].Hi = s.Hi
		}
	}
	return c
}

// Contains reports whether one of the spans has a key of an index.
func (c Cover) Contains(index ident.IndexID, key []byte) bool {
	at, found := slices.BinarySearchFunc(c, Span{Index: index, Lo: key}, compareStarts)
	return found || at > 0 && c[at-1].Index == index && c[at-1].Contains(key)
}

// Equal reports whether two covers have the same spans.
func (c Cover) Equal(o Cover) bool { return slices.CompareFunc(c, o, compareBounds) == 0 }

func compareStarts(a, b Span) int {
	return cmp.Or(cmp.Compare(a.Index, b.Index), bytes.Compare(a.Lo, b.Lo))
}

func compareBounds(a, b Span) int { return cmp.Or(compareStarts(a, b), bytes.Compare(a.Hi, b.Hi)) }
