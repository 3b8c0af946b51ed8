package syntax

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// ScanWithVariables is like [Scan], but treats @x and @@x as literals that have the given values.
// The keys of variables are in lower case, and a missing variable is NULL. If the map is nil,
// variables are refused. The result is valid for these values only.
func ScanWithVariables(sql string, variables map[string]value.Value) (*Text, error) {
	return scan(sql, variables)
}

// isVariable reports whether token i is a variable that has a value.
func (t *Text) isVariable(i int) bool { return t.variables != nil && t.kind(i) == dialect.Variable }

// variable returns the value of the variable at token i.
func (t *Text) variable(i int) value.Value { return t.variables[strings.ToLower(t.text(i))] }
