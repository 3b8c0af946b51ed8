package ast

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// TableIn is like [CreateTable.Table], but applies the defaults of the namespace that the table is
// created in, which the parser does not know. It also returns warnings about clauses that have no
// effect there.
func (c *CreateTable) TableIn(ns *ddl.Namespace) (t *ddl.Table, warnings []string, err error) {
	t = c.declared()
	t.Namespace, t.MySQL = ns.Name, ns.MySQL()
	t.DecideAutoIncrement()
	t.NameChecks(c.UnnamedChecks)
	warnings = c.decideCollations(t, ns)
	if t.CounterStart != 0 && t.Counter() < 0 {
		t.CounterStart, warnings = 0, append(warnings, ddl.NoCounterWarning)
	}
	for _, k := range c.ForeignKeys {
		if warning := k.Warning(t); warning != "" {
			warnings = append(warnings, warning)
		} else if err := k.AddToNew(t); err != nil {
			return nil, nil, err
		}
	}
	return t, warnings, t.Validate()
}

// decideCollations gives the text columns of t the collations that are enforced, and returns
// warnings about the others.
func (c *CreateTable) decideCollations(t *ddl.Table, ns *ddl.Namespace) (warnings []string) {
	if c.Collated || ns.MySQL() {
		t.Collation = c.Collation
		t.EnforceCollations(ns.Collation())
		return nil
	}
	for i := range t.Columns {
		t.InheritCollation(&t.Columns[i])
	}
	return slices.Clone(c.CollationWarnings)
}
