package schema

import (
	"cmp"
	"slices"

	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// keepsCapitals reports whether the tables and views that are created in a namespace keep the
// capitals of unquoted names.
func keepsCapitals(c *statement.Call, ns *ddl.Namespace) bool { return c.MySQLExact && ns.MySQL() }

// withCapitals returns the actions of an ALTER TABLE. If t keeps capitals, the columns that they
// define or rename get labels as they were written.
func withCapitals(t *ddl.Table, n *ast.AlterTable) []ddl.Action {
	if !t.KeepCapitals {
		return n.Actions
	}
	actions := slices.Clone(n.Actions)
	for i, action := range actions {
		switch action := action.(type) {
		case *ddl.AddColumn:
			add := *action
			add.Column.Label = cmp.Or(add.Column.Label, n.Capitals[add.Column.Name])
			actions[i] = &add
		case *ddl.ModifyColumn: // as in MySQL, the new definition's spelling replaces the old one
			modify := *action
			c := &modify.Column
			c.Label = cmp.Or(c.Label, n.Capitals[c.Name], c.Name)
			actions[i] = &modify
		case *ddl.RenameColumn:
			rename := *action
			rename.Label = cmp.Or(rename.Label, n.Capitals[rename.To])
			actions[i] = &rename
		}
	}
	return actions
}
