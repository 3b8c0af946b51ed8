package ddl

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/text/textsearch"
)

// IndexKind says what an index is for.
type IndexKind string

// The kinds of secondary indexes.
const (
	OrdinaryIndex IndexKind = ""         // orders rows by its columns
	FullTextIndex IndexKind = "fulltext" // finds rows by the words in its columns
	VectorIndex   IndexKind = "vector"   // finds the rows that are nearest to a vector
)

// DefaultLanguage is the language of a full-text index that does not name one.
const DefaultLanguage = textsearch.DefaultLanguage

// SQL returns the keyword that precedes INDEX, or "" for an ordinary index.
func (k IndexKind) SQL() string { return strings.ToUpper(string(k)) }

// Ordinary reports whether the index orders rows by its columns. Only such an index can serve a
// range, an order or a foreign key.
func (x *Index) Ordinary() bool { return x.Kind == OrdinaryIndex }

// validateKind checks what full-text and vector indexes have in common, and their options.
func (t *Table) validateKind(x *Index) error {
	switch {
	case x.Kind != FullTextIndex && x.Language != "":
		return t.invalid(fault.InvalidParameter, "has a language for index %s; only a FULLTEXT "+
			"index accepts one", x.Name)
	case x.Ordinary():
	case x.Kind != FullTextIndex && x.Kind != VectorIndex:
		return t.invalid(fault.Unsupported, "has index %s of the unknown kind %q; upgrade the server",
			x.Name, x.Kind)
	case x.Unique || x.Parts != nil:
		return t.invalid(fault.InvalidParameter, "has UNIQUE, DESC or a prefix length in %s index "+
			"%s; list only the names of its columns", x.Kind.SQL(), x.Name)
	case x.Kind == VectorIndex && t.Kind == StreamTable:
		return t.invalid(fault.Unsupported, "is a STREAM table and cannot have VECTOR index %s; "+
			"search it without an index, or use a USER or SHARED table", x.Name)
	case x.Kind == VectorIndex && len(x.Columns) != 1:
		return t.invalid(fault.InvalidParameter, "has %d columns in VECTOR index %s; create one "+
			"index for each column", len(x.Columns), x.Name)
	case x.Kind == FullTextIndex:
		return t.validateFullText(x)
	}
	return nil
}

// validateIndexedType checks that an index can hold a column.
func (t *Table) validateIndexedType(x *Index, c *Column) error {
	switch k := c.Type.Kind; {
	case x.Kind == FullTextIndex && (k != value.Text || c.Type.File):
		return t.invalid(fault.InvalidParameter, "cannot have column %s of type %s in FULLTEXT "+
			"index %s; use TEXT, VARCHAR or CHAR columns", c.Name, c.Type.SQL(), x.Name)
	case x.Kind == VectorIndex && k != value.Embedding:
		return t.invalid(fault.InvalidParameter, "cannot have column %s of type %s in VECTOR "+
			"index %s; use an EMBEDDING column", c.Name, c.Type.SQL(), x.Name)
	case x.Ordinary() && !indexed(k):
		return t.invalid(fault.Unsupported, "cannot index column %s of type %s; only number, "+
			"text, enum, uuid, date and time columns can be indexed", c.Name, c.Type.SQL())
	}
	return nil
}
