package ddl

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
)

// The collations that are shown and applied when a definition names none.
const (
	DefaultCollation = "utf8mb4_0900_ai_ci" // in a namespace with compatibility = 'mysql'
	BinaryCollation  = "utf8mb4_0900_bin"   // everywhere else: text compares by code point
)

// MySQL returns the type as MySQL shows it in SHOW CREATE TABLE and as COLUMN_TYPE, such as
// "int unsigned" or "char(32)". A type that MySQL lacks is shown as the nearest one.
func (t Type) MySQL() string {
	if t.Declared != "" {
		return t.Declared
	}
	switch t.Kind {
	case value.Bool:
		return "tinyint(1)"
	case value.UUID:
		return "char(36)"
	case value.Embedding:
		return "json"
	case value.Decimal:
		return fmt.Sprintf("decimal(%d,%d)", cmp.Or(t.Precision, MaxPrecision), t.Scale)
	case value.Enum:
		labels := make([]string, len(t.Labels))
		for i, label := range t.Labels {
			labels[i] = "'" + labelEscaper.Replace(label) + "'"
		}
		return "enum(" + strings.Join(labels, ",") + ")"
	}
	switch {
	case t.File:
		return "text"
	case t.Kind == value.Bytes && t.Length == 0:
		return "blob"
	case t.Coarse == SecondDigits:
		return strings.ToLower(t.Kind.SQL())
	}
	return strings.ToLower(t.SQL())
}

var labelEscaper = strings.NewReplacer(`'`, `''`, `\`, `\\`)

// MySQLName returns [Type.MySQL] without arguments and attributes, as in DATA_TYPE.
func (t Type) MySQLName() string {
	s := t.MySQL()
	if i := strings.IndexAny(s, "( "); i >= 0 {
		return s[:i]
	}
	return s
}

// CollationName returns the collation by which values of a text or ENUM type compare, and "" for
// other types.
func (t Type) CollationName() string {
	switch {
	case t.Kind != value.Text && t.Kind != value.Enum:
		return ""
	case t.Collated:
		return t.Collation
	}
	return BinaryCollation
}

// CollationName returns the collation of the text columns that name none.
func (t *Table) CollationName() string {
	if t.Collated {
		return t.Collation
	}
	return BinaryCollation
}

// Charset returns the character set that the name of a collation starts with. Text is stored as
// UTF-8 whatever the result is.
func Charset(collation string) string {
	charset, _, _ := strings.Cut(collation, "_")
	return charset
}

// EnforceCollations makes the columns of a new table compare by the collations that they or the
// table name, or else by fallback, or else by [DefaultCollation]. It applies the defaults of a
// namespace with compatibility = 'mysql'.
func (t *Table) EnforceCollations(fallback string) {
	if t.ListsFiles() { // ids and paths of files are case-sensitive
		return
	}
	fallback = ResolveCollation("", fallback)
	t.Collation, t.Collated = cmp.Or(t.Collation, fallback, DefaultCollation), true
	for i := range t.Columns {
		t.InheritCollation(&t.Columns[i])
	}
}

// InheritCollation completes the collation of a column that is being added to t or redefined.
// Unless t enforces collations, a COLLATE clause without ENFORCED has no effect and is dropped.
func (t *Table) InheritCollation(c *Column) {
	typ := &c.Type
	switch {
	case typ.Collated:
	case t.Collated && typ.Collation == "" && t.AuthorColumn() >= 0 &&
		t.Columns[t.AuthorColumn()].Name == c.Name: // user ids are case-sensitive
		typ.Collation, typ.Collated = BinaryCollation, true
	case t.Collated && !typ.File && (typ.Kind == value.Text || typ.Kind == value.Enum):
		typ.Collation, typ.Collated = cmp.Or(typ.Collation, t.Collation), true
	default:
		typ.Collation = ""
	}
}
