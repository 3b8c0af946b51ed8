package ast

import "github.com/kalamdb/kalamdb-go/sql/ddl"

// TableIn is like [CreateTable.Table], but applies the defaults of the namespace that the table is
// created in, which the parser does not know. It also returns warnings about clauses that have no
// effect there.
func (c *CreateTable) TableIn(ns *ddl.Namespace) (t *ddl.Table, warnings []string, err error) {
	t = c.declared()
	t.Namespace, t.MySQL = ns.Name, ns.MySQL()
	t.DecideAutoIncrement()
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
