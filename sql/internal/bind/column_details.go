package bind

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// timePrecision has the fields of [ddl.Type] that decide how many digits of a second a time shows.
// It is zero if that is not declared.
type timePrecision struct {
	coarse   int
	declared string
}

// castPrecision returns the precision of an expression that is a cast to TIME or DATETIME.
func castPrecision(e syntax.Expr) timePrecision {
	cast, ok := e.(*syntax.Cast)
	if !ok || cast.Type.Kind != value.Time && cast.Type.Kind != value.DateTime {
		return timePrecision{}
	}
	digits := min(max(cast.Type.Length, 0), ddl.SecondDigits)
	return timePrecision{coarse: ddl.SecondDigits - digits,
		declared: fmt.Sprintf("%s(%d)", strings.ToLower(cast.Type.Kind.SQL()), digits)}
}

func (c *column) timePrecision() timePrecision {
	if stored := c.stored(); stored != nil && c.expr.Type.IsTemporal() {
		return timePrecision{stored.Type.Coarse, stored.Type.Declared}
	}
	return c.time
}

// details returns the metadata that MySQL clients receive for a column of a result.
func (c *column) details() result.ColumnDetails {
	t := c.expr.Type
	d := result.ColumnDetails{Scale: t.Scale, Zoned: t.Kind == value.Timestamp}
	if stored := c.origin; stored != nil { // of a view
		d.Length, d.Coarse, d.Declared = stored.Type.Length, stored.Type.Coarse, stored.Type.Declared
		d.Alias = c.subquery
		return d
	}
	if d.Computed = c.table == nil; d.Computed {
		d.Alias, d.Coarse, d.Declared = c.subquery, c.time.coarse, c.time.declared
		return d
	}
	def := c.table.Def
	d.Namespace, d.Table, d.Column = def.Namespace, def.Name, c.name
	d.Alias = cmp.Or(c.table.Label, c.table.Alias)
	if c.position < len(def.Columns) {
		stored := &def.Columns[c.position]
		d.Column, d.Length, d.Coarse = stored.Shown(), stored.Type.Length, stored.Type.Coarse
		d.Declared = stored.Type.Declared
		d.PrimaryKey, d.AutoIncrement = def.IsKey(c.position), def.AutoIncrement() == c.position
	}
	return d
}
