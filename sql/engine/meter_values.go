package engine

import (
	"context"

	gms "github.com/dolthub/go-mysql-server/sql"
	"github.com/dolthub/go-mysql-server/sql/expression"
	"github.com/dolthub/go-mysql-server/sql/plan"
)

// One row can be huge without any large value in it: a select list or a call may have thousands
// of expressions that each build a string. So each such expression is charged for its largest
// result.

// minChargedValue is the size in bytes from which a built value is charged.
const minChargedValue = 1 << 10

// The memory of a statement's syntax tree and plan, per token and per byte of its text.
const (
	planBytesPerToken = 512
	planBytesPerByte  = 6
)

// chargePeak raises the charge of the expression that key identifies to n bytes. The charge always
// counts against the server's budget, and if limited is set, against the statement's limit too.
func (run *execution) chargePeak(key any, n int64, limited bool) error {
	ms := &run.meters
	ms.mu.Lock()
	more := n - ms.peaks[key]
	if more > 0 {
		if ms.peaks == nil {
			ms.peaks = make(map[any]int64)
		}
		ms.peaks[key] = n
	}
	ms.mu.Unlock()
	if err := run.refused(); err != nil || more <= 0 {
		return err
	}
	if limited {
		if err := run.checkLimit(run.used.Load() + run.parsed.Add(more)); err != nil {
			return run.noteRefusal(err)
		}
	}
	return run.noteRefusal(run.env.Memory.Grow(more))
}

// chargeBuilt charges an expression for values of n bytes that it holds while it is evaluated.
func chargeBuilt(ctx *gms.Context, key any, n int64) error {
	if n < minChargedValue {
		return nil
	}
	if run := of(ctx); run != nil {
		return run.chargePeak(key, n, false)
	}
	return nil
}

// valueSize returns the memory that a value of the library refers to.
func valueSize(x any) int64 {
	switch x := x.(type) {
	case string:
		return int64(len(x))
	case []byte:
		return int64(len(x))
	case gms.JSONWrapper:
		if text, ok := unparsedJSON(x); ok {
			return int64(len(text))
		}
		if tree, err := x.ToInterface(context.Background()); err == nil {
			steps := maxJSONSteps
			return treeSize(tree, &steps)
		}
	}
	return 0
}

// narrowProjection is the largest number of computed columns that are not metered.
const narrowProjection = 2

// meterProjection returns p with its computed columns metered, or nil if it needs no meters or
// already has them.
func meterProjection(p *plan.Project) *plan.Project {
	computed := 0
	for _, e := range p.Projections {
		if _, done := e.(*builtColumn); done {
			return nil
		}
		if isComputed(e) {
			computed++
		}
	}
	if computed <= narrowProjection {
		return nil
	}
	metered := *p
	metered.Projections = make([]gms.Expression, len(p.Projections))
	for i, e := range p.Projections {
		if metered.Projections[i] = e; isComputed(e) {
			metered.Projections[i] = &builtColumn{e, &p.Projections[i]}
		}
	}
	return &metered
}

func isComputed(e gms.Expression) bool {
	switch e := e.(type) {
	case *expression.Alias:
		return isComputed(e.Child)
	case *expression.GetField, *expression.Literal:
		return false
	}
	return true
}

// builtColumn is a computed column of a plan that is being run.
type builtColumn struct {
	gms.Expression
	slot *gms.Expression // in the original plan, so the same each time that the plan is run
}

// Eval implements gms.Expression.
func (b *builtColumn) Eval(ctx *gms.Context, r gms.Row) (any, error) {
	v, err := b.Expression.Eval(ctx, r)
	if err != nil {
		return nil, err
	}
	return v, chargeBuilt(ctx, b.slot, valueSize(v))
}
