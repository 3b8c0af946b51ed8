// Package mysqlschema describes the catalogue as MySQL 8.4 does: it makes the rows of the tables
// of information_schema, and the text of SHOW CREATE. Package catalog defines their columns, and
// package show answers SHOW from these rows.
//
// It lists only the tables and views that the caller may know of, and reads no rows of them. It
// has no state and starts no goroutines.
package mysqlschema

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// ViewDescriber finds the columns of views. sql/engine.Engine implements it.
type ViewDescriber interface {
	ViewColumns(ctx context.Context, v *ddl.View, s *catalog.Snapshot) ([]ddl.Column, error)
}

// Lister makes rows for one caller.
type Lister struct {
	Rights *access.Rights
	Views  ViewDescriber // nil lists views without their columns

	// Namespace and Name restrict the rows to one namespace, and to one table or view of it. ""
	// means all.
	Namespace ident.NamespaceID
	Name      ident.TableName
	// Session is nil unless the rows answer a SHOW statement in a MySQL session.
	Session *result.MySQLSession
}

// row has the values of a row by the names of their columns. Those that it lacks are NULL.
type row map[string]any

// catalogName is the one catalogue that MySQL has.
const catalogName = "def"

// tableListings make the rows that describe one table.
var tableListings = map[system.Table]func(*Lister, *ddl.Table) []row{
	"TABLES": tableRows, "COLUMNS": columnRows, "STATISTICS": statisticsRows,
	"TABLE_CONSTRAINTS": constraintRows, "KEY_COLUMN_USAGE": keyColumnRows,
	"REFERENTIAL_CONSTRAINTS": referentialRows, "CHECK_CONSTRAINTS": checkRows,
	"PARTITIONS": partitionRows,
}

// viewListings make the rows that describe one view.
var viewListings = map[system.Table]func(*Lister, context.Context, *ddl.View) []row{
	"TABLES": (*Lister).viewTableRows, "COLUMNS": (*Lister).viewColumnRows,
	"VIEWS": (*Lister).viewRows,
}

// serverListings make all rows of a table. A table that is in none of the three maps is empty.
var serverListings = map[system.Table]func(*Lister) []row{
	"SCHEMATA": schemaRows, "COLLATIONS": collationRows, "CHARACTER_SETS": characterSetRows,
	"COLLATION_CHARACTER_SET_APPLICABILITY": collationRows, "ENGINES": engineRows,
	"KEYWORDS": keywordRows,
}

// Rows returns the rows of def, a table of information_schema.
func (l *Lister) Rows(ctx context.Context, def *ddl.Table) (rows [][]value.Value, err error) {
	name := system.Table(def.Name)
	add := func(list []row) {
		for _, r := range list {
			rows = append(rows, r.values(def))
		}
	}
	if list := serverListings[name]; list != nil {
		add(list(l))
		return rows, nil
	}
	ofTable, ofView := tableListings[name], viewListings[name]
	for _, n := range l.namespaces() {
		for _, t := range l.tables(n) {
			if ofTable != nil {
				add(ofTable(l, t))
			}
			fair.Yield(ctx)
		}
		for _, v := range n.SortedViews() {
			if ofView != nil && (l.Name == "" || l.Name == v.Name) && l.Rights.MaySeeView(v) {
				add(ofView(l, ctx, v))
			}
			fair.Yield(ctx)
		}
		if err := ctx.Err(); err != nil { // the rows of a view may be missing then
			return nil, fault.From(err)
		}
	}
	return rows, nil
}

// InformationSchema stands for the namespace information_schema, which has no definition.
var InformationSchema = &ddl.Namespace{Name: system.Standard}

// MySQLDatabase stands for the empty database mysql. mysqldump --all-databases writes nothing
// unless SHOW DATABASES lists it.
var MySQLDatabase = &ddl.Namespace{
	Name: system.MySQL, Options: map[string]string{ddl.OptionCompatibility: ddl.CompatibilityMySQL},
}

func (l *Lister) namespaces() []*ddl.Namespace {
	all := append([]*ddl.Namespace{InformationSchema}, l.Rights.Catalog.Namespaces()...)
	if l.Session != nil {
		all = append(all, MySQLDatabase)
	}
	return slices.DeleteFunc(all, func(n *ddl.Namespace) bool {
		if l.Namespace != "" {
			return n.Name != l.Namespace
		}
		// A dump leaves out only MySQL's own system databases, and would fail on ours.
		return n.Name == system.Namespace && l.Session != nil && l.Session.Dumping
	})
}

func (l *Lister) tables(n *ddl.Namespace) []*ddl.Table {
	if t := l.Rights.Catalog.Temporary(n.Name, l.Name); t != nil {
		return []*ddl.Table{t}
	}
	all := l.Rights.Catalog.Tables(n.Name)
	if n == InformationSchema {
		all = catalog.InformationTables()
	}
	return slices.DeleteFunc(all, func(t *ddl.Table) bool {
		return l.Name != "" && t.Name != l.Name || !l.Rights.MaySee(t)
	})
}

func (r row) values(def *ddl.Table) []value.Value {
	values := make([]value.Value, len(def.Columns))
	for i := range def.Columns {
		switch v := r[def.Columns[i].Label].(type) {
		case string:
			values[i] = value.NewText(v)
		case ident.NamespaceID:
			values[i] = result.Text(v)
		case ident.TableName:
			values[i] = result.Text(v)
		case int:
			values[i] = value.NewBigInt(int64(v))
		case value.Value:
			values[i] = v
		}
	}
	return values
}

func yesNo(b bool) string {
	if b {
		return "YES"
	}
	return "NO"
}
