package engine

import (
	"cmp"
	"context"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/bind"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// checkKey identifies a compiled CHECK constraint.
type checkKey struct {
	text    string
	table   ident.TableID
	version ident.SchemaVersion
	dialect int // a constraint may have the text of the one that it replaces
}

// rowCondition is a compiled condition on one row.
type rowCondition struct {
	holds            func(row []value.Value) (bool, error)
	doubts, warnings []string
	bytes            int
}

// CompileChecks reports whether the CHECK constraints of a table can be enforced: they must name
// columns of the table, and call only functions that depend on nothing but their arguments.
// It also checks the expressions of generated columns and defaults. It returns a *fault.Error.
func (e *Engine) CompileChecks(ctx context.Context, t *ddl.Table) error {
	for i := range t.Checks {
		if _, err := e.compileCheck(ctx, t, &t.Checks[i]); err != nil {
			return err
		}
	}
	return e.compileFormulas(ctx, t)
}

// Violates returns the first CHECK constraint of t that is false for a row, or nil if there is
// none. vals are in the order of t's columns.
func (e *Engine) Violates(
	ctx context.Context, t *ddl.Table, vals []value.Value,
) (*ddl.Check, error) {
	for i := range t.Checks {
		c := &t.Checks[i]
		key := checkKey{c.Expr, t.ID, t.Version, c.Dialect}
		violation, ok := e.checks.Get(key)
		if !ok {
			var err error
			if violation, err = e.compileCheck(ctx, t, c); err != nil {
				return nil, err
			}
			e.checks.Put("", key, violation)
		}
		if violated, err := violation.holds(vals); violated || err != nil {
			return c, err
		}
	}
	return nil, nil
}

// compileCheck compiles the condition under which a constraint is violated.
func (e *Engine) compileCheck(
	ctx context.Context, t *ddl.Table, c *ddl.Check,
) (*rowCondition, error) {
	x, violation := e.newExecution(ctx, &result.Env{}), &rowCondition{}
	err := x.guard(func() error {
		if err := x.scan("SELECT 1 FROM DUAL WHERE NOT (" + c.Expr + ")"); err != nil {
			return err
		}
		tree, err := syntax.Parse(x.text)
		if err != nil {
			return err
		}
		b := &expr.Builder{Frame: &x.Frame}
		condition, st := bind.Condition(b, x.text, tree, t, c)
		if err := cmp.Or(x.Err(), checkable(c, condition, st)); err != nil {
			return err
		}
		violation.doubts, violation.warnings = b.Doubts, b.Advice
		violation.holds = x.newRowProgram(b, st.Tables[0].First()).
			condition([]*expr.Expr{condition}).in(nil)
		violation.bytes = x.compiledBytes(b, violation, condition, x.Args)
		return nil
	})
	if err == nil {
		return violation, nil
	}
	f := fault.From(err)
	if c.Filter { // the flow or topic names its condition
		return nil, fault.New(f.Code, "%s", f.Message)
	}
	return nil, fault.New(f.Code, "CHECK %s: %s", c.Name, f.Message)
}

func checkable(c *ddl.Check, condition *expr.Expr, st *rel.Statement) error {
	if len(st.SessionCalls) > 0 {
		name := strings.ToUpper(st.SessionCalls[0].Name)
		if c.Filter {
			return fault.New(fault.Unsupported, "function %s is not supported here because the "+
				"condition can depend only on the change; in a flow, EVENT.owner is the row's user or "+
				"group, and EVENT.time the time", name)
		}
		return fault.New(fault.Unsupported, "function %s is not supported in a CHECK constraint "+
			"because its result does not depend only on the rows", name)
	}
	for _, t := range st.Tables {
		for i, name := range system.Columns {
			if condition.Free.Has(t.First() + len(t.Def.Columns) + i) {
				return fault.New(fault.Unsupported, "system column %s is not allowed, because its "+
					"value is assigned at commit", name)
			}
		}
	}
	return nil
}
