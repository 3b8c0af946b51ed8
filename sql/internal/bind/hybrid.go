package bind

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
)

// hybridScore binds HYBRID_SCORE(score, distance). It is a window function without OVER, whose
// window is all rows of the query.
func (b *binder) hybridScore(c *syntax.Call, s *scope) *expr.Expr {
	switch {
	case c.Over != nil || c.Distinct:
		return b.fail(c.Pos, invalid("HYBRID_SCORE always covers all rows of the query; remove "+
			"OVER and DISTINCT from the call"))
	case s.clause != inSelect && s.clause != inOrderBy || s.inAggregate || s.inWindow != nil:
		return b.fail(c.Pos, invalid("HYBRID_SCORE is allowed only in the select list and ORDER BY "+
			"of a SELECT, outside aggregate and window functions; compute it in a subquery in FROM"))
	case !b.checkArgs(c, 2, 2):
		return expr.Null(expr.Type{})
	}
	s.inWindow = c
	args := b.scalars(c.Args, s)
	s.inWindow = nil
	for i, arg := range args {
		b.expect(arg, expr.Double)
		if t := arg.Type; !t.IsNumber() && t.Kind != value.Null && arg.Op != expr.OpArg {
			return b.fail(c.Pos, invalid("the arguments of HYBRID_SCORE must be numbers, as in "+
				"HYBRID_SCORE(MATCH (body) AGAINST (?), COSINE_DISTANCE(embedding, ?))"))
		}
		args[i] = b.Convert(arg, expr.Double)
	}
	b.checkNoWindows(s, args...)
	i := slices.IndexFunc(s.windows, func(w *windowCall) bool {
		return b.Tick() && w.isHybrid() && slices.EqualFunc(w.call.Args, args, b.Same)
	})
	if i < 0 {
		i = len(s.windows)
		s.windows = append(s.windows, &windowCall{call: &rel.Call{
			Name: rel.HybridScore, Args: args, Type: expr.Double, Reg: b.NewRegs(1)}})
	}
	out := callResult(s.windows[i].call)
	out.NotNull = true
	return out
}

func (w *windowCall) isHybrid() bool { return w.call.Name == rel.HybridScore }

// windowsDependOnRowOrder reports whether the query has a window function other than HYBRID_SCORE.
func (s *scope) windowsDependOnRowOrder() bool {
	return slices.ContainsFunc(s.windows, func(w *windowCall) bool { return !w.isHybrid() })
}

// hybridWindow adds the operator for one HYBRID_SCORE. Its arguments are computed first, so that
// the operator does not store the embeddings and texts that they read.
func (b *binder) hybridWindow(node *rel.Node, call *rel.Call) *rel.Node {
	node, call.Args = b.project(node, call.Args)
	return b.node(&rel.Window{Calls: []*rel.Call{call}}, node)
}
