package typegen

import (
	"context"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// Table is a table as its columns are declared.
type Table struct {
	Namespace, Name string
	Comment         string // "" without one
	System          bool   // of the server itself, and never written by statements
	Columns         []Column
}

// Column is a column of a table.
type Column struct {
	Name     string
	Type     string // as declared: "VARCHAR(20)"
	Nullable bool
	Default  string // the SQL of its DEFAULT, "" without one
	Comment  string // "" without one
}

const tablesSQL = `SELECT t.namespace, t.name, t.kind, t.comment, c.name AS column_name,
	c.data_type, c.nullable, c.default_value, c.comment AS column_comment
FROM system.tables t
JOIN system.columns c ON c.namespace = t.namespace AND c.table_name = t.name
WHERE t.namespace = $1 OR ($1 = '' AND t.kind <> 'SYSTEM')
ORDER BY t.namespace, t.name, c.position`

// Read returns the tables of a namespace that the caller may use, by name. Without a
// namespace they are those of all namespaces but the server's own.
func Read(ctx context.Context, c *client.Client, namespace string) ([]Table, error) {
	namespace = strings.ToLower(namespace) // as the server folds names
	result, err := c.Query(ctx, tablesSQL, namespace)
	if err != nil {
		return nil, err
	}
	var tables []Table
	for _, row := range result.Rows {
		t := Table{Namespace: row.Text(0), Name: row.Text(1), System: row.Text(2) == "SYSTEM",
			Comment: row.Text(3)}
		last := len(tables) - 1
		if last < 0 || tables[last].Namespace != t.Namespace || tables[last].Name != t.Name {
			tables = append(tables, t)
			last++
		}
		nullable, err := row.Bool("nullable")
		if err != nil {
			return nil, err
		}
		tables[last].Columns = append(tables[last].Columns, Column{Name: row.Text(4),
			Type: row.Text(5), Nullable: nullable, Default: row.Text(7), Comment: row.Text(8)})
	}
	if len(tables) > 0 {
		return tables, nil
	}
	if namespace == "" {
		return nil, fault.New(fault.TableNotFound, "there are no tables that you have access to")
	}
	return nil, fault.New(fault.TableNotFound,
		"there are no tables in namespace %q that you have access to; run SHOW NAMESPACES to "+
			"list the namespaces",
		namespace)
}
