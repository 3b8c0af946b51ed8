package bind

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/sqlchanges"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
)

// In PostgreSQL and SQLite, || joins text. Here it is OR, so fact LIKE '%' || $1 is true for every
// row. MySQL notices that only when it converts text that is not a number. We go by the types of
// the two neighbors, so that the outcome depends neither on the values nor on which are evaluated.

// watchPipes makes binder.condition record the operands beside each ||.
func (b *binder) watchPipes(pipes []syntax.Pipes) {
	for _, p := range pipes {
		if b.pipeOperands == nil {
			b.pipeOperands = make(map[syntax.Expr]*expr.Expr)
		}
		b.pipeOperands[p.Left], b.pipeOperands[p.Right] = nil, nil
	}
}

// checkPipes refuses a || that seems meant to join text. A client's query only gets a warning. One
// in a procedure or a flow is refused, because nobody would see the warning.
func (b *binder) checkPipes(pipes []syntax.Pipes) {
	for _, p := range pipes {
		switch x, y := b.pipeOperands[p.Left], b.pipeOperands[p.Right]; {
		case b.Err() != nil || !joinsText(x, y) && !joinsText(y, x):
		case b.Legacy:
			b.Doubt(sqlchanges.PipesOnText)
		case b.Strict || b.Stored && b.inView == nil && b.defining == nil:
			b.fail(p.Pos, detail.WithReason(expr.Mismatch(sqlchanges.PipesOnText), detail.PipesOnText))
		case !slices.Contains(b.out.Warnings, sqlchanges.PipesOnText):
			b.out.Warnings = append(b.out.Warnings, sqlchanges.PipesOnText)
		}
	}
}

// joinsText reports whether an operand of || is not a condition. A number or NULL counts as one
// unless the other operand has text, as in name = 'user-' || id, or it is a plain value beside a
// comparison, as in id = 1 || 2.
func joinsText(operand, other *expr.Expr) (joins bool) {
	switch t := operand.Type; {
	case t.Kind == value.Bool:
		return false
	case !t.IsNumber() && t.Kind != value.Null && !operand.Hex:
		return true
	case other.Op == expr.OpCompare && (operand.Op == expr.OpArg || operand.Op == expr.OpColumn):
		joins = t.IsNumber() && t.Kind != value.Int8 && t.Kind != value.Uint8 // a TINYINT may be a flag
	}
	other.Walk(func(e *expr.Expr) bool {
		joins = joins || e.Type.Kind == value.Text
		return !joins
	})
	return joins
}
