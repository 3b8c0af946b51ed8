package typegen

import (
	"context"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// relation is a table or a view, with what a query builder needs to know of it.
type relation struct {
	namespace, name string
	readOnly        bool
	owners          string // users, groups or both; empty if the rows have no owners
	profiles        bool   // READERS = 'users'
	columns         []relationColumn
}

type relationColumn struct {
	Column
	computed  bool // generated, or the AUTHOR
	invisible bool
}

const relationsSQL = `SELECT c.table_schema, c.table_name, c.column_name,
	COALESCE(d.data_type, c.column_type), c.is_nullable, d.default_value, c.column_comment, c.extra,
	t.kind, t.author, t.owners, t.readers
FROM information_schema.columns c
LEFT JOIN system.tables t ON t.namespace = c.table_schema AND t.name = c.table_name
LEFT JOIN system.columns d ON d.namespace = c.table_schema AND d.table_name = c.table_name
	AND d.position = c.ordinal_position
WHERE c.table_schema = $1 OR ($1 = '' AND COALESCE(t.kind, '') <> 'SYSTEM')
	OR (c.table_schema = 'system' AND c.table_name IN ('groups', 'group_members'))
ORDER BY c.table_schema, c.table_name, c.ordinal_position`

// readRelations is like Read, but includes views and the system tables of groups.
func readRelations(ctx context.Context, c *client.Client, namespace string) ([]relation, error) {
	result, err := c.Query(ctx, relationsSQL, namespace)
	if fault.Is(err, fault.ColumnNotFound) { // before 0.4, a table's kind decided who owns its rows
		result, err = c.Query(ctx, strings.Replace(relationsSQL, "t.owners, t.readers",
			"CASE WHEN t.kind IN ('USER', 'STREAM') THEN 'both' END AS owners, NULL", 1), namespace)
	}
	if err != nil {
		return nil, err
	}
	var all []relation
	for _, row := range result.Rows {
		isView := row.IsNull("kind")
		if n := len(all); n == 0 || all[n-1].namespace != row.Text(0) || all[n-1].name != row.Text(1) {
			all = append(all, relation{namespace: row.Text(0), name: row.Text(1),
				readOnly: isView || row.Text(8) == "SYSTEM",
				owners:   row.Text(10), profiles: row.Text(11) == "users"})
		}
		column := relationColumn{
			Column: Column{Name: row.Text(2), Type: row.Text(3), Nullable: row.Text(4) == "YES",
				Default: row.Text(5), Comment: row.Text(6)},
			computed: strings.Contains(row.Text(7), "STORED GENERATED") ||
				strings.Contains(row.Text(7), "VIRTUAL GENERATED") ||
				strings.EqualFold(row.Text(9), row.Text(2)),
			invisible: strings.Contains(row.Text(7), "INVISIBLE"),
		}
		if isView { // information_schema has the names of types in lower case
			name, _, _ := strings.Cut(column.Type, "(")
			column.Type = strings.ToUpper(name) + column.Type[len(name):]
		}
		last := &all[len(all)-1]
		if last.namespace == "system" && namespace != "system" {
			// The server declares roles as TEXT, and all columns outside the key as nullable.
			if column.Name == "role" {
				column.Type = "ENUM('reader','writer','admin')"
			}
			if last.name == "group_members" && (column.Name == "role" || column.Name == "since") {
				column.Nullable = false
			}
		}
		last.columns = append(last.columns, column)
	}
	return all, nil
}
