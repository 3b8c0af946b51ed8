package jsonpath

import (
	"fmt"
	"strconv"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/jsondoc"
)

// Walk calls visit for each value that the path selects in doc, and for everything nested in those
// values, once each and in document order. It stops if visit returns false.
//
// The location is the value's own path, such as $.a[0]. It is valid only during the call.
func (p Path) Walk(doc any, visit func(location []byte, v any) bool) {
	w := walker{legs: p.legs, visit: visit, nested: true}
	w.walk(doc, append(make([]byte, 0, 64), '$'), progress{0: true})
}

// ambiguous reports whether the path can reach one value in several ways. For example, $**[0]
// reaches the 1 in [1] both as the array's first element and as an array of one.
func (p Path) ambiguous() bool {
	descended := false
	for _, l := range p.legs {
		if descended && l.selectsSelf(false) {
			return true
		}
		descended = descended || l.kind == descendant
	}
	return false
}

// findDistinct is Find for an ambiguous path.
func (p Path) findDistinct(doc any, most int) (found []any, err error) {
	w := walker{legs: p.legs, visit: func(_ []byte, v any) bool {
		found = append(found, v)
		return len(found) <= most
	}}
	if !w.walk(doc, nil, progress{0: true}) {
		return nil, fmt.Errorf("%w: the limit is %d", ErrTooMany, most)
	}
	return found, nil
}

// progress[i] is true if the first i legs of a path can lead to a value. Tracking all possibilities
// at once visits each value only once, however many ** the path has.
type progress [maxLegs + 1]bool

type walker struct {
	legs   []leg
	nested bool // also visit everything nested in a selected value
	visit  func(location []byte, v any) bool
}

// walk returns false if the walk was stopped.
func (w *walker) walk(v any, location []byte, at progress) bool {
	if at == (progress{}) {
		return true
	}
	list, isArray := v.([]any)
	for i, l := range w.legs {
		if at[i] && l.selectsSelf(isArray) {
			at[i+1] = true
		}
	}
	if at[len(w.legs)] && !w.visit(location, v) {
		return false
	}
	for i, element := range list {
		next := w.advance(&at, func(l leg) bool { return l.selects(i, len(list)) })
		if !w.walk(element, appendIndex(location, i), next) {
			return false
		}
	}
	if object, ok := v.(map[string]any); ok {
		for _, key := range jsondoc.Keys(object) {
			next := w.advance(&at, func(l leg) bool {
				return l.kind == anyMember || l.kind == member && l.key == key
			})
			if !w.walk(object[key], appendKey(location, key), next) {
				return false
			}
		}
	}
	return true
}

// advance returns the progress for a child value, given its parent's.
func (w *walker) advance(at *progress, selectsChild func(leg) bool) (next progress) {
	next[len(w.legs)] = w.nested && at[len(w.legs)]
	for i, l := range w.legs {
		switch {
		case !at[i]:
		case l.kind == descendant:
			next[i] = true
		case selectsChild(l):
			next[i+1] = true
		}
	}
	return next
}

// selects reports whether the leg selects element i of an array of the given length.
func (l leg) selects(i, length int) bool {
	if l.kind == cell || l.kind == cells {
		return l.from.in(length) <= i && i <= l.to.in(length)
	}
	return l.kind == anyCell
}

// selectsSelf reports whether the leg selects the value that it is applied to. Besides **, an
// index can do so, because a value that is not an array counts as an array of one.
func (l leg) selectsSelf(isArray bool) bool {
	return l.kind == descendant || !isArray && l.kind != anyCell && l.selects(0, 1)
}

func appendIndex(location []byte, i int) []byte {
	return append(strconv.AppendInt(append(location, '['), int64(i), 10), ']')
}

func appendKey(location []byte, key string) []byte {
	location = append(location, '.')
	if key == "" || identifierLength(key) < len(key) {
		return value.AppendJSONString(location, key)
	}
	return append(location, key...)
}
