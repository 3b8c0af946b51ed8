package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// Explain describes how Run would run a SELECT, and checks the same rights. It reads no rows
// unless env.Analyze is set; then it runs the statement and reports what each step cost.
func (e *Engine) Explain(ctx context.Context, st *dialect.Statement, env *result.Env) (
	steps []result.Step, err error,
) {
	x, began := e.newExecution(ctx, env), time.Now()
	err = x.guard(func() error {
		if err := x.scan(st.Text); err != nil {
			return err
		}
		c, err := x.compile(env.Analyze)
		if err != nil {
			return err
		}
		if x.plan.write != nil {
			return fault.New(fault.Unsupported, "EXPLAIN supports only SELECT")
		}
		var totals []result.Step
		if !env.Analyze {
			x.Start(x.plan.layout)
		} else if totals, err = x.analyze(began); err != nil {
			return err
		}
		steps = append(c.Explain(&x.Execution, x.plan.query, x.plan.statement.Exprs()), totals...)
		for _, warning := range x.plan.statement.HintWarnings {
			steps = append(steps, result.Step{Text: "Warning: " + warning})
		}
		return cmp.Or(x.Err(), x.Close())
	})
	if err != nil {
		return nil, err
	}
	return steps, nil
}

// analyze runs the query and returns its totals.
func (x *execution) analyze(began time.Time) ([]result.Step, error) {
	err, rows := x.start(), -1
	for ; err == nil; rows++ {
		_, err = x.Next(x.Ctx)
	}
	if !errors.Is(err, io.EOF) {
		return nil, err
	}
	totals := []result.Step{
		{Text: fmt.Sprintf("Rows: %d", rows)},
		{Text: fmt.Sprintf("Rows read: %d", x.RowsRead)},
	}
	if x.KeysRead > 0 {
		totals = append(totals, result.Step{Text: fmt.Sprintf("Keys counted or merged: %d", x.KeysRead)})
	}
	milliseconds := float64(time.Since(began).Microseconds()) / 1000
	return append(totals, result.Step{Text: fmt.Sprintf("Time: %.3f ms", milliseconds)}), nil
}

// Description is the interface of a statement.
type Description struct {
	// Params has the kind of value that each parameter is compared with or assigned to, or
	// value.Null if any kind will do.
	Params []value.Kind
	// Columns are those of the result. The kind of a column that is computed from a parameter
	// may depend on the kind of the value that is passed.
	Columns []result.Column
}

// Describe returns the parameters and columns of a statement without running it. It checks the
// same rights as Run, and ignores env.Params and env.View.
func (e *Engine) Describe(ctx context.Context, st *dialect.Statement, env *result.Env) (
	d Description, err error,
) {
	local := *env
	local.Lock = func(*ddl.Table, ident.UserID, []byte, clock.Seq) {}
	x := e.newExecution(ctx, &local)
	err = x.guard(func() (err error) {
		if x.text, err = syntax.Scan(st.Text); err != nil {
			return err
		}
		local.Params = make([]value.Value, x.text.Params)
		if x.Args, err = x.text.Args(local.Params); err != nil {
			return err
		}
		_, bound, err := x.bind()
		if err != nil {
			return err
		}
		for _, t := range bound.Params {
			d.Params = append(d.Params, t.Kind)
		}
		if d.Columns = x.columns(bound.Outputs); bound.Write != nil {
			d.Columns = x.columns(bound.Write.Returning)
		}
		return nil
	})
	return d, err
}
