package expr

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// Type is the static type of an expression. The zero Type is that of the literal NULL.
type Type struct {
	Kind value.Kind
	// Scale is the number of digits that a DECIMAL shows after the decimal point.
	Scale int
	// Unrounded marks a DECIMAL whose values may have more or fewer digits than Scale, such
	// as a quotient. Comparisons and arithmetic use all digits; see [Builder.Rounded].
	Unrounded bool
	Collation Collation
	Labels    []string // of an ENUM
}

// Common types.
var (
	Bool     = Type{Kind: value.Bool}
	Int      = Type{Kind: value.Int32}
	BigInt   = Type{Kind: value.Int64}
	Unsigned = Type{Kind: value.Uint64}
	Double   = Type{Kind: value.Float64}
	Text     = Type{Kind: value.Text}
	Bytes    = Type{Kind: value.Bytes}
	JSON     = Type{Kind: value.JSON}
	Date     = Type{Kind: value.Date}
	Time     = Type{Kind: value.Time}
	DateTime = Type{Kind: value.DateTime}
)

// Decimal returns the type of a DECIMAL with the given scale.
func Decimal(scale int) Type {
	return Type{Kind: value.Decimal, Scale: min(scale, ddl.MaxScale), Unrounded: scale > ddl.MaxScale}
}

// ColumnType returns the type of a column's values.
func ColumnType(t ddl.Type) Type {
	unknownScale := t.Kind == value.Decimal && t.Precision == 0
	return Type{Kind: t.Kind, Scale: t.Scale, Unrounded: unknownScale, Labels: t.Labels,
		Collation: columnCollation(&t)}
}

// TypeOf returns the type of a literal or parameter that has the value v.
func TypeOf(v value.Value) Type {
	if v.Kind() == value.Decimal {
		_, fraction, _ := strings.Cut(v.Str(), ".")
		return Decimal(len(fraction))
	}
	return Type{Kind: v.Kind()}
}

// Equal reports whether t and u are the same type.
func (t Type) Equal(u Type) bool {
	return t.Kind == u.Kind && t.Scale == u.Scale && t.Unrounded == u.Unrounded &&
		t.Collation == u.Collation && slices.Equal(t.Labels, u.Labels)
}

// IsInteger reports whether t is a boolean or a signed or unsigned integer.
func (t Type) IsInteger() bool { return t.Kind >= value.Bool && t.Kind <= value.Uint64 }

// IsUnsigned reports whether t is an unsigned integer.
func (t Type) IsUnsigned() bool { return t.Kind >= value.Uint8 && t.Kind <= value.Uint64 }

// IsFloat reports whether t is FLOAT or DOUBLE.
func (t Type) IsFloat() bool { return t.Kind == value.Float32 || t.Kind == value.Float64 }

// IsExact reports whether t is an integer or a DECIMAL.
func (t Type) IsExact() bool { return t.IsInteger() || t.Kind == value.Decimal }

// IsNumber reports whether t is an integer, a DECIMAL or a floating-point type.
func (t Type) IsNumber() bool { return t.Kind >= value.Bool && t.Kind <= value.Decimal }

// IsString reports whether t is text or bytes.
func (t Type) IsString() bool { return t.Kind == value.Text || t.Kind == value.Bytes }

// IsParsed reports whether values of t are parsed to become numbers or times, which can fail.
func (t Type) IsParsed() bool { return t.IsString() || t.Kind == value.JSON }

// HasDate reports whether t is DATE, DATETIME or TIMESTAMP.
func (t Type) HasDate() bool { return t.Kind == value.Date || t.IsInstant() }

// IsInstant reports whether t is DATETIME or TIMESTAMP.
func (t Type) IsInstant() bool { return t.Kind == value.DateTime || t.Kind == value.Timestamp }

// IsTemporal reports whether t is a date or a time.
func (t Type) IsTemporal() bool { return t.HasDate() || t.Kind == value.Time }

// Common returns the type that holds the values of both t and u, as for the branches of CASE.
func Common(t, u Type) Type {
	switch {
	case u.Kind == value.Null || t.Equal(u):
		return t
	case t.Kind == value.Null:
		return u
	case t.IsInteger() && u.IsInteger():
		return commonInteger(t, u)
	case t.IsExact() && u.IsExact():
		return Type{Kind: value.Decimal, Scale: max(t.Scale, u.Scale),
			Unrounded: t.Unrounded || u.Unrounded}
	case t.IsNumber() && u.IsNumber():
		return Double
	case t.HasDate() && u.HasDate():
		return DateTime
	case t.Kind == value.Bytes || u.Kind == value.Bytes:
		return Bytes
	}
	return Type{Kind: value.Text, Collation: TextCollation(t, u)}
}

func commonInteger(t, u Type) Type {
	if t.Kind > u.Kind { // signed kinds come first, and narrow ones before wide ones
		t, u = u, t
	}
	switch {
	case t.Kind == value.Bool || t.IsUnsigned() || !u.IsUnsigned():
		return u
	case u.Kind == value.Uint64:
		return Decimal(0)
	}
	return Type{Kind: max(t.Kind, value.Int16+(u.Kind-value.Uint8))}
}
