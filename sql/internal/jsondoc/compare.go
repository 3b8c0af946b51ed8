package jsondoc

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
)

// Contains reports whether target contains candidate, as JSON_CONTAINS does. A scalar contains an
// equal scalar. An object contains an object if it has all its keys, with values that contain the
// candidate's. An array contains an array if it contains each of its elements, and any other value
// if one of its elements does.
//
// The work can be quadratic, so Contains calls tick for each comparison. If tick returns false,
// it stops and returns false.
func Contains(target, candidate any, tick func() bool) bool {
	c := containment{tick: tick}
	return c.contains(target, candidate)
}

type containment struct {
	tick    func() bool
	stopped bool
}

func (c *containment) contains(target, candidate any) bool {
	if c.stopped = c.stopped || !c.tick(); c.stopped {
		return false
	}
	switch target := target.(type) {
	case []any:
		wanted, ok := candidate.([]any)
		if !ok {
			wanted = []any{candidate}
		}
		for _, w := range wanted {
			if !slices.ContainsFunc(target, func(e any) bool { return c.contains(e, w) }) {
				return false
			}
		}
		return true
	case map[string]any:
		wanted, isObject := candidate.(map[string]any)
		for key, w := range wanted {
			if member, ok := target[key]; !ok || !c.contains(member, w) {
				return false
			}
		}
		return isObject
	}
	return Equal(target, candidate)
}

// Equal reports whether two documents are equal, in the sense of AppendKey.
func Equal(a, b any) bool {
	switch a := a.(type) {
	case json.Number:
		b, ok := b.(json.Number)
		var bufA, bufB [32]byte
		return ok && (a == b ||
			bytes.Equal(appendNumberKey(bufA[:0], string(a)), appendNumberKey(bufB[:0], string(b))))
	case []any:
		b, ok := b.([]any)
		return ok && slices.EqualFunc(a, b, Equal)
	case map[string]any:
		b, ok := b.(map[string]any)
		return ok && maps.EqualFunc(a, b, Equal)
	}
	return a == b
}

// Overlaps reports whether two objects share a member, or two arrays share an element, as
// JSON_OVERLAPS does. In other cases, a value that is not an array counts as an array of one.
func Overlaps(a, b any) bool {
	objectA, isObjectA := a.(map[string]any)
	objectB, isObjectB := b.(map[string]any)
	if isObjectA && isObjectB {
		for key, x := range objectA {
			if y, ok := objectB[key]; ok && Equal(x, y) {
				return true
			}
		}
		return false
	}
	short, long := AsArray(a), AsArray(b)
	if len(short) > len(long) {
		short, long = long, short
	}
	var key []byte
	elements := make(map[string]bool)
	for _, element := range short {
		key = AppendKey(key[:0], element)
		elements[string(key)] = true
	}
	return slices.ContainsFunc(long, func(element any) bool {
		key = AppendKey(key[:0], element)
		return elements[string(key)]
	})
}

// AsArray returns doc if it is an array, and otherwise an array with doc as its only element.
func AsArray(doc any) []any {
	if list, ok := doc.([]any); ok {
		return list
	}
	return []any{doc}
}

// Depth returns 1 for a scalar, an empty array or an empty object, and otherwise 1 more than the
// greatest depth of the document's elements or members.
func Depth(doc any) int {
	deepest := 0
	switch doc := doc.(type) {
	case []any:
		for _, element := range doc {
			deepest = max(deepest, Depth(element))
		}
	case map[string]any:
		for _, member := range doc {
			deepest = max(deepest, Depth(member))
		}
	}
	return deepest + 1
}
