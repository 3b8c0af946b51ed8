package bind

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
)

// A CTE that only filters, joins and projects is bound again for each use, so that the use's
// conditions and order reach the indexes. In a chain of CTEs that each read the previous one twice,
// the copies would double at each link, so all copies of a statement share one budget.
const (
	maxMergedUses  = 8 // each use may scan the tables
	maxCopiedBytes = 128 << 10
)

// reserveCopies reports whether each use of a CTE gets a copy, and if so charges the budget.
func (b *binder) reserveCopies(c *boundCTE, uses int) bool {
	total := b.copiedBytes + int64(uses-1)*c.bytes
	if b.Err() != nil || b.Without&expr.MergedCTEs != 0 || b.matches != nil ||
		uses > maxMergedUses || total > maxCopiedBytes || !isMergeable(c.query) {
		return false
	}
	b.copiedBytes = total
	return true
}

// isMergeable reports whether a query only filters, joins and projects, and returns the same rows
// each time that a statement runs it.
func isMergeable(q *query) bool {
	ok := !slices.ContainsFunc(exprsOf(q.columns), func(e *expr.Expr) bool {
		return e.Volatile || e.HasSubquery || !e.Free.SubsetOf(q.node.Out)
	})
	q.node.Walk(func(n *rel.Node) {
		switch op := n.Op.(type) {
		case *rel.Filter, *rel.Project, *rel.Derived, *rel.Elements:
		case *rel.Join:
			ok = ok && op.Kind != rel.FullJoin
		case *rel.Scan: // system tables and other nodes' rows are not read from one snapshot
			ok = ok && op.Table.Def.Kind != ddl.SystemTable &&
				(op.Table.Owner == syntax.DefaultOwner || op.Table.Owner == syntax.ActingUser)
		default:
			ok = false
		}
		ok = ok && !n.Volatile && !slices.ContainsFunc(rel.Subqueries(n.Op.Exprs()...),
			func(sub *expr.Subquery) bool { return sub.Volatile })
	})
	return ok && len(q.node.Free) == 0
}

// mergedQuery returns the query for one use of a CTE that is not stored.
func (b *binder) mergedQuery(def *syntax.CTE, c *boundCTE) *query {
	if !c.used || def.Refs == 1 && !b.copying {
		c.used = true
		b.reusedBytes += c.bytes
		return c.query
	}
	// The first binding has recorded the columns and views that the text uses.
	uses, views, assigning, copying := b.uses, b.out.Views, b.Assigning, b.copying
	b.uses, b.out.Views, b.Assigning, b.copying = nil, nil, c.assigning, true
	defer func(outer bool) { b.ExactParams = outer }(b.ExactParams)
	b.ExactParams = c.exact
	q := b.query(def.Query, c.outer, false)
	b.uses, b.out.Views, b.Assigning, b.copying = uses, views, assigning, copying
	return q
}
