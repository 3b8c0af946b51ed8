package ddl

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

// Shown returns the index's name in the case in which it was declared.
func (x *Index) Shown() string { return cmp.Or(x.Label, x.Name) }

// AppendKey appends the encoding that an index holds for a value of a column of type t.
func (p IndexPart) AppendKey(dst []byte, t *Type, v value.Value) []byte {
	return p.AppendFolded(dst, p.Truncate(t, t.fold(v)))
}

// Truncate returns the prefix of a folded value if p has ExactPrefix, and otherwise the value.
func (p IndexPart) Truncate(t *Type, v value.Value) value.Value {
	if p.ExactPrefix && len(v.Str()) > p.Prefix {
		return value.NewString(v.Kind(), t.rules().Prefix(v.Str(), p.Prefix))
	}
	return v
}

// TruncateLowerBound is like [IndexPart.Truncate] for the start of a range. An exact prefix does
// not keep the order of values, so the result may be less. The end of a range needs no truncation.
func (p IndexPart) TruncateLowerBound(t *Type, v value.Value) value.Value {
	if p.ExactPrefix && !v.IsNull() {
		return value.NewString(v.Kind(), t.rules().LeastPrefix(v.Str(), p.Prefix))
	}
	return v
}

// AppendFolded is like [IndexPart.AppendKey] for a value that is already folded, and has passed
// through [IndexPart.Truncate].
func (p IndexPart) AppendFolded(dst []byte, v value.Value) []byte {
	if p.Prefix > 0 && !p.ExactPrefix && len(v.Str()) > p.Prefix {
		v = value.NewString(v.Kind(), p.prefixOf(v))
	}
	start := len(dst)
	if dst = value.AppendKey(dst, v); p.Desc {
		invert(dst[start:]) // reverses the order, because no encoding is a prefix of another
	}
	return dst
}

// CutKey is like [Type.CutKey] for what [IndexPart.AppendKey] wrote.
func (p IndexPart) CutKey(src []byte, t *Type) (v value.Value, rest []byte, err error) {
	if !p.Desc {
		return t.CutKey(src)
	}
	plain := slices.Clone(src)
	invert(plain)
	v, rest, err = t.CutKey(plain)
	return v, src[len(src)-len(rest):], err
}

func invert(b []byte) {
	for i := range b {
		b[i] = ^b[i]
	}
}

// prefixOf returns the first characters of text, or bytes of a longer binary value.
func (p IndexPart) prefixOf(v value.Value) string {
	s, n := v.Str(), p.Prefix
	if v.Kind() != value.Text {
		return s[:n]
	}
	for i := range s {
		if n--; n < 0 {
			return s[:i]
		}
	}
	return s
}

// sql returns the options as they follow a column's name.
func (p IndexPart) sql() (s string) {
	if p.Prefix > 0 {
		s = "(" + strconv.Itoa(p.Prefix) + ")"
	}
	if p.Desc {
		s += " DESC"
	}
	return s
}

func (t *Table) validatePart(x *Index, p IndexPart, c *Column) error {
	switch k := c.Type.Kind; {
	case p.Prefix == 0:
	case k != value.Text && k != value.Bytes:
		return t.invalid(fault.InvalidParameter, "has a prefix length for column %s in index %s; "+
			"only text and binary columns accept one", c.Name, x.Name)
	case p.Prefix < 0 || p.Prefix > MaxIndexBytes:
		return t.invalid(fault.InvalidParameter, "has the prefix length %d for column %s in index "+
			"%s; it must be 1 to %d", p.Prefix, c.Name, x.Name, MaxIndexBytes)
	}
	return nil
}
