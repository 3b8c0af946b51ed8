package plan

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// Engine is the query engine, which plans and runs statements. Whoever puts a database
// together chooses it. All errors are *fault.Error.
type Engine interface {
	// Run runs a SELECT, or plans a write: nothing is changed until Result.Writes are
	// committed.
	Run(ctx context.Context, st *dialect.Statement, env *result.Env) (*result.Result, error)
	// Explain tells how Run would run a SELECT.
	Explain(ctx context.Context, st *dialect.Statement, env *result.Env) ([]result.Step, error)
	// CompileLive compiles a SELECT that is to be followed, and returns whose rows it
	// reads.
	CompileLive(ctx context.Context, text string, env *result.Env) (
		*predicate.Query, ident.UserID, error)
	// ClearPredicates forgets what is kept of live queries and checks, and returns how
	// many there were.
	ClearPredicates() int
}
