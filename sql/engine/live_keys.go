package engine

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
)

// selectedKey is a table whose whole primary key is in a query's select list.
type selectedKey struct {
	table   *ddl.Table
	outputs []int // one for each column of the key
}

// storedKeys returns predicate.Rerun.StoredKeys for a statement.
func storedKeys(st *rel.Statement) func([]value.Value, func(*ddl.Table, []byte)) {
	var keys []selectedKey
	for _, t := range st.Tables {
		if t.Def.Kind == ddl.SharedTable || t.Def.Bare != nil {
			continue // its rows are on other shards
		}
		key := selectedKey{table: t.Def}
		for _, column := range t.Key() {
			key.outputs = append(key.outputs, slices.IndexFunc(st.Outputs, func(o rel.Output) bool {
				return o.Expr.Op == expr.OpColumn && o.Expr.Index == column.Index
			}))
		}
		if len(key.outputs) > 0 && !slices.Contains(key.outputs, -1) {
			keys = append(keys, key)
		}
	}
	return func(row []value.Value, visit func(*ddl.Table, []byte)) {
		for _, key := range keys {
			if pk, ok := key.encode(row); ok {
				visit(key.table, pk)
			}
		}
	}
}

// encode returns the primary key in a result row. ok is false if an outer join found no row.
func (k selectedKey) encode(row []value.Value) (pk []byte, ok bool) {
	for i, column := range k.table.PrimaryKey {
		v := row[k.outputs[i]]
		if v.IsNull() {
			return nil, false
		}
		pk = k.table.Columns[column].Type.AppendKey(pk, v)
	}
	return pk, true
}
