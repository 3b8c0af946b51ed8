package tabledef

import (
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// Convertible reports whether values of one type mean the same in another, if they fit; [Convert]
// finds those that don't. It allows less than ALTER TABLE, which also turns text into numbers:
// here, such a difference suggests an unrelated column with the same name.
func Convertible(from, to ddl.Type) bool {
	if to.File && !from.File {
		return false
	}
	return family(from.Kind) == family(to.Kind) ||
		from.Kind == value.Float32 && to.Kind == value.Float64
}

// family returns the same kind for all kinds that differ only in which values they admit.
func family(k value.Kind) value.Kind {
	switch {
	case k >= value.Int8 && k <= value.Uint64:
		return value.Int64
	case k == value.Enum:
		return value.Text
	case k == value.DateTime:
		return value.Timestamp
	}
	return k
}

// Convert returns a value as a column stores it, or fails if it does not fit. rounded reports that
// a number or a time has changed to fit. NULL is returned as it is, even for a NOT NULL column.
//
// REQUIRES: the value's type is [Convertible] to the column's.
func Convert(v value.Value, to *ddl.Column) (stored value.Value, rounded bool, err error) {
	if v.IsNull() {
		return v, false, nil
	}
	if stored, err = to.Assign(v); err != nil || stored == v || family(v.Kind()) == value.Text {
		return stored, false, err
	}
	exact, err := to.Type.Convert(v)
	return stored, err == nil && !value.Equal(exact, stored), err
}
