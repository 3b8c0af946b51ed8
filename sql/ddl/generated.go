package ddl

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

// Generated is the expression that computes a generated column from other columns of its row.
// The value is stored with the row, whether the column was declared STORED or VIRTUAL.
type Generated struct {
	// Expr is the text of the expression, without comments or the enclosing parentheses. The
	// query engine interprets it.
	Expr string `json:"expr"`
	// Names are the words of Expr that may be names of columns, in lower case.
	Names  []string `json:"names,omitempty"`
	Stored bool     `json:"stored,omitempty"` // declared STORED rather than VIRTUAL
	// Dialect is the [CheckDialect] of the release that defined the expression, or 0 before 0.5.
	Dialect int `json:"dialect,omitempty"`
}

// SQL returns the clause in CREATE TABLE syntax.
func (g *Generated) SQL() string {
	if g.Stored {
		return "GENERATED ALWAYS AS (" + g.Expr + ") STORED"
	}
	return "GENERATED ALWAYS AS (" + g.Expr + ") VIRTUAL"
}

// HasGenerated reports whether t has a generated column.
func (t *Table) HasGenerated() bool {
	return slices.ContainsFunc(t.Columns, func(c Column) bool { return c.Generated != nil })
}

// GeneratedFrom returns the first generated column that reads the named column, or nil.
func (t *Table) GeneratedFrom(name string) *Column {
	for i := range t.Columns {
		if c := &t.Columns[i]; c.Generated != nil && c.Name != name &&
			slices.Contains(c.Generated.Names, name) {
			return c
		}
	}
	return nil
}

// notGeneratedFrom refuses what would change the meaning of a generated column.
func (a *alteration) notGeneratedFrom(i int, what string) error {
	name := a.t.Columns[i].Name
	if c := a.t.GeneratedFrom(name); c != nil {
		if x := a.t.indexOn(c.ID); x != nil && c.ForIndex {
			return a.notIndexedError(i, x)
		}
		return fault.New(fault.InUse, "column %s is used by generated column %s and cannot be %s; "+
			"drop that column first", name, c.Name, what)
	}
	return nil
}

func (c *Column) validateGenerated() error {
	bad := func(format string, args ...any) error {
		return fault.New(fault.InvalidSQL, "generated column "+escapeFormat(c.Name)+" "+format,
			args...)
	}
	switch g := c.Generated; {
	case g == nil && c.ForIndex:
		return bad("has no expression")
	case g == nil:
	case c.Default != nil || c.OnUpdate:
		return bad("cannot have DEFAULT, AUTO_INCREMENT or ON UPDATE; remove the clause")
	case c.Type.File:
		return bad("cannot be of type FILE; use TEXT")
	case g.Expr == "" || len(g.Expr) > MaxCheckBytes:
		return bad("must have an expression of 1 to %d bytes", MaxCheckBytes)
	}
	return nil
}

// RowIDColumn is the name of the invisible primary key of a table that declares none.
const RowIDColumn = "my_row_id"

// Keyless reports whether t was declared without a primary key. Its PrimaryKey is then the
// invisible column [RowIDColumn], which descriptions of the table should leave out.
func (t *Table) Keyless() bool {
	return len(t.PrimaryKey) == 1 && t.Columns[t.PrimaryKey[0]].RowID
}

// AddRowID appends the column [RowIDColumn] to t, and makes it the primary key. Its values grow, so
// rows are read in the order in which they were inserted.
func (t *Table) AddRowID() error {
	if t.Column(RowIDColumn) >= 0 {
		return t.invalid(fault.InvalidSQL, "has no primary key, so the column name %s is reserved; "+
			"rename the column, or make it the PRIMARY KEY", RowIDColumn)
	}
	id := t.takeColumnID()
	t.PrimaryKey = []int{len(t.Columns)}
	t.Columns = append(t.Columns, Column{ID: id, Name: RowIDColumn, Type: Type{Kind: value.Int64},
		NotNull: true, Default: FuncDefault(FuncSnowflake), Invisible: true, RowID: true})
	return nil
}

// validateColumnUse checks the options of columns against those of the table.
func (t *Table) validateColumnUse() error {
	if !slices.ContainsFunc(t.Columns, func(c Column) bool { return !c.Invisible }) {
		return t.invalid(fault.InvalidSQL, "must have at least one visible column")
	}
	switch i := t.AuthorColumn(); {
	case i < 0:
	case t.Columns[i].Generated != nil:
		return t.invalid(fault.InvalidParameter, "cannot use generated column %s as its AUTHOR",
			t.Columns[i].Name)
	case t.Columns[i].Type.Folded():
		return t.invalid(fault.InvalidParameter, "has AUTHOR column %s with collation %s, but user "+
			"ids are case-sensitive; declare it with COLLATE %s", t.Columns[i].Name,
			t.Columns[i].Type.Collation, BinaryCollation)
	}
	if t.Collated {
		return validateCollation(t.Collation)
	}
	return nil
}
