// Package jsonpath finds and modifies parts of JSON documents with MySQL's path syntax: $.key,
// $[0], $[last-1], $[0 to 2], $.*, $[*] and $**.key. Documents use encoding/json's model. A Path
// is immutable and safe for concurrent use.
package jsonpath

import (
	"errors"
	"fmt"
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/internal/jsondoc"
)

// maxLegs bounds the legs of a path, as MySQL does.
const maxLegs = 100

// ErrTooMany is returned when a path selects more parts than the limit allows.
var ErrTooMany = errors.New("too many matches")

// A Path selects parts of a JSON document. The zero Path is $.
type Path struct{ legs []leg }

type legKind uint8

const (
	member     legKind = iota // .key
	anyMember                 // .*
	cell                      // [n]
	cells                     // [n to m]
	anyCell                   // [*]
	descendant                // **
)

type leg struct {
	kind     legKind
	key      string
	from, to index
}

// index is a position in an array, counted from its end when last is set.
type index struct {
	n    int
	last bool
}

func (i index) in(length int) int {
	if i.last {
		return length - 1 - i.n
	}
	return i.n
}

// Wild reports whether a path may select several parts of a value.
func (p Path) Wild() bool {
	return slices.ContainsFunc(p.legs, func(l leg) bool {
		return l.kind != member && l.kind != cell
	})
}

// Find returns the parts of doc that the path selects, in document order, or ErrTooMany if
// there are more than most. The parts share memory with doc.
func (p Path) Find(doc any, most int) ([]any, error) {
	if p.ambiguous() {
		return p.findDistinct(doc, most)
	}
	found := []any{doc}
	for _, l := range p.legs {
		var next []any
		for _, v := range found {
			next = l.step(next, v, most)
			if len(next) > most {
				return nil, fmt.Errorf("%w: the limit is %d", ErrTooMany, most)
			}
		}
		found = next
	}
	return found, nil
}

// step appends the parts of v that the leg selects. It may stop once there are more than most.
func (l leg) step(dst []any, v any, most int) []any {
	switch l.kind {
	case member:
		if o, ok := v.(map[string]any); ok {
			if x, ok := o[l.key]; ok {
				dst = append(dst, x)
			}
		}
	case anyMember:
		if o, ok := v.(map[string]any); ok {
			for _, k := range jsondoc.Keys(o) {
				dst = append(dst, o[k])
			}
		}
	case anyCell:
		if a, ok := v.([]any); ok {
			dst = append(dst, a...)
		}
	case cell, cells:
		return l.span(dst, v)
	case descendant:
		return within(dst, v, most)
	}
	return dst
}

// span appends the elements that the leg selects. Any other value counts as an array of one.
func (l leg) span(dst []any, v any) []any {
	a := jsondoc.AsArray(v)
	from, to := l.from.in(len(a)), l.to.in(len(a))
	if l.kind == cells {
		from, to = max(from, 0), min(to, len(a)-1)
	}
	if from < 0 || to >= len(a) || from > to {
		return dst
	}
	return append(dst, a[from:to+1]...)
}

// within appends v and everything nested in it.
func within(dst []any, v any, most int) []any {
	dst = append(dst, v)
	switch v := v.(type) {
	case map[string]any:
		for _, k := range jsondoc.Keys(v) {
			if len(dst) > most {
				break
			}
			dst = within(dst, v[k], most)
		}
	case []any:
		for _, x := range v {
			if len(dst) > most {
				break
			}
			dst = within(dst, x, most)
		}
	}
	return dst
}
