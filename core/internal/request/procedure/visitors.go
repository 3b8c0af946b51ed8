package procedure

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/steps"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// AdmitsVisitors reports whether anyone may call the procedure, with or without an account.
func (d *Definition) AdmitsVisitors() bool {
	return slices.Contains(d.Grants, principal.VisitorGrantee)
}

// CallersTable returns a table of which a step uses the caller's rows or groups, or nil.
func (d *Definition) CallersTable(p *Program, c *catalog.Snapshot) *ddl.Table {
	for i := range p.Steps {
		for _, parts := range p.Steps[i].tables {
			if len(parts) == 3 && !slices.Contains([]string{"user", "groups", "@members"}, parts[1]) {
				continue
			}
			if t, err := c.Table(steps.TableName(parts, d.Namespace)); err == nil && t.PerUser() {
				return t
			}
		}
	}
	return nil
}
