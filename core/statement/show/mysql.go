package show

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/mysqlschema"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// As in MySQL, SHOW is a query on a table of information_schema. The statement finds the rows that
// it is about, and the query engine renames their columns and evaluates LIKE or WHERE.

// listingScope says which rows of its table a SHOW is about.
type listingScope int

const (
	wholeServer listingScope = iota
	oneNamespace
	oneTable
)

// listing defines a SHOW statement.
type listing struct {
	table string
	scope listingScope
	// columns are "COLUMN:Label" or, if both are the same but for case, "Label". One that starts
	// with + is shown only with FULL. LIKE applies to the first.
	columns string
	orderBy string
}

var listings = map[dialect.Kind]listing{
	dialect.ShowNamespaces: {"schemata", wholeServer, "SCHEMA_NAME:Database", "1"},
	dialect.ShowTables:     {"tables", oneNamespace, "TABLE_NAME:Tables_in_,+Table_type", "1"},
	dialect.DescribeTable: {"columns", oneTable, "COLUMN_NAME:Field,COLUMN_TYPE:Type," +
		"+COLLATION_NAME:Collation,IS_NULLABLE:Null,COLUMN_KEY:Key,COLUMN_DEFAULT:Default,Extra," +
		"+Privileges,+COLUMN_COMMENT:Comment", ""},
	dialect.ShowIndexes: {"statistics", oneTable, "TABLE_NAME:Table,Non_unique,INDEX_NAME:Key_name," +
		"Seq_in_index,Column_name,Collation,Cardinality,Sub_part,Packed,NULLABLE:Null,Index_type," +
		"Comment,Index_comment,IS_VISIBLE:Visible,Expression", ""},
	dialect.ShowTableStatus: {"tables", oneNamespace, "TABLE_NAME:Name,Engine,Version,Row_format," +
		"TABLE_ROWS:Rows,Avg_row_length,Data_length,Max_data_length,Index_length,Data_free," +
		"Auto_increment,Create_time,Update_time,Check_time,TABLE_COLLATION:Collation,Checksum," +
		"Create_options,TABLE_COMMENT:Comment", "1"},
	dialect.ShowTriggers: {"triggers", oneNamespace, "TRIGGER_NAME:Trigger,EVENT_MANIPULATION:Event," +
		"EVENT_OBJECT_TABLE:Table,ACTION_STATEMENT:Statement,ACTION_TIMING:Timing,Created,sql_mode," +
		"Definer,character_set_client,collation_connection,DATABASE_COLLATION:Database Collation", ""},
	dialect.ShowEvents: {"events", oneNamespace, "EVENT_SCHEMA:Db,EVENT_NAME:Name,Definer," +
		"TIME_ZONE:Time zone,EVENT_TYPE:Type,EXECUTE_AT:Execute at,INTERVAL_VALUE:Interval value," +
		"INTERVAL_FIELD:Interval field,Starts,Ends,Status,Originator,character_set_client," +
		"collation_connection,DATABASE_COLLATION:Database Collation", ""},
	dialect.ShowRoutineStatus: {"routines", wholeServer, "ROUTINE_SCHEMA:Db,ROUTINE_NAME:Name," +
		"ROUTINE_TYPE:Type,EXTERNAL_LANGUAGE:Language,Definer,LAST_ALTERED:Modified,Created," +
		"Security_type,ROUTINE_COMMENT:Comment,character_set_client,collation_connection," +
		"DATABASE_COLLATION:Database Collation", ""},
	dialect.ShowCollation: {"collations", wholeServer, "COLLATION_NAME:Collation," +
		"CHARACTER_SET_NAME:Charset,Id,IS_DEFAULT:Default,IS_COMPILED:Compiled,Sortlen," +
		"Pad_attribute", ""},
	dialect.ShowCharacterSet: {"character_sets", wholeServer, "CHARACTER_SET_NAME:Charset," +
		"Description,DEFAULT_COLLATE_NAME:Default collation,Maxlen", ""},
	dialect.ShowEngines: {"engines", wholeServer,
		"Engine,Support,Comment,Transactions,XA,Savepoints", ""},
}

// mysqlShow answers SHOW with MySQL's columns.
type mysqlShow struct{ views mysqlschema.ViewDescriber }

// WithMySQL adds MySQL's statements to the table that [Statements] returned. A statement that both
// have gets MySQL's columns in a MySQL session, and if it uses a clause that only MySQL has.
// engine is the query engine; views have no columns unless it can describe them.
func WithMySQL(statements statement.Table, engine any) statement.Table {
	var s mysqlShow
	s.views, _ = engine.(mysqlschema.ViewDescriber)
	for kind := range listings {
		native := statements[kind]
		statements[kind] = &statement.Row{
			Run: func(ctx context.Context, c *statement.Call) (*statement.Answer, error) {
				if n := mysqlForm(c); n != nil {
					return s.list(ctx, c, n)
				}
				if n, ok := c.Statement.Node.(*ast.DescribeTable); ok && !n.History {
					if v := c.View(&n.TableRef); v != nil {
						return s.describeView(ctx, c, v)
					}
				}
				return native.Run(ctx, c)
			}}
	}
	statements[dialect.ShowCreateTable] = &statement.Row{Run: statement.Run(s.createTable)}
	statements[dialect.ShowCreateView] = &statement.Row{Run: statement.Run(createView)}
	statements[dialect.ShowCreateDatabase] = &statement.Row{Run: statement.Run(createDatabase)}
	return statements
}

// mysqlForm returns the statement if it is to have MySQL's columns, and nil otherwise.
func mysqlForm(c *statement.Call) *ast.ShowCatalog {
	if n, ok := c.Statement.Node.(*ast.ShowCatalog); ok || c.MySQL == nil {
		return n
	}
	switch n := c.Statement.Node.(type) {
	case *ast.ShowNamespaces:
		return &ast.ShowCatalog{}
	case *ast.ShowTables:
		return &ast.ShowCatalog{Namespace: n.Namespace}
	case *ast.ShowIndexes:
		return &ast.ShowCatalog{Namespace: n.Namespace, Name: n.Name}
	case *ast.DescribeTable:
		if !n.History {
			return &ast.ShowCatalog{Namespace: n.Namespace, Name: n.Name}
		}
	}
	return nil
}

func (s mysqlShow) lister(c *statement.Call) *mysqlschema.Lister {
	return &mysqlschema.Lister{Rights: c.Rights(), Views: s.views, Session: c.MySQL}
}

// selector is implemented by the statement.Runner of core/exec.
type selector interface {
	SelectFrom(ctx context.Context, query string, rows [][]value.Value) (exec.Table, error)
}

func (s mysqlShow) list(ctx context.Context, c *statement.Call, n *ast.ShowCatalog) (
	*statement.Answer, error,
) {
	runner, ok := c.Runner.(selector)
	if !ok {
		return nil, fault.New(fault.Unsupported, "%s is not supported here", c.Statement.Kind)
	}
	def, lister := listings[c.Statement.Kind], s.lister(c)
	if err := restrict(ctx, lister, c, n, def.scope); err != nil {
		return nil, err
	}
	rows, err := lister.Rows(ctx, catalog.InformationTable(def.table))
	if err != nil {
		return nil, err
	}
	t, err := runner.SelectFrom(ctx, def.query(n, lister.Namespace), rows)
	if err != nil {
		return nil, err
	}
	k := c.Statement.Kind
	if n.Like != nil && (k == dialect.ShowTables || k == dialect.ShowNamespaces) {
		t.Columns[0].Name += " (" + *n.Like + ")"
	}
	return &statement.Answer{Columns: t.Columns, Rows: result.Given(t.Rows)}, nil
}

// restrict makes a lister list what the statement names, which must exist.
func restrict(ctx context.Context, l *mysqlschema.Lister, c *statement.Call, n *ast.ShowCatalog,
	scope listingScope,
) error {
	if scope == wholeServer {
		return nil
	}
	namespace, err := findNamespace(c, n.Namespace)
	if err != nil {
		return err
	}
	if l.Namespace = namespace.Name; scope == oneNamespace {
		return nil
	}
	ref := &ast.TableRef{Namespace: l.Namespace, Name: n.Name}
	if v := c.View(ref); v != nil {
		l.Name = v.Name
		_, err := viewTable(ctx, l, v)
		return err
	}
	t, err := c.Table(ref)
	if err == nil {
		l.Name = t.Name
	}
	return err
}

func findNamespace(c *statement.Call, named ident.NamespaceID) (*ddl.Namespace, error) {
	name, err := c.In(named)
	if err != nil {
		return nil, fault.From(err).WithMySQL(fault.MySQLNoDatabase)
	}
	if name == system.Standard {
		return mysqlschema.InformationSchema, nil
	}
	if name == system.MySQL {
		return mysqlschema.MySQLDatabase, nil
	}
	if n, ok := c.Rights().Catalog.Namespace(name); ok {
		return n, nil
	}
	return nil, statement.NoNamespace(name)
}

// query returns the SELECT that answers the statement n.
func (def listing) query(n *ast.ShowCatalog, ns ident.NamespaceID) string {
	var items, labels []string
	for column := range strings.SplitSeq(def.columns, ",") {
		column, onlyFull := strings.CutPrefix(column, "+")
		if onlyFull && !n.Full {
			continue
		}
		name, label, _ := strings.Cut(column, ":")
		if label = cmp.Or(label, name); label == "Tables_in_" {
			label += string(ns)
		}
		labels = append(labels, quote.Ident(label))
		items = append(items, quote.Ident(name)+" AS "+quote.Ident(label))
	}
	query := fmt.Sprintf("SELECT * FROM (SELECT %s FROM %s.%s) AS listed", strings.Join(items, ", "),
		system.Standard, catalog.MySQLPrefix+def.table)
	if n.Like != nil {
		query += " WHERE " + labels[0] + " LIKE " + quote.String(*n.Like)
	} else if n.Where != "" {
		query += " WHERE (" + n.Where + ")"
	}
	if def.orderBy != "" {
		query += " ORDER BY " + def.orderBy
	}
	return query
}
