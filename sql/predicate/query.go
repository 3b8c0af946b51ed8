// Package predicate holds WHERE and projections compiled once into closures.
// It knows no parser and no engine: package engine builds a Query from SQL,
// package live runs it for each change.
package predicate

import (
	"fmt"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/liveshare"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// Column describes a column of a result.
type Column struct {
	Name    string
	Kind    value.Kind
	Key     bool // part of what identifies a row: of the key of the one table that is read
	NotNull bool
	// HoldsID is set for text that compares exactly because it is, or is computed from, the id of
	// a user or group; see [Column.AsParam].
	HoldsID bool `json:",omitempty"`
	// Precision and Scale are those of a DECIMAL, and Length is how many numbers
	// an EMBEDDING has, where the column is one of a table; 0 where it is not.
	Precision, Scale, Length int
	// Details is set only for the queries of a MySQL session.
	Details *ColumnDetails
}

// Declare gives the column the type of a table's column.
func (c *Column) Declare(t ddl.Type) {
	c.Kind = t.Kind
	c.Precision, c.Scale = t.Precision, t.Scale
	if t.Kind == value.Embedding {
		c.Length = t.Length
	}
}

// AsParam returns a value of the column as a parameter for another statement, in which an id still
// compares exactly.
func (c *Column) AsParam(v value.Value) value.Value {
	if c.HoldsID && v.Kind() == value.Text {
		return value.NewID(v.Str())
	}
	return v
}

// Query is a live query: a filter and a projection over one table, and what
// beyond them makes its result. Rows handed to its functions hold the values of
// Table.Columns in order, followed by _seq, _updated and _deleted; those of
// ddl.Table.OfGroups begin with whose they are. It is
// immutable and safe for concurrent use; its functions turn a panic of what
// they call into fault.Internal.
type Query struct {
	// Text is the normalised statement; two queries of equal Text, table and
	// schema version give equal results.
	Text    string
	Table   *ddl.Table
	Columns []Column // of the projected row, in order
	// Key are the names of the columns that tell rows apart, in the order of the
	// key; none when the result does not show all of them.
	Key []string
	// Shadowed are the columns of the primary key, by position in Table.Columns, whose names the
	// result gives to other values.
	Shadowed []int
	// Match reports whether a row belongs to the result. Nil in a Rerun.
	Match func(row []value.Value) (bool, error)
	// Equal are comparisons that hold for every row that Match accepts, one for a
	// column, by column. They help to find queries by rows; Match says it all.
	Equal []Equal
	// Lo and Hi bound the primary keys of the rows that Match accepts, encoded: from
	// Lo, nil for the first, to below Hi, nil for no end. Both are empty where it
	// accepts none. Nil in a Rerun.
	Lo, Hi []byte
	// Path, if not nil, finds the rows faster than Lo and Hi do.
	Path *Path
	// Plan gives the lines of EXPLAIN for the same SELECT, with ? for each value. It may be nil,
	// and always is in a Rerun.
	Plan fmt.Stringer
	// Project appends the projected values of a row to dst. Nil in Groups and in a
	// Rerun.
	Project func(dst, row []value.Value) ([]value.Value, error)
	// Whole has updates told by the whole row, also where text was only appended.
	Whole bool
	// Sharing describes the work that subscribers can share. Programs leave it unset.
	Sharing liveshare.Plan
	// Views are the views that the statement reads.
	Views []*ddl.View
	// Warnings are for the subscriber.
	Warnings []string

	// One of these is set when a change of a row can change what the result
	// shows of others.
	Window *Window
	Groups *Groups
	Rerun  *Rerun
}

// Kind says how a live query is kept up to date.
type Kind string

// The kinds of live queries.
const (
	Rows        Kind = "rows"         // each change of a row is one of the result
	WindowRows  Kind = "window"       // the first rows in an order
	Aggregates  Kind = "aggregate"    // sums that are kept
	Reevaluated Kind = "re-evaluated" // run again, and compared
)

// Kind returns how q is kept up to date.
func (q *Query) Kind() Kind {
	switch {
	case q.Window != nil:
		return WindowRows
	case q.Groups != nil:
		return Aggregates
	case q.Rerun != nil:
		return Reevaluated
	}
	return Rows
}

// Follows returns the tables whose changes q follows. They are of one owner, and
// q.Table is the first.
func (q *Query) Follows() []*ddl.Table {
	if q.Rerun != nil {
		return q.Rerun.Follows
	}
	return []*ddl.Table{q.Table}
}

// WokenBy returns the values by which changes to t, one of the tables that q follows, concern q.
// A change does only if its old or new row meets all comparisons of one of the lists. It returns
// nil if any change may.
func (q *Query) WokenBy(t *ddl.Table) (lists [][]Equal) {
	r := q.Rerun
	switch {
	case r == nil && len(q.Equal) > 0:
		return [][]Equal{q.Equal}
	case r == nil || r.Incremental == nil || len(r.Reads)+len(r.Members) > 0:
		return nil // each update also picks up changes that are not in the tables' history
	}
	for _, s := range r.Incremental.Sources {
		switch {
		case s.Table != t.ID:
		case len(s.Equal) == 0:
			return nil
		default:
			lists = append(lists, s.Equal)
		}
	}
	return lists
}

// Equal says that a column of a table equals a value under its collation, and is not NULL.
type Equal struct {
	Column int         // position in Table.Columns
	Value  value.Value // of the column's kind: an integer, text or a UUID
}
