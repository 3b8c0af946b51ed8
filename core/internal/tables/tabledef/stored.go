// Package tabledef compares two definitions of a table, for code that moves rows from one to the
// other: restores, exports and imports. It answers three questions:
//
//   - Are keys and index entries stored alike? See [SameKeys] and [SameEntries].
//   - Can the values of one column be stored in another? See [Convertible] and [Convert].
//   - Which parts of a definition apply on another server? See [Portable] and [Standalone].
//
// The comparisons list the fields that they ignore, not those that they compare. A field that is
// added to a definition therefore counts as a difference, which costs time but loses nothing.
//
// The package keeps no state and starts no goroutines.
package tabledef

import (
	"reflect"
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// SameKeys reports whether equal values have the same encoded primary key in both tables. The
// caller must know that the columns of the keys correspond.
func SameKeys(a, b *ddl.Table) bool { return sameEncoding(a, a.PrimaryKey, b, b.PrimaryKey) }

// SameEntries reports whether a row has the same entries in index x of table a as in index y of b,
// which is another version of that table. Equal ids don't imply this, because the id of a dropped
// index can be used again.
func SameEntries(a *ddl.Table, x *ddl.Index, b *ddl.Table, y *ddl.Index) bool {
	return reflect.DeepEqual(storedIndex(*x), storedIndex(*y)) &&
		sameEncoding(a, a.Positions(x), b, b.Positions(y)) &&
		slices.Equal(a.KeyColumnIDs(), b.KeyColumnIDs()) && SameKeys(a, b)
}

// storedIndex clears the fields that have no effect on an index's entries.
func storedIndex(x ddl.Index) ddl.Index {
	x.Name, x.Label, x.Comment = "", "", ""
	return x
}

// sameEncoding reports whether the columns at two lists of positions are encoded alike in keys.
func sameEncoding(a *ddl.Table, inA []int, b *ddl.Table, inB []int) bool {
	return slices.EqualFunc(inA, inB, func(i, j int) bool {
		from, to := a.Columns[i].Type, b.Columns[j].Type
		return from.WidensInteger(to) || reflect.DeepEqual(storedType(from), storedType(to))
	})
}

// storedType clears the fields that limit or name a type without changing how a value is stored.
func storedType(t ddl.Type) ddl.Type {
	t.Collation, t.Collated = t.CollationName(), false
	t.Length, t.Precision, t.Declared, t.File = 0, 0, "", false
	return t
}
