package ddl

import (
	"cmp"
	"strings"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
)

// Shown returns the table's name as it appears in dumps: Label if it is set, and Name otherwise.
func (t *Table) Shown() string { return cmp.Or(t.Label, string(t.Name)) }

// Shown returns the view's name as it appears in dumps: Label if it is set, and Name otherwise.
func (v *View) Shown() string { return cmp.Or(v.Label, string(v.Name)) }

// SQLName is FullName for use in SQL: a part that has special characters is quoted.
func (t *Table) SQLName() string {
	return quote.IdentIfNeeded(string(t.Namespace)) + "." + quote.IdentIfNeeded(string(t.Name))
}

// withSuffix appends an ASCII suffix to a name, which it shortens so that the result is valid.
func withSuffix(name, suffix string) string {
	if room := ident.MaxName - len(suffix); utf8.RuneCountInString(name) > room {
		name = string([]rune(name)[:room])
	}
	return name + suffix
}

// escapeFormat makes a name safe as a part of a format string.
func escapeFormat(name string) string { return strings.ReplaceAll(name, "%", "%%") }

// validateColumnPaths refuses a column whose name is the path that Parquet gives to the elements
// of an embedding. A segment could not have both.
func (t *Table) validateColumnPaths() error {
	for i := range t.Columns {
		list, ok := strings.CutSuffix(t.Columns[i].Name, ".list.element")
		if !ok {
			continue
		}
		if at := t.Column(list); at >= 0 && t.Columns[at].Type.Kind == value.Embedding {
			return t.invalid(fault.InvalidParameter, "cannot have a column named %s, because its "+
				"Parquet files use that name for column %s; choose another", t.Columns[i].Name, list)
		}
	}
	return nil
}
