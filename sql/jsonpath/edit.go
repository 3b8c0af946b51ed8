package jsonpath

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/internal/jsondoc"
)

// The methods in this file implement MySQL's functions that modify documents. Each may change doc
// in place, and returns the new document. A path that is Wild changes nothing.

// IsRoot reports whether the path is $, which selects the whole document.
func (p Path) IsRoot() bool { return len(p.legs) == 0 }

// EndsInIndex reports whether the path ends with a single array index, as $.a[1] does.
func (p Path) EndsInIndex() bool { return !p.IsRoot() && p.legs[len(p.legs)-1].kind == cell }

// Set replaces the value at the path with v, or adds v if only the last step is missing.
// It may modify doc, and returns the new document.
func (p Path) Set(doc, v any) any {
	exists := false
	doc = update(doc, p.legs, func(any) any {
		exists = true
		return v
	})
	if exists {
		return doc
	}
	return p.Insert(doc, v)
}

// Replace is like Set, but only replaces an existing value.
func (p Path) Replace(doc, v any) any {
	return update(doc, p.legs, func(any) any { return v })
}

// Insert is like Set, but never replaces an existing value. An index beyond either end of an array
// extends the array at that end. Any other value is first wrapped in an array.
func (p Path) Insert(doc, v any) any {
	return p.updateParent(doc, func(parent any, last leg) any {
		if object, ok := parent.(map[string]any); ok && last.kind == member {
			if _, exists := object[last.key]; !exists {
				object[last.key] = v
			}
		}
		if last.kind != cell {
			return parent
		}
		list := jsondoc.AsArray(parent)
		switch i := last.from.in(len(list)); {
		case i < 0:
			return slices.Insert(list, 0, v)
		case i >= len(list):
			return append(list, v)
		}
		return parent
	})
}

// Remove deletes the member or element at the path. It may modify doc, and returns the new
// document.
func (p Path) Remove(doc any) any {
	selectsParent := false // as $.a[0] does if a is not an array
	doc = p.updateParent(doc, func(parent any, last leg) any {
		_, isArray := parent.([]any)
		selectsParent = last.kind == cell && last.selectsSelf(isArray)
		switch parent := parent.(type) {
		case map[string]any:
			if last.kind == member {
				delete(parent, last.key)
			}
		case []any:
			if i := last.from.in(len(parent)); last.kind == cell && i >= 0 && i < len(parent) {
				return slices.Delete(parent, i, i+1)
			}
		}
		return parent
	})
	if selectsParent {
		return Path{p.legs[:len(p.legs)-1]}.Remove(doc)
	}
	return doc
}

// ArrayAppend appends v to the array at the path. Any other value is first wrapped in an array.
// It may modify doc, and returns the new document.
func (p Path) ArrayAppend(doc, v any) any {
	return update(doc, p.legs, func(old any) any { return append(jsondoc.AsArray(old), v) })
}

// ArrayInsert inserts v into an array at the index with which the path ends, and moves later
// elements up. It may modify doc, and returns the new document.
func (p Path) ArrayInsert(doc, v any) any {
	return p.updateParent(doc, func(parent any, last leg) any {
		list, ok := parent.([]any)
		if !ok || last.kind != cell {
			return parent
		}
		return slices.Insert(list, min(max(last.from.in(len(list)), 0), len(list)), v)
	})
}

// updateParent is update for the path without its last leg.
func (p Path) updateParent(doc any, change func(parent any, last leg) any) any {
	if p.IsRoot() {
		return doc
	}
	n := len(p.legs) - 1
	return update(doc, p.legs[:n], func(parent any) any { return change(parent, p.legs[n]) })
}

// update replaces the value that legs select, if there is one, with the result of change.
func update(doc any, legs []leg, change func(any) any) any {
	if len(legs) == 0 {
		return change(doc)
	}
	switch l := legs[0]; l.kind {
	case member:
		object, _ := doc.(map[string]any)
		if old, ok := object[l.key]; ok {
			object[l.key] = update(old, legs[1:], change)
		}
	case cell:
		list, ok := doc.([]any)
		if !ok && l.selects(0, 1) {
			return update(doc, legs[1:], change)
		}
		if i := l.from.in(len(list)); i >= 0 && i < len(list) {
			list[i] = update(list[i], legs[1:], change)
		}
	}
	return doc
}
