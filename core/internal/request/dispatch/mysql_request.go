package dispatch

import (
	"context"
	"errors"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/plan"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// mysqlRequest is a running statement of a MySQL session, whose mutex is held.
type mysqlRequest struct {
	*mysqlState
	manager *Manager
	login   session.Identity
	req     *Request
	sink    Sink

	previous []diagnostic // of the statement before this one
}

// runMySQL runs the statement at index i in MySQL mode.
func (c *call) runMySQL(ctx context.Context, i int) error {
	m := mysqlRequest{
		mysqlState: c.session.mysql, manager: c.m, login: c.id, req: &c.Request, sink: c.sink,
	}
	m.previous, m.diagnostics = m.diagnostics, nil
	if err := m.runStatement(ctx, &c.stmts[i]); err != nil {
		m.noteError(err)
		return fault.From(err).At(i+1, 0)
	}
	return nil
}

func (c *call) parseMySQL() ([]dialect.Statement, error) {
	req, m := &c.Request, c.session.mysql
	if len(req.Batch) > 0 || req.Atomic || req.Bind || req.RequestID != "" || req.DryRun {
		return nil, fault.New(fault.InvalidParameter, "a MySQL session accepts only SQL text and "+
			"parameters; send lists of statements, request ids and bound rows in another session")
	}
	var account memory.Account
	defer account.Close()
	text, err := c.m.admitMySQLText(c.id, m.syntax, req.SQL, &account)
	if err != nil {
		return nil, err
	}
	q := Query{text, req.Params}
	stmts, err := c.m.ParseQuery(&q, true)
	req.Params = q.Params
	switch {
	case fault.Is(err, fault.EmptySQL) && text != req.SQL: // its comments became spaces
		return nil, nil
	case err == nil && req.OneStatement && len(stmts) > 1:
		return nil, errSeveralStatements
	case err == nil && len(req.Params) > 0 && len(stmts) != 1:
		return nil, fault.New(fault.InvalidParameter,
			"parameters can only be used with a single statement, but the request has %d", len(stmts))
	}
	return stmts, err
}

func (m *mysqlRequest) runStatement(ctx context.Context, st *dialect.Statement) error {
	class := st.Kind.Info().Class
	switch {
	case m.pipesAsConcat && strings.Contains(st.Text, "||") && plan.Summarize(st.Text).HasPipes():
		return fault.New(fault.Unsupported, "|| is not supported while sql_mode has PIPES_AS_CONCAT; "+
			"use CONCAT(a, b) to join text, and OR for conditions")
	case st.Kind == dialect.MySQLControl || class == dialect.Transaction:
		if st.As != "" || st.Group != "" {
			return fault.New(fault.Unsupported, "EXECUTE cannot run a statement about the session or "+
				"its transaction; use SET kalam_user or SET kalam_group")
		}
		return m.runSessionStatement(ctx, st)
	case len(st.MySQL.Into) > 0:
		return m.selectInto(ctx, st)
	case st.Kind != dialect.Select:
	case m.maxExecutionTime > 0:
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, m.maxExecutionTime)
		defer cancel()
	}
	return m.execute(ctx, st, m.req.Params, func(res *Result) error {
		m.noteResult(st, res)
		defer m.noteWarnings(res, len(res.Warnings)) // those that arise with the rows
		if st.Kind == dialect.Select && !st.MySQL.HasLimit && m.selectLimit != math.MaxUint64 {
			res.Rows = &limitedRows{Rows: res.Rows, left: m.selectLimit}
		}
		return m.sink(res)
	})
}

// runSessionStatement runs a statement about the session or its transaction.
func (m *mysqlRequest) runSessionStatement(ctx context.Context, st *dialect.Statement) (err error) {
	res := &Result{Kind: st.Kind}
	switch n := st.Node.(type) {
	case *ast.ShowWarnings:
		m.diagnostics = m.previous
		res = m.showWarnings(n)
	case *ast.ShowVariables:
		res, err = m.showVariables(ctx, n)
	case *ast.SetVariables:
		if err = m.setVariables(ctx, n); err != nil {
			m.abortUnchosen(ctx, n)
		}
	case *ast.Do:
		_, _, err = m.queryText(ctx, "SELECT "+n.Expressions, m.req.Params, 1)
	case *ast.LockTables:
		err = m.lockTables(ctx, n)
	case *ast.UnlockTables:
		if m.tablesLocked {
			err = errors.Join(m.commitImplicitly(ctx), m.unlockTables(ctx))
		}
	case *ast.MaintenanceHint:
		if err = m.commitImplicitly(ctx); err == nil && n.Table != "" { // it must exist
			_, _, err = m.queryText(ctx, tableProbe(n.Table), nil, 0)
			err = errors.Join(err, m.commitImplicitly(ctx))
		}
	default:
		err = m.controlTransaction(ctx, st, res)
	}
	if err != nil {
		return err
	}
	if m.settings.RowCount = 0; res.Rows != nil {
		m.settings.RowCount = -1
	}
	return m.sink(res)
}

// noteResult updates the session from the result of a statement.
func (m *mysqlRequest) noteResult(st *dialect.Statement, res *Result) {
	m.noteWarnings(res, 0)
	m.settings.RowCount = res.Affected
	if res.Rows != nil && st.Kind.Info().Class != dialect.Write {
		m.settings.RowCount = -1
	}
	if res.Generated {
		m.settings.LastInsertID = res.InsertID
	}
	if res.Namespace != "" {
		m.database = res.Namespace
	}
	if n, ok := st.Node.(*ast.DropNamespace); ok && n.Name == m.database {
		m.database = ""
	}
}

// queryText runs a SELECT for the session itself; see query.
func (m *mysqlRequest) queryText(ctx context.Context, text string, params []value.Value, most int) (
	[]result.Column, [][]value.Value, error,
) {
	st, err := m.parseOwn(text)
	if err != nil {
		return nil, nil, err
	}
	columns, rows, err := m.query(ctx, st, params, most)
	return columns, rows, withoutPosition(err)
}

// parseOwn parses one statement that the session has composed.
func (m *mysqlRequest) parseOwn(text string) (*dialect.Statement, error) {
	stmts, err := m.manager.Plans.ParseMySQL(text)
	if err != nil {
		return nil, withoutPosition(err)
	}
	return &stmts[0], nil
}

// withoutPosition drops the position of an error in a text that the client did not send.
func withoutPosition(err error) error {
	if err == nil {
		return nil
	}
	e := *fault.From(err)
	e.Position = 0
	return &e
}

// query runs a SELECT and returns at most the given number of its rows.
func (m *mysqlRequest) query(
	ctx context.Context, st *dialect.Statement, params []value.Value, most int,
) (columns []result.Column, rows [][]value.Value, err error) {
	err = m.execute(ctx, st, params, func(res *Result) (err error) {
		if columns = slices.Clone(res.Columns); res.Generated {
			m.settings.LastInsertID = res.InsertID
		}
		before := len(res.Warnings)
		rows, err = result.All(ctx, &limitedRows{Rows: res.Rows, left: uint64(most)})
		m.noteWarnings(res, before)
		return err
	})
	return columns, rows, err
}

// limitedRows ends after a number of rows.
type limitedRows struct {
	result.Rows
	left uint64
}

// Next implements result.Rows.
func (r *limitedRows) Next(ctx context.Context) ([]value.Value, error) {
	if r.left == 0 {
		return nil, io.EOF
	}
	r.left--
	return r.Rows.Next(ctx)
}
