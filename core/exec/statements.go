package exec

import (
	"context"
	"fmt"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// kind is a row of the table of statements, with what only this package has to know.
type kind struct {
	statement.Row
	own func(r *run, ctx context.Context, emit Sink) error // runs it, where the Row has no function

	inserts bool   // adds rows, whose keys are checked when they are applied
	done    string // in the answer: "3 rows inserted"
}

// own returns the statements about rows, which are run here. Who may is decided for each table.
func own() map[dialect.Kind]*kind {
	return map[dialect.Kind]*kind{
		dialect.Select:  {own: (*run).read},
		dialect.Insert:  {own: (*run).write, inserts: true, done: "inserted"},
		dialect.Replace: {own: (*run).write, inserts: true, done: "written"},
		dialect.Update:  {own: (*run).write, done: "updated"},
		dialect.Delete:  {own: (*run).write, done: "deleted"},
		dialect.Call:    {own: (*run).callProcedure, done: "affected"},

		dialect.ShowChanges: {own: (*run).read},
		dialect.UndoChanges: {own: (*run).undo, done: "restored"},

		dialect.Begin:    {own: (*run).begin},
		dialect.Commit:   {own: (*run).commit},
		dialect.Rollback: {own: (*run).rollback},

		dialect.Savepoint:           {own: (*run).savepoint},
		dialect.RollbackToSavepoint: {own: (*run).savepoint},
		dialect.ReleaseSavepoint:    {own: (*run).savepoint},

		dialect.ClearCache: {own: (*run).clearCache, Row: statement.Row{Who: access.DBA, Local: true}},
	}
}

// kinds returns all statements there are: those of this package and of others.
func kinds(others []statement.Table) map[dialect.Kind]*kind {
	all := own()
	for _, t := range others {
		for k, row := range t {
			all[k] = &kind{Row: *row}
		}
	}
	return all
}

// Row returns what there is to know of a kind of statements, nil where none is run.
func (x *Executor) Row(k dialect.Kind) *statement.Row {
	if s := x.kinds[k]; s != nil {
		return &s.Row
	}
	return nil
}

// row returns what there is to know of a statement.
func (x *Executor) row(st *dialect.Statement) *kind { return x.kind(st.Kind) }

func (x *Executor) kind(k dialect.Kind) *kind {
	if s := x.kinds[k]; s != nil {
		return s
	}
	return &kind{own: (*run).unknown}
}

func (r *run) unknown(context.Context, Sink) error {
	return fault.New(fault.Unsupported, "%s is not supported", r.st.Kind)
}

// clearCache forgets what is kept of statements. Nothing but time is lost.
func (r *run) clearCache(_ context.Context, emit Sink) error {
	plans, predicates := r.x.sessions.Plans.Clear(), r.x.SQL.ClearPredicates()
	if c, ok := r.x.SQL.(planCache); ok {
		plans += c.ClearPlans()
	}
	return emit(&Result{Message: fmt.Sprintf(
		"cache cleared: %d statement plans, %d predicates of live queries and checks",
		plans, predicates)})
}
