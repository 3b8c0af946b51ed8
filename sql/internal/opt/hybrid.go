package opt

import "github.com/kalamdb/kalamdb-go/sql/internal/rel"

// limitHybrid returns the input of a LIMIT. If that is sorted by HYBRID_SCORE, best first, it
// passes the limit to the score's operator, which can then drop rows early.
func limitHybrid(input *rel.Node, limit *rel.Limit) *rel.Node {
	sort, ok := input.Op.(*rel.Sort)
	if !ok || len(sort.OrderBy) == 0 || !sort.OrderBy[0].Desc {
		return input
	}
	if below := withHybridTop(input.Inputs[0], sort.OrderBy[0].Expr.Index, limit); below != nil {
		return rel.New(sort, below)
	}
	return input
}

// withHybridTop returns a copy of n with the limit set, or nil unless n is the operator of the
// HYBRID_SCORE in register reg, or a projection of it.
func withHybridTop(n *rel.Node, reg int, limit *rel.Limit) *rel.Node {
	switch op := n.Op.(type) {
	case *rel.Project:
		if below := withHybridTop(n.Inputs[0], reg, limit); below != nil {
			return rel.New(op, below)
		}
	case *rel.Window:
		if op.IsHybrid() && op.Calls[0].Reg == reg {
			limited := *op
			limited.Top = limit
			return rel.New(&limited, n.Inputs[0])
		}
	}
	return nil
}
