package engine

import (
	"cmp"
	"context"
	"io"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/sqlchanges"
	"github.com/kalamdb/kalamdb-go/sql/internal/bind"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/run"
	"github.com/kalamdb/kalamdb-go/sql/internal/scan"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// execution is one run of a statement. For a query, it is also the result's rows.
type execution struct {
	run.Execution
	engine  *Engine
	text    *syntax.Text
	plan    *plan
	culprit *syntax.Culprit // nil for a cached query, which keeps its execution small

	result result.Result
	rows   run.Iterator // nil after the last row
	row    []value.Value

	firstSource [1]scan.Source // saves most statements an allocation
}

var _ result.Rows = (*execution)(nil)

func (e *Engine) newExecution(ctx context.Context, env *result.Env) *execution {
	x := &execution{engine: e}
	x.Ctx, x.Env, x.Limits, x.Sources = ctx, env, e.limits, x.firstSource[:0]
	x.Vectors = e.vectors
	return x
}

// blame returns the description of the part of the statement that an error is about.
func (x *execution) blame() *syntax.Culprit {
	if x.culprit == nil {
		x.culprit = new(syntax.Culprit)
	}
	return x.culprit
}

// guard calls work and turns a panic into an error. After an error, the execution is closed.
func (x *execution) guard(work func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = x.engine.panicked(p)
		}
		if err != nil {
			err = x.fail(err)
		}
	}()
	return work()
}

// fail closes the execution, and returns err as a *fault.Error with its position.
func (x *execution) fail(err error) error {
	x.rows = nil
	closing := x.Execution.Close()
	f := fault.From(cmp.Or(err, closing))
	if x.text != nil {
		f = x.text.Locate(f, x.Env.Params, *x.blame())
	}
	x.Fail(f)
	return f
}

// start runs a write, or opens the rows of a query.
func (x *execution) start() error {
	p := x.plan
	x.result.SetsInsertID = p.statement.SetsInsertID
	x.result.HintWarnings = x.hintWarnings(p.statement)
	if x.result.SetsInsertID && (x.Env.MySQL == nil || x.Env.InProcedure) {
		return bind.ErrSetsInsertID()
	}
	if x.Env.InLiveCall {
		if err := checkUnchanging(p.statement); err != nil {
			return err
		}
	}
	for _, call := range p.statement.SessionCalls {
		if call.Name == "group_role" && x.Env.GroupRole == "" {
			if err := x.Env.LoadGroupRole(); err != nil {
				return err
			}
		}
	}
	if err := x.openGroup(p.statement); err != nil {
		return err
	}
	x.Start(p.layout)
	if err := x.requireEmbeddings(); err != nil {
		return err
	}
	if err := x.openPast(); err != nil {
		return err
	}
	if p.statement.SearchesFiles {
		if err := x.OpenFileSearch(); err != nil {
			return err
		}
	}
	x.result.Rows, x.result.RowsRead = x, x.rowsRead
	if p.write != nil {
		x.result.Columns = x.columns(p.write.Returning)
		defer x.noteAssignedInsertID()
		err := p.write.Run(&x.Execution, x.text.Cells, &x.result, x.blame())
		x.result.HintWarnings = append(slices.Clip(x.result.HintWarnings), x.Warnings...)
		return cmp.Or(err, x.Execution.Close())
	}
	if x.Env.MySQL != nil {
		x.MaxRowsRead = x.Env.MySQL.MaxJoinSize
	}
	x.result.Columns, x.Warnings = x.columns(p.statement.Outputs), p.statement.Warnings
	x.result.Warnings = &x.Warnings
	x.rows, x.row = p.query.New(&x.Execution), make([]value.Value, len(p.outputs))
	x.rows.Open()
	return x.Err()
}

// hintWarnings returns those of a plan, and one about this text, whose strings the plan lacks.
func (x *execution) hintWarnings(st *rel.Statement) []string {
	if !x.text.DropsBackslash || x.Env.MySQL != nil {
		return st.HintWarnings
	}
	return append(slices.Clip(st.HintWarnings), sqlchanges.DroppedBackslash)
}

// noteAssignedInsertID reports the value of LAST_INSERT_ID(expr), unless an id was generated.
func (x *execution) noteAssignedInsertID() {
	if id, counts := x.Env.AssignedInsertID, &x.result.Counts; id != nil && !counts.Generated {
		counts.InsertID, counts.Generated = *id, true
	}
}

func (x *execution) rowsRead() int64 { return x.RowsRead }

// columns returns the visible columns of a result, with the names that they have in this text.
func (x *execution) columns(outputs []rel.Output) []result.Column {
	if len(outputs) == 0 {
		return nil
	}
	columns := make([]result.Column, 0, len(outputs))
	for i := range outputs {
		out := &outputs[i]
		if out.Hidden {
			break
		}
		if columns = append(columns, out.Column); out.Span != (syntax.Span{}) {
			columns[i].Name = x.text.Name(out.Span)
		}
		if x.Env.MySQL != nil {
			columns[i].Details = &out.Details
		}
	}
	return columns
}

// Next implements result.Rows.
func (x *execution) Next(ctx context.Context) (row []value.Value, err error) {
	if x.rows == nil {
		return nil, cmp.Or(x.Err(), io.EOF)
	}
	defer func() {
		if p := recover(); p != nil {
			row, err = nil, x.fail(x.engine.panicked(p))
		}
	}()
	x.Ctx = ctx
	x.Fail(ctx.Err())
	found := x.rows.Next()
	if x.CheckRowsRead(); found {
		for i, eval := range x.plan.outputs {
			x.row[i] = eval(&x.Frame)
		}
	}
	switch {
	case x.Err() != nil:
		return nil, x.fail(x.Err())
	case !found:
		x.rows = nil
		x.noteAssignedInsertID()
		return nil, io.EOF
	}
	return x.row, nil
}

// Close implements result.Rows.
func (x *execution) Close() error {
	x.rows = nil
	if err := x.Execution.Close(); err != nil {
		return fault.From(err)
	}
	return nil
}
