package engine

import (
	"context"
	"log/slog"
	"runtime/debug"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/textcache"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/scan"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
	"github.com/kalamdb/kalamdb-go/sql/internal/vector"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// Options configure New. The zero value takes all defaults.
type Options struct {
	// MaxMemoryBytes bounds what one statement may hold at a time: its plan, rows that are
	// sorted, grouped or joined, large texts, and its write set. Default 256 MiB.
	MaxMemoryBytes int64
	// MaxStringBytes bounds what one function call may return. Default 16 MiB.
	MaxStringBytes int
	// MaxLiveQueries bounds the cache of compiled live queries, which also holds at most 16 MiB.
	// Default 1024.
	MaxLiveQueries int
	// PlanAll makes the engine plan every statement anew instead of using cached plans. It is
	// for testing the cache.
	PlanAll bool
	// Logger receives panics that were turned into errors; nil discards them.
	Logger *slog.Logger
}

func (o Options) withDefaults() Options {
	if o.MaxMemoryBytes <= 0 {
		o.MaxMemoryBytes = 256 << 20
	}
	if o.MaxStringBytes <= 0 {
		o.MaxStringBytes = 16 << 20
	}
	if o.MaxLiveQueries <= 0 {
		o.MaxLiveQueries = 1024
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return o
}

// Engine plans and runs statements. It is safe for concurrent use. Apart from the arrays of vector
// indexes and the bounds of deleted rows, it holds nothing of the data that it reads.
type Engine struct {
	opts    Options
	limits  expr.Limits
	without expr.Shortcuts // set only by tests

	texts  *textcache.Cache[string, *syntax.Text]
	plans  *textcache.Cache[planKey, []*plan]
	live   *textcache.Cache[liveKey, *liveQuery]
	checks *textcache.Cache[checkKey, *rowCondition]

	policies *textcache.Cache[*ddl.Policy, *policyPlan]
	formulas *textcache.Cache[formulaKey, *formula]

	// These are nil until UseVectorIndexes.
	vectors     *vector.Cache
	deletedRuns *scan.DeletedRuns

	hits, misses atomic.Int64
}

// The sizes of the caches.
const (
	textCacheBytes = 8 << 20
	planCacheBytes = 32 << 20
	liveCacheBytes = 16 << 20
	// Checks, formulas and policies each have so many bytes. One of them may take half, because
	// it would otherwise be compiled again for each row.
	definitionCacheBytes = 16 << 20
)

// New returns an Engine.
func New(opts Options) *Engine {
	opts = opts.withDefaults()
	return &Engine{opts: opts,
		limits: expr.Limits{Memory: opts.MaxMemoryBytes, String: opts.MaxStringBytes},
		texts:  textcache.New[string](textcache.Options[*syntax.Text]{Bytes: textCacheBytes}),
		plans: textcache.New[planKey](textcache.Options[[]*plan]{Bytes: planCacheBytes,
			MaxEntryBytes: (maxVariants + 2) * maxCachedPlan, Size: variantsBytes}),
		live: textcache.New[liveKey](textcache.Options[*liveQuery]{Bytes: liveCacheBytes,
			MaxEntries: opts.MaxLiveQueries, MaxEntryBytes: maxCachedPlan,
			Size: func(q *liveQuery) int { return q.query.Sharing.Cost.Compiled.Bytes }}),
		checks: newDefinitionCache[checkKey](func(c *rowCondition) int { return c.bytes }),

		formulas: newDefinitionCache[formulaKey](func(f *formula) int { return f.bytes }),
		policies: newDefinitionCache[*ddl.Policy](func(p *policyPlan) int { return p.bytes })}
}

func newDefinitionCache[K comparable, V any](size func(V) int) *textcache.Cache[K, V] {
	return textcache.New[K](textcache.Options[V]{Bytes: definitionCacheBytes,
		MaxEntryBytes: definitionCacheBytes / 2, Size: size})
}

// Run executes one query, write, SHOW CHANGES or UNDO CHANGES. The rows of a result are read from
// env.View while the caller takes them, and must be closed. A statement that writes has done all
// its reading when Run returns; nothing is changed until the caller commits Result.Writes. Errors
// are *fault.Error.
func (e *Engine) Run(
	ctx context.Context, st *dialect.Statement, env *result.Env,
) (*result.Result, error) {
	x := e.newExecution(ctx, env)
	err := x.guard(func() error {
		switch n := st.Node.(type) {
		case *ast.ShowChanges:
			return x.showChanges(n)
		case *ast.UndoChanges:
			return x.undoChanges(n)
		}
		err := x.prepare(st.Text)
		if u := env.Usage; u != nil && u.SQL == st.Text && x.text != nil {
			if u.Shape = x.text.Shape; err == nil {
				u.Plan = x.plan.redacted
			}
		}
		if err != nil {
			return err
		}
		return x.start()
	})
	if err != nil {
		return nil, err
	}
	return &x.result, nil
}

// PlanStats returns how many statements found their plan in the cache, how many did not, and
// the number of cached statements.
func (e *Engine) PlanStats() (hits, misses, entries int64) {
	return e.hits.Load(), e.misses.Load(), int64(e.plans.Len())
}

// ClearPlans empties the plan cache, and returns the number of statements that it held.
// Running statements are not affected.
func (e *Engine) ClearPlans() int {
	e.texts.Clear()
	return e.plans.Clear()
}

// ClearPredicates forgets the compiled live queries, CHECK constraints and policies, and returns
// how many there were. Those in use are not affected.
func (e *Engine) ClearPredicates() int {
	return e.live.Clear() + e.checks.Clear() + e.policies.Clear()
}

// panicked logs a panic and returns the error for the caller.
func (e *Engine) panicked(p any) error {
	if err, ok := p.(*fault.Error); ok {
		return err
	}
	e.opts.Logger.Error("a statement panicked", "panic", p, "stack", string(debug.Stack()))
	return fault.New(fault.Internal, "internal error; see the server log for details")
}
