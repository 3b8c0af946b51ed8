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
type kindInfo struct {
	statement.Row
	handler func(r *run, ctx context.Context, emit Sink) error // runs it, where the Row has no function

	inserts bool   // adds rows, whose keys are checked when they are applied
	verb    string // in the answer: "3 rows inserted"
}

// own returns the statements about rows, which are run here. Who may is decided for each table.
func rowStatements() map[dialect.Kind]*kindInfo {
	return map[dialect.Kind]*kindInfo{
		dialect.Select:  {handler: (*run).read},
		dialect.Insert:  {handler: (*run).write, inserts: true, verb: "inserted"},
		dialect.Replace: {handler: (*run).write, inserts: true, verb: "written"},
		dialect.Update:  {handler: (*run).write, verb: "updated"},
		dialect.Delete:  {handler: (*run).write, verb: "deleted"},
		dialect.Call:    {handler: (*run).callProcedure, verb: "affected"},

		dialect.ShowChanges: {handler: (*run).read},
		dialect.UndoChanges: {handler: (*run).undo, verb: "restored"},

		dialect.Begin:    {handler: (*run).begin},
		dialect.Commit:   {handler: (*run).commit},
		dialect.Rollback: {handler: (*run).rollback},

		dialect.Savepoint:           {handler: (*run).savepoint},
		dialect.RollbackToSavepoint: {handler: (*run).savepoint},
		dialect.ReleaseSavepoint:    {handler: (*run).savepoint},

		dialect.ClearCache: {handler: (*run).clearCache, Row: statement.Row{Who: access.DBA, Local: true}},
	}
}

// kinds returns all statements there are: those of this package and of others.
func allKinds(others []statement.Table) map[dialect.Kind]*kindInfo {
	all := rowStatements()
	for _, t := range others {
		for k, row := range t {
			all[k] = &kindInfo{Row: *row}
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
func (x *Executor) infoOf(st *dialect.Statement) *kindInfo { return x.kindInfo(st.Kind) }

func (x *Executor) kindInfo(k dialect.Kind) *kindInfo {
	if s := x.kinds[k]; s != nil {
		return s
	}
	return &kindInfo{handler: (*run).unknown}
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
