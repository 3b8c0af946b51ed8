package bind

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/internal/builtin"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
)

// embed binds EMBED, and records its arguments so that they are evaluated before any row is read.
func (b *binder) embed(c *syntax.Call, args []*expr.Expr) *expr.Expr {
	if b.defining != nil || b.inView != nil || b.policyOf != nil {
		return b.fail(c.Pos, unsupported("EMBED is not supported in a view or a policy; call it in "+
			"the statement itself, or in a procedure"))
	}
	if slices.ContainsFunc(args, mayChange) {
		return b.fail(c.Pos, unsupported("the arguments of EMBED must be made of literals and "+
			"parameters, because the model is called before any row is read; select the text first, "+
			"for example in an earlier step of a procedure or flow"))
	}
	e := b.builtin(c.Name, args...)
	if b.Err() == nil {
		b.out.EmbedArgs = append(b.out.EmbedArgs, e.Args[:2]...)
		b.out.EmbedTries = append(b.out.EmbedTries, c.Name == builtin.TryEmbed)
	}
	return e
}

// mayChange reports whether e can differ between rows, or between attempts of a statement, as a
// function without arguments such as NOW() can.
func mayChange(e *expr.Expr) bool {
	changes := !e.IsConstant()
	e.Walk(func(e *expr.Expr) bool {
		changes = changes || e.Op == expr.OpCall && len(e.Args) == 0
		return !changes
	})
	return changes
}
