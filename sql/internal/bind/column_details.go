package bind

import (
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// details returns the metadata that MySQL clients receive for a column of a result.
func (c *column) details() result.ColumnDetails {
	t := c.expr.Type
	d := result.ColumnDetails{Scale: t.Scale, Zoned: t.Kind == value.Timestamp}
	if stored := c.origin; stored != nil { // of a view
		d.Length, d.Coarse, d.Declared = stored.Type.Length, stored.Type.Coarse, stored.Type.Declared
		return d
	}
	if d.Computed = c.table == nil; d.Computed {
		return d
	}
	def := c.table.Def
	d.Namespace, d.Table, d.Alias, d.Column = def.Namespace, def.Name, c.table.Alias, c.name
	if c.position < len(def.Columns) {
		stored := &def.Columns[c.position]
		d.Column, d.Length, d.Coarse = stored.Shown(), stored.Type.Length, stored.Type.Coarse
		d.Declared = stored.Type.Declared
		d.PrimaryKey, d.AutoIncrement = def.IsKey(c.position), def.AutoIncrement() == c.position
	}
	return d
}
