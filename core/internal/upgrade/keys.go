package upgrade

import "github.com/kalamdb/kalamdb-go/sql/ddl"

// RequireForKeys is Require for a table with foreign keys, a counter or the defaults of MySQL,
// all of which release 0.2 ignores.
func (g Gate) RequireForKeys(t *ddl.Table) error {
	switch {
	case len(t.ForeignKeys) > 0:
		return g.Require("foreign keys")
	case t.Counter() >= 0:
		return g.Require("AUTO_INCREMENT counters")
	case t.MySQL:
		return g.Require("compatibility = 'mysql'")
	}
	return nil
}
