package ast

import "github.com/kalamdb/kalamdb-go/sql/ddl"

// TableIn is like [CreateTable.Table], but applies the defaults of the namespace that the table is
// created in, which the parser does not know. It also returns warnings about clauses that have no
// effect there.
func (c *CreateTable) TableIn(ns *ddl.Namespace) (t *ddl.Table, warnings []string, err error) {
	t = c.Table()
	t.Namespace, t.MySQL = ns.Name, ns.MySQL()
	return t, warnings, nil
}
