// Package rel defines query plans as trees of relational operators. Package bind builds a
// logical tree, package opt turns it into a physical one, and package run executes that.
// Both kinds use the same operators; fields marked "physical" are set only by the optimizer.
//
// # Registers
//
// Operators don't pass rows to each other. Every column of every table reference, and every
// computed column, has its own register in the execution's frame, and an operator produces a
// row by writing its registers. A join therefore copies nothing, and a correlated subquery
// simply reads the registers of the enclosing query. It also means that moving an expression
// to another operator needs no renumbering.
//
// Plans are immutable, and hold nothing that belongs to a user or to one execution.
package rel

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
)

// Node is an operator with its inputs.
type Node struct {
	Op     Op
	Inputs []*Node
	// Out is the set of registers that the operators above may read.
	Out expr.Set
	// Free is the set of registers that the node reads but that something outside sets.
	Free     expr.Set
	Volatile bool
}

// Op is a relational operator.
type Op interface {
	// Exprs returns the expressions that the operator evaluates. Some may be nil.
	Exprs() []*expr.Expr
	// outputs returns the registers that the operator sets, and whether those of its inputs
	// stay visible.
	outputs() (regs []int, transparent bool)
}

// New returns a node for op.
func New(op Op, inputs ...*Node) *Node {
	regs, transparent := op.outputs()
	exprs := op.Exprs()
	n := &Node{Op: op, Inputs: inputs, Out: expr.SetOf(regs...)}
	n.Volatile = slices.ContainsFunc(exprs, func(e *expr.Expr) bool { return e != nil && e.Volatile })
	free, inner := slices.Clone(expr.FreeIn(exprs...)), slices.Clone(regs)
	for _, in := range inputs {
		free, inner = append(free, in.Free...), append(inner, in.Out...)
		n.Volatile = n.Volatile || in.Volatile
	}
	if scan, ok := op.(*CTEScan); ok {
		free = append(free, scan.free()...)
	}
	set := expr.SetOf(inner...)
	if n.Free = expr.SetOf(free...).Minus(set); transparent {
		n.Out = set
	}
	return n
}

// Walk calls visit for n and for all nodes below it, including those of subqueries and CTEs.
// A subquery or CTE that is used in several places is visited once.
func (n *Node) Walk(visit func(*Node)) { n.walk(visit, make(map[*Node]bool)) }

func (n *Node) walk(visit func(*Node), seen map[*Node]bool) {
	if n == nil || seen[n] {
		return
	}
	seen[n] = true
	visit(n)
	for _, sub := range Subqueries(n.Op.Exprs()...) {
		PlanOf(sub).walk(visit, seen)
	}
	if scan, ok := n.Op.(*CTEScan); ok {
		scan.CTE.Body.walk(visit, seen)
		scan.CTE.Step.walk(visit, seen)
	}
	for _, in := range n.Inputs {
		in.walk(visit, seen)
	}
}

// PlanOf returns the plan of a subquery.
func PlanOf(sub *expr.Subquery) *Node {
	n, _ := sub.Plan.(*Node)
	return n
}

// Subqueries returns the subqueries in the expressions and in those subqueries' columns.
func Subqueries(exprs ...*expr.Expr) []*expr.Subquery {
	var list []*expr.Subquery
	var visit func(e *expr.Expr) bool
	visit = func(e *expr.Expr) bool {
		if e.Sub != nil && !slices.Contains(list, e.Sub) {
			list = append(list, e.Sub)
			for _, c := range e.Sub.Columns {
				c.Walk(visit)
			}
		}
		return e.HasSubquery
	}
	for _, e := range exprs {
		if e != nil {
			e.Walk(visit)
		}
	}
	return list
}

// NewSubquery returns a subquery that evaluates columns for each row of plan.
func NewSubquery(plan *Node, columns []*expr.Expr, domains []expr.Domain) *expr.Subquery {
	return &expr.Subquery{Plan: plan, Columns: columns, Domains: domains,
		Free: plan.Free.Union(expr.FreeIn(columns...).Minus(plan.Out)),
		Volatile: plan.Volatile ||
			slices.ContainsFunc(columns, func(e *expr.Expr) bool { return e.Volatile })}
}

// NodeBytes estimates the memory of a node, without its expressions.
func NodeBytes(n *Node) int { return 256 + 8*(len(n.Out)+len(n.Free)) }
