package mcpserver

import (
	"cmp"
	"context"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// statement is one SQL statement and its arguments.
type statement struct {
	sql              string
	params           []any
	namespace, group string
	requestID, label string
	mayWrite, dryRun bool
}

// run runs a statement as the caller.
func (c *toolCall) run(ctx context.Context, st statement, sink engine.Sink) (err error) {
	id, req := c.id, c.base
	id.ReadOnly = id.ReadOnly || !st.mayWrite
	if st.group != "" {
		if id.Group != "" && string(id.Group) != st.group {
			return fault.New(fault.InvalidParameter,
				"this connection is set to the group %s; omit the argument group", id.Group)
		}
		if id.Group, err = ident.ParseGroupID(st.group); err != nil {
			return err
		}
	}
	if err := refuseRounded(st.params); err != nil {
		return err
	}
	if req.Params, err = value.InferAll(st.params); err != nil {
		return err
	}
	req.SQL, req.RequestID, req.JSONParams, req.OneStatement = st.sql, st.requestID, true, true
	req.Label, req.DryRun = st.label, st.dryRun
	req.Namespace = ident.NamespaceID(strings.ToLower(st.namespace))
	return c.Engine.Execute(ctx, id, req, sink)
}

// runCapped runs a statement and returns as much of its result as the limits allow.
func (c *toolCall) runCapped(ctx context.Context, st statement, maxRows int) (*output, error) {
	out := newOutput(c.MaxBytes)
	out.DryRun = st.dryRun
	err := c.run(ctx, st, func(res *engine.Result) error { return out.fill(ctx, res, maxRows) })
	return out, err
}

// readCatalog returns the rows of a statement about one table, whose size the schema bounds.
func (c *toolCall) readCatalog(ctx context.Context, sql string, params ...any) (
	rows [][]value.Value, err error,
) {
	err = c.run(ctx, statement{sql: sql, params: params}, func(res *engine.Result) (err error) {
		rows, err = result.All(ctx, res.Rows)
		return err
	})
	return rows, err
}

// rowLimit returns how many rows to return, given the argument with the name.
func (c *toolCall) rowLimit(name string, asked *int, byDefault int) (int, error) {
	switch {
	case asked == nil:
		return min(byDefault, c.MaxRows), nil
	case *asked < 1:
		return 0, fault.New(fault.InvalidParameter, "%s must be at least 1", name)
	}
	return min(*asked, c.MaxRows), nil
}

// tableName is a table's namespace and name, in lower case.
type tableName struct{ namespace, name string }

func parseTableName(table, defaultNamespace string) (tableName, error) {
	namespace, name, qualified := strings.Cut(table, ".")
	if !qualified {
		namespace, name = defaultNamespace, table
	}
	if namespace == "" || name == "" {
		return tableName{}, fault.New(fault.InvalidParameter,
			"table must be a name such as chat.messages, but is %q; list_tables shows the names",
			fault.Excerpt(table, 64))
	}
	return tableName{strings.ToLower(namespace), strings.ToLower(name)}, nil
}

func (t tableName) sql() string { return quote.Ident(t.namespace) + "." + quote.Ident(t.name) }

type listTablesArguments struct {
	Namespace string `json:"namespace"`
}

// listTablesSQL joins two tables because only the first has views, and only the second has kinds.
const listTablesSQL = `SELECT CONCAT(i.table_schema, '.', i.table_name) AS "table",
	COALESCE(s.kind, i.table_type) AS kind, s.comment
	FROM information_schema.tables i
	LEFT JOIN system.tables s ON s.namespace = i.table_schema AND s.name = i.table_name
	WHERE i.table_schema = $1 OR $1 = '' AND i.table_schema NOT IN ('system', 'information_schema')
	ORDER BY i.table_schema, i.table_name`

func (c *toolCall) listTables(ctx context.Context, a *listTablesArguments) (*output, error) {
	st := statement{sql: listTablesSQL, params: []any{strings.ToLower(a.Namespace)}}
	return c.runCapped(ctx, st, c.MaxRows)
}

type describeTableArguments struct {
	Table     string `json:"table"`
	Namespace string `json:"namespace"`
}

func (c *toolCall) describeTable(ctx context.Context, a *describeTableArguments) (*output, error) {
	table, err := parseTableName(a.Table, a.Namespace)
	if err != nil {
		return nil, err
	}
	out, err := c.runCapped(ctx, statement{sql: "DESCRIBE " + table.sql()}, c.MaxRows)
	if err != nil {
		return nil, err
	}
	if out.Truncated {
		out.Note = "not all columns are shown; read the rest from information_schema.columns"
	}
	if table.namespace == "system" || table.namespace == "information_schema" {
		return out, nil // built-in tables have no CREATE statement
	}
	rows, err := c.readCatalog(ctx, "SHOW CREATE TABLE "+table.sql())
	switch {
	case fault.Is(err, fault.TableNotFound): // a view
	case err != nil:
		return nil, err
	case len(rows) > 0:
		out.setDefinition(rows[0][1].Str())
	}
	return out, nil
}

type queryArguments struct {
	SQL       string `json:"sql"`
	Params    []any  `json:"params"`
	Namespace string `json:"namespace"`
	Group     string `json:"group"`
	MaxRows   *int   `json:"max_rows"`
}

func (c *toolCall) query(ctx context.Context, a *queryArguments) (*output, error) {
	maxRows, err := c.rowLimit("max_rows", a.MaxRows, c.MaxRows)
	if err != nil {
		return nil, err
	}
	st := statement{sql: a.SQL, params: a.Params, namespace: a.Namespace, group: a.Group}
	out, err := c.runCapped(ctx, st, maxRows)
	return out, explainTransactions(a.SQL, err)
}

type executeArguments struct {
	SQL       string `json:"sql"`
	Params    []any  `json:"params"`
	Namespace string `json:"namespace"`
	Group     string `json:"group"`
	RequestID string `json:"request_id"`
	Label     string `json:"label"`
	DryRun    bool   `json:"dry_run"`
}

var errNoWrites = fault.New(fault.PermissionDenied, "this server does not allow changes over MCP; "+
	"use the tool query to read, or ask its operator to set mcp.writes")

func (c *toolCall) execute(ctx context.Context, a *executeArguments) (*output, error) {
	if !c.Writes {
		return nil, errNoWrites
	}
	if err := cmp.Or(refuseSecrets(c.id.Role, a.SQL), refuseApprovals(a.SQL)); err != nil {
		return nil, err
	}
	label, err := c.labelFor(a)
	if err != nil {
		return nil, err
	}
	out, err := c.runCapped(ctx, statement{
		sql: a.SQL, params: a.Params, namespace: a.Namespace, group: a.Group,
		requestID: a.RequestID, label: label, mayWrite: true, dryRun: a.DryRun,
	}, c.MaxRows)
	// The row of an undo has its label.
	if out.AffectedRows != nil && !a.DryRun && out.kind != dialect.UndoChanges {
		c.reportLabel(out, label)
	}
	return out, explainTransactions(a.SQL, err)
}
