package mysqlschema

import (
	"cmp"
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// engineName is the storage engine that clients are told. They check it to decide whether tables
// have transactions and foreign keys.
const engineName = "InnoDB"

// The character set and collation in which views are defined.
const (
	ViewCharset   = "utf8mb4"
	ViewCollation = ddl.DefaultCollation
)

// namespaceCollation returns the collation of the tables that are created in a namespace.
func namespaceCollation(n *ddl.Namespace) string {
	if !n.MySQL() {
		return ddl.BinaryCollation
	}
	return cmp.Or(n.Collation(), ddl.DefaultCollation)
}

func schemaRows(l *Lister) (rows []row) {
	for _, n := range l.namespaces() {
		collation := namespaceCollation(n)
		rows = append(rows, row{"CATALOG_NAME": catalogName, "SCHEMA_NAME": n.Name,
			"DEFAULT_CHARACTER_SET_NAME": ddl.Charset(collation), "DEFAULT_COLLATION_NAME": collation,
			"DEFAULT_ENCRYPTION": "NO"})
	}
	return rows
}

// about returns a row that names a table or view.
func about(ns ident.NamespaceID, name string, r row) row {
	r["TABLE_CATALOG"], r["TABLE_SCHEMA"], r["TABLE_NAME"] = catalogName, ns, name
	return r
}

func createTime(t time.Time) value.Value { return result.Time(t.Truncate(time.Second)) }

// tableRows leaves sizes and the next AUTO_INCREMENT value NULL, since each owner has their own.
func tableRows(_ *Lister, t *ddl.Table) []row {
	r := about(t.Namespace, t.Shown(), row{"TABLE_TYPE": "SYSTEM VIEW", "VERSION": 10,
		"CREATE_TIME": createTime(t.Created), "CREATE_OPTIONS": "", "TABLE_COMMENT": t.Comment})
	if t.Kind != ddl.SystemTable {
		r["TABLE_TYPE"], r["ENGINE"], r["ROW_FORMAT"] = "BASE TABLE", engineName, "Dynamic"
		r["TABLE_COLLATION"] = t.CollationName()
	}
	return []row{r}
}

// partitionRows returns the one row that MySQL has for a table without partitions.
func partitionRows(_ *Lister, t *ddl.Table) []row {
	if t.Kind == ddl.SystemTable {
		return nil
	}
	return []row{about(t.Namespace, t.Shown(), row{"CREATE_TIME": createTime(t.Created),
		"PARTITION_COMMENT": "", "NODEGROUP": ""})}
}

func (l *Lister) viewTableRows(_ context.Context, v *ddl.View) []row {
	return []row{about(v.Namespace, v.Shown(), row{"TABLE_TYPE": "VIEW",
		"CREATE_TIME": createTime(v.Created), "TABLE_COMMENT": "VIEW"})}
}

func (l *Lister) viewRows(_ context.Context, v *ddl.View) []row {
	return []row{about(v.Namespace, v.Shown(), row{"VIEW_DEFINITION": v.Query, "CHECK_OPTION": "NONE",
		"IS_UPDATABLE": "NO", "DEFINER": string(v.CreatedBy) + "@%", "SECURITY_TYPE": "INVOKER",
		"CHARACTER_SET_CLIENT": ViewCharset, "COLLATION_CONNECTION": ViewCollation})}
}

// viewColumnRows returns nothing for an invalid view, as MySQL does.
func (l *Lister) viewColumnRows(ctx context.Context, v *ddl.View) []row {
	t, err := l.ViewTable(ctx, v)
	if err != nil {
		return nil
	}
	return columnRows(l, t)
}

// ViewTable returns a table with the name and the columns of a view, or an error if the view is
// invalid. It is only a description, and has no key.
func (l *Lister) ViewTable(ctx context.Context, v *ddl.View) (t *ddl.Table, err error) {
	t = &ddl.Table{Namespace: v.Namespace, Name: v.Name, Label: v.Label, Kind: ddl.SystemTable}
	if l.Views != nil {
		t.Columns, err = l.Views.ViewColumns(ctx, v, l.Rights.Catalog)
	}
	return t, err
}
