package upgrade

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// RequireForColumns is Require for the options of columns and indexes that release 0.2 would
// ignore or reject.
func (g Gate) RequireForColumns(t *ddl.Table) error {
	if feature := columnFeature(t); feature != "" {
		return g.Require(feature)
	}
	return nil
}

func columnFeature(t *ddl.Table) string {
	switch {
	case t.Collated:
		return "enforced collations"
	case t.Keyless():
		return "tables without a primary key"
	case strings.HasPrefix(string(t.Name), "_"):
		return "names that start with an underscore"
	}
	for i := range t.Columns {
		switch c := &t.Columns[i]; {
		case c.Type.Collated:
			return "enforced collations"
		case c.Generated != nil:
			return "generated columns"
		case c.Default != nil && c.Default.Func == ddl.FuncExpression:
			return "expressions in DEFAULT"
		case c.Invisible:
			return "invisible columns"
		case c.Type.Restriction != nil:
			return "the type " + c.Type.SQL()
		case t.IsKey(i) && isNewKeyKind(c.Type.Kind):
			return "primary keys of type " + c.Type.Kind.SQL()
		}
	}
	for i := range t.Indexes {
		switch x := &t.Indexes[i]; {
		case !x.Ordinary():
			return x.Kind.SQL() + " indexes"
		case x.Parts != nil:
			return "descending and prefix indexes"
		case strings.HasPrefix(x.Name, "_"):
			return "names that start with an underscore"
		}
	}
	return ""
}

func isNewKeyKind(k value.Kind) bool {
	return k == value.Bool || k == value.Decimal || k == value.Bytes || k == value.Time ||
		k == value.Enum
}
