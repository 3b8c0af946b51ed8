package syntax

import (
	"slices"

	ast "github.com/dolthub/vitess/go/vt/sqlparser"
)

// In MySQL the left operand of a comparison can be another one, as in a IS NULL = 0 and a < b = c.
// Vitess's grammar stops at the second operator. The parser then puts AND and a marker in front of
// that operator and tries again, and the converter moves the preceding operand to the marker:
//
//	a IS NULL = 0      a IS NULL AND :mk = 0
//
// Adding parentheses instead would need the start of the operand, which only a parser can find.

// maxChained bounds the chained comparisons in a statement, since each costs another attempt.
const maxChained = 32

var comparisonOperators = []string{"=", "<>", "!=", "<", "<=", ">", ">=", "<=>"}

// chain rewrites token i, which the grammar rejected, if it may continue a comparison.
func (p *parser) chain(i int) bool {
	// In e <=> ? < 0.5, it is unclear whether <=> is a distance; see explain.
	if !slices.Contains(comparisonOperators, p.out[i]) || p.chained == maxChained ||
		p.text(i-2) == "<=>" && p.startsRange(i) {
		return false
	}
	p.chained++
	p.out[i] = "AND " + marker(i) + " " + p.out[i]
	return true
}

// chainStart returns the comparison at the start of e whose left operand is a marker, or nil.
func (c *converter) chainStart(e ast.Expr) *ast.ComparisonExpr {
	switch e := e.(type) {
	case *ast.IsExpr:
		return c.chainStart(e.Expr)
	case *ast.ComparisonExpr:
		if c.markerToken(e.Left) >= 0 {
			return e
		}
		return c.chainStart(e.Left)
	}
	return nil
}

// joinChain returns the expression that e stands for if chain wrote its AND, and otherwise nil.
// e is no longer valid after that.
func (c *converter) joinChain(e *ast.AndExpr) ast.Expr {
	start := c.chainStart(e.Right)
	if start == nil {
		return nil
	}
	for last := &e.Left; ; {
		switch operand := (*last).(type) {
		case *ast.AndExpr:
			last = &operand.Right
		case *ast.NotExpr:
			last = &operand.Expr
		default:
			start.Left, *last = operand, e.Right
			return e.Left
		}
	}
}
