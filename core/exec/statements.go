package exec

import (
	"context"
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// kindInfo describes one kind of statement: its statement.Row, and this package's additions.
type kindInfo struct {
	statement.Row
	// handler runs the statement if this package implements it, and is nil otherwise.
	handler func(r *run, ctx context.Context, emit Sink) error

	inserts bool   // the statement adds rows, whose keys are checked when they are applied
	verb    string // for the result's message, as in "3 rows inserted"
}

// rowStatements returns the statements that this package runs itself. Their rights are checked for
// each table, not for the kind of statement.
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

		dialect.CopyFile: {handler: (*run).copyFile, verb: "copied", Row: statement.Row{
			Who: access.Makers, Timeout: func(dialect.Node) time.Duration { return copyFileTimeout }}},

		dialect.Begin:    {handler: (*run).begin},
		dialect.Commit:   {handler: (*run).commit},
		dialect.Rollback: {handler: (*run).rollback},

		dialect.Savepoint:           {handler: (*run).savepoint},
		dialect.RollbackToSavepoint: {handler: (*run).savepoint},
		dialect.ReleaseSavepoint:    {handler: (*run).savepoint},

		dialect.ClearCache: {handler: (*run).clearCache,
			Row: statement.Row{Who: access.DBA, Local: true}},
	}
}

func allKinds(others []statement.Table) map[dialect.Kind]*kindInfo {
	all := rowStatements()
	for _, t := range others {
		for k, row := range t {
			all[k] = &kindInfo{Row: *row}
		}
	}
	return all
}

// Row returns the description of a kind of statement, or nil if it is not supported.
func (x *Executor) Row(k dialect.Kind) *statement.Row {
	if s := x.kinds[k]; s != nil {
		return &s.Row
	}
	return nil
}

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

// clearCache runs CLEAR CACHE, which empties the caches of plans and predicates.
func (r *run) clearCache(_ context.Context, emit Sink) error {
	plans, predicates := r.x.sessions.Plans.Clear(), r.x.SQL.ClearPredicates()
	if c, ok := r.x.SQL.(planCache); ok {
		plans += c.ClearPlans()
	}
	return emit(&Result{Message: fmt.Sprintf(
		"cache cleared: %d statement plans, %d predicates of live queries and checks",
		plans, predicates)})
}
