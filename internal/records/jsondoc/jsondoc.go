// Package jsondoc edits stored JSON documents through a type without losing the members that the
// type lacks. It has no state and starts no goroutines.
package jsondoc

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
)

// Lossless decodes and encodes like its Value, but also preserves the JSON
// members, at any depth, that T does not declare. Use it to edit a document that
// a newer release may have stored, or of which T has only a part. It takes about
// three times as long as T alone.
//
// Elements of a list are matched by index, so they lose their unknown members if
// the edit changes the list's length, unless they are Lossless themselves.
type Lossless[T any] struct {
	Value T

	// Both are nil if the decoded text had no unknown members.
	original, known []byte
}

// UnmarshalJSON implements json.Unmarshaler.
func (d *Lossless[T]) UnmarshalJSON(text []byte) error {
	*d = Lossless[T]{}
	if err := json.Unmarshal(text, &d.Value); err != nil {
		return err
	}
	known, err := json.Marshal(&d.Value)
	if !bytes.Equal(known, text) {
		d.original, d.known = bytes.Clone(text), known
	}
	return err
}

// MarshalJSON implements json.Marshaler.
func (d Lossless[T]) MarshalJSON() ([]byte, error) {
	edited, err := json.Marshal(&d.Value)
	if err != nil || d.original == nil {
		return edited, err
	}
	return addUnknown(edited, d.original, d.known)
}

// addUnknown adds to edited the members that original has and known lacks.
func addUnknown(edited, original, known json.RawMessage) (_ json.RawMessage, err error) {
	if bytes.Equal(original, known) || edited[0] != original[0] || edited[0] != known[0] {
		return edited, nil
	}
	switch edited[0] {
	case '[':
		var e, o, k []json.RawMessage
		err = errors.Join(json.Unmarshal(edited, &e), json.Unmarshal(original, &o),
			json.Unmarshal(known, &k))
		for i := 0; err == nil && len(e) == len(o) && len(e) == len(k) && i < len(e); i++ {
			e[i], err = addUnknown(e[i], o[i], k[i])
		}
		return marshalUnless(err, e)
	case '{':
		var e, o, k map[string]json.RawMessage
		err = errors.Join(json.Unmarshal(edited, &e), json.Unmarshal(original, &o),
			json.Unmarshal(known, &k))
		for name, member := range o {
			if err == nil && e[name] != nil && k[name] != nil {
				e[name], err = addUnknown(e[name], member, k[name])
			} else if err == nil && !hasMember(k, name) && !hasMember(e, name) {
				e[name] = member
			}
		}
		return marshalUnless(err, e)
	}
	return edited, nil
}

func marshalUnless(err error, v any) (json.RawMessage, error) {
	if err != nil {
		return nil, err
	}
	return json.Marshal(v)
}

// hasMember ignores case, as encoding/json does when it decodes a struct.
func hasMember(object map[string]json.RawMessage, name string) bool {
	for other := range object {
		if strings.EqualFold(other, name) {
			return true
		}
	}
	return false
}
