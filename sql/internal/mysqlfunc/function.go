// Package mysqlfunc holds scalar functions of SQL as MySQL documents them, in plain Go
// on values: no table, no session, no clock. Functions are safe for concurrent use.
package mysqlfunc

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

// Any is the most arguments of a function that takes any number of them.
const Any = 1 << 10

// Function is a scalar function on values. The fields are those of the released type, and are
// described in package sql/function.
type Function struct {
	Name        string
	Least, Most int
	Kind        func(args []value.Kind) value.Kind
	Call        func(args []value.Value) (value.Value, error)
	Nulls       bool
	Size        func(args []value.Value) int64
	Limited     func(args []value.Value, limits Limits) (value.Value, error)
}

// Limits lets a caller stop a function, which returns at once if a method returns false.
type Limits interface {
	Tick() bool
	Fits(n int64) bool
}

type unlimited struct{}

func (unlimited) Tick() bool      { return true }
func (unlimited) Fits(int64) bool { return true }

// All returns the functions by name.
func All() []Function {
	return slices.Concat(texts, patterns, times, numbers)
}

// always is the Kind of functions whose result is always of kind k.
func always(k value.Kind) func([]value.Kind) value.Kind {
	return func([]value.Kind) value.Kind { return k }
}

// asFirst is the Kind of functions that return a part or a form of a text: bytes for
// bytes, a text for all else.
func asFirst(args []value.Kind) value.Kind {
	if len(args) > 0 && args[0] == value.Bytes {
		return value.Bytes
	}
	return value.Text
}

// Text returns v as the text that functions read: as answers show it, but points in time
// with a space and without a zone, and booleans as 1 and 0.
func Text(v value.Value) string {
	switch v.Kind() {
	case value.Bool:
		if v.Bool() {
			return "1"
		}
		return "0"
	case value.DateTime, value.Timestamp:
		return strings.TrimSuffix(strings.Replace(v.Text(), "T", " ", 1), "Z")
	case value.Time:
		return strings.TrimSuffix(v.Text(), ".000000")
	}
	return v.Text()
}

// like returns s as a value of the kind that asFirst gives for v.
func like(v value.Value, s string) value.Value {
	if v.Kind() == value.Bytes {
		return value.NewString(value.Bytes, s)
	}
	return value.NewText(s)
}

func invalid(format string, args ...any) error {
	return fault.New(fault.InvalidSQL, format, args...)
}
