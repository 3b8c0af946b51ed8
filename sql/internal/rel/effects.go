package rel

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
)

// Effect describes how a change to a row of one table reference can affect a query's result.
type Effect struct {
	Table *Table
	// Reads lists the positions of the columns that the query reads.
	Reads []int
	// Conditions read only this table. A row that fails them does not matter.
	Conditions []*expr.Expr
	// Links locate the affected rows: every result row that appears, disappears or changes has,
	// in each link's Result, the changed row's value of Column, from before or after the change.
	Links []Link

	// sealed is set once the row matters by its absence too, or only together with other rows.
	// Conditions further up then say nothing about it.
	sealed bool
}

// Link ties a column of a table to a column of the query.
type Link struct {
	Column int
	Result *expr.Expr
	// Loose is set if the values may be equal only under the collation of Result.
	Loose bool
}

// Effects returns the effect of each of a query's tables. outputs are evaluated on root's rows.
//
// Links are derived from the bottom up. A scan links each column to its own register, and an
// equality between registers adds links. An operator that combines rows keeps only the links to
// registers that it can't mix up: the keys of a grouping, the partition of a window, the left
// side of a left join, and the registers of enclosing queries, which are fixed while it runs.
func Effects(root *Node, outputs []*expr.Expr, tables []*Table) []Effect {
	read := slices.Clone(expr.FreeIn(outputs...))
	collect := func(n *Node) {
		read = append(read, expr.FreeIn(n.Op.Exprs()...)...)
		for _, sub := range Subqueries(n.Op.Exprs()...) {
			read = append(read, expr.FreeIn(sub.Columns...)...)
		}
	}
	top := New(&Filter{Conditions: outputs}, root)
	top.Walk(collect)
	reads := expr.SetOf(read...)

	effects := analyze(root, outputs, tables)
	for i, t := range tables {
		effects[i].Links = bestLinks(t, effects[i].Links, root.Out)
		for _, reg := range reads.Intersect(t.Regs()) {
			effects[i].Reads = append(effects[i].Reads, reg-t.First())
		}
	}
	return effects
}

// CommonLink returns a column of root to which all tables but the SHARED ones are linked, or nil.
func CommonLink(root *Node, outputs []*expr.Expr, tables []*Table) *expr.Expr {
	effects := slices.DeleteFunc(analyze(root, outputs, tables), func(e Effect) bool {
		return e.Table.Def.Kind == ddl.SharedTable
	})
	if len(effects) < 2 { // a lone table is linked by all of its columns
		return nil
	}
	for _, link := range effects[0].Links {
		unlinked := func(e Effect) bool {
			return !slices.ContainsFunc(e.Links, func(l Link) bool {
				return l.Result.Index == link.Result.Index
			})
		}
		if root.Out.Has(link.Result.Index) && !slices.ContainsFunc(effects, unlinked) {
			return link.Result
		}
	}
	return nil
}

// analyze returns the effect of each table, with all links and without Reads.
func analyze(root *Node, outputs []*expr.Expr, tables []*Table) []Effect {
	a := effectAnalysis{seen: make(map[*expr.Subquery]bool), repeated: make(map[*Table]bool)}
	derived := append(a.node(root), a.subqueries(outputs)...)
	effects := make([]Effect, len(tables))
	for i, t := range tables {
		effects[i].Table = t
		if e := effectOf(derived, t); e != nil && !a.repeated[t] {
			effects[i] = *e
		}
	}
	return effects
}

func effectOf(effects []Effect, t *Table) *Effect {
	if at := slices.IndexFunc(effects, func(e Effect) bool { return e.Table == t }); at >= 0 {
		return &effects[at]
	}
	return nil
}

// bestLinks returns one link for each column: of the primary key if possible, else of all.
func bestLinks(t *Table, links []Link, visible expr.Set) (best []Link) {
	for _, link := range links {
		linked := func(other Link) bool { return other.Column == link.Column }
		if visible.Has(link.Result.Index) && !slices.ContainsFunc(best, linked) {
			best = append(best, link)
		}
	}
	key := slices.DeleteFunc(slices.Clone(best), func(l Link) bool { return !t.Def.IsKey(l.Column) })
	if len(key) == len(t.Def.PrimaryKey) {
		return key
	}
	return best
}

type effectAnalysis struct {
	seen map[*expr.Subquery]bool
	// repeated has the tables of subqueries that are used in several places.
	repeated map[*Table]bool
}

func (a *effectAnalysis) node(n *Node) (effects []Effect) {
	var inputs [][]Effect
	for _, in := range n.Inputs {
		inputs = append(inputs, a.node(in))
	}
	inputs = append(inputs, a.subqueries(n.Op.Exprs()))
	effects = slices.Concat(inputs...)
	switch op := n.Op.(type) {
	case *Scan:
		e := Effect{Table: op.Table}
		for i, c := range op.Table.Columns[:len(op.Table.Def.Columns)] {
			if hasKeyEncoding(c.Type) {
				e.Links = append(e.Links, Link{Column: i, Result: c})
			}
		}
		return []Effect{e}
	case *Filter:
		restrict(effects, followPicks(effects, op.Conditions))
	case *Join:
		if op.Kind == FullJoin {
			return seal(effects, n.Out)
		}
		if op.Kind == InnerJoin {
			restrict(effects, followPicks(effects, op.On))
			break
		}
		right := effects[len(inputs[0]):]
		restrict(right, followPicks(right, op.On))
		seal(right, n.Inputs[1].Out)
	case *Aggregate:
		if op.Rollup != nil {
			return seal(effects, n.Out)
		}
		keepGroups(effects, n.Out, op.Keys)
	case *Window:
		keepGroups(effects, n.Out, op.Partition)
	case *Distinct:
		keepGroups(effects, n.Out, op.Keys)
	case *Limit:
		seal(effects, n.Out)
	case *SetOp:
		for _, in := range n.Inputs {
			seal(effects, in.Out)
		}
	case *Derived:
		for i := range effects {
			effects[i].drop(n.Inputs[0].Out.Minus(n.Out))
		}
	}
	return effects
}

func (a *effectAnalysis) subqueries(exprs []*expr.Expr) (effects []Effect) {
	for _, sub := range Subqueries(exprs...) {
		plan := PlanOf(sub)
		if a.seen[sub] {
			plan.Walk(func(n *Node) {
				if scan, ok := n.Op.(*Scan); ok {
					a.repeated[scan.Table] = true
				}
			})
			continue
		}
		a.seen[sub] = true
		effects = append(effects, seal(a.node(plan), plan.Out)...)
	}
	return effects
}

// keepGroups seals the effects of an operator that combines the rows with equal keys, and keeps
// only their links to those keys.
func keepGroups(effects []Effect, out expr.Set, keys []*expr.Expr) {
	var plain, folded []*expr.Expr
	for _, key := range keys {
		if term := GroupTerm(key); term.ByKey {
			folded = append(folded, term.Expr)
		} else if key.Op == expr.OpColumn {
			plain = append(plain, key)
		}
	}
	loose := expr.FreeIn(folded...)
	for _, e := range seal(effects, out.Minus(expr.FreeIn(plain...).Union(loose))) {
		for i, link := range e.Links {
			e.Links[i].Loose = link.Loose || loose.Has(link.Result.Index)
		}
	}
}

func (e *Effect) drop(regs expr.Set) {
	e.Links = slices.DeleteFunc(e.Links, func(l Link) bool { return regs.Has(l.Result.Index) })
}

// seal removes the links to the given registers, and stops collecting conditions.
func seal(effects []Effect, regs expr.Set) []Effect {
	for i := range effects {
		effects[i].drop(regs)
		effects[i].sealed = true
	}
	return effects
}

// followPicks links the table of a [Pick]'s subquery to the outer row by the columns of its groups.
// It returns the conditions with the equalities that the picks imply for the outer row.
func followPicks(effects []Effect, conditions []*expr.Expr) []*expr.Expr {
	implied := slices.Clip(conditions)
	for _, c := range conditions {
		for i := 0; c.HasSubquery && i < len(effects); i++ {
			outer := &effects[i]
			p, ok := PickOf(c, outer.Table)
			if !ok || !outer.holdsOwn(p.Outer.Def.PrimaryKey[0]) {
				continue
			}
			inner := effectOf(effects, p.Inner)
			for column, own := range p.Outer.Columns {
				if !outer.holdsOwn(column) {
					continue
				}
				if inner != nil && slices.Contains(p.Groups, column) {
					inner.Links = append(inner.Links, Link{column, own, own.Type.Folded()})
				}
				for _, equality := range p.Conditions {
					other := follow(Link{Result: p.Inner.Columns[column]}, equality).Result
					if other != nil && c.Free.Has(other.Index) {
						implied = append(implied, ReplaceColumn(equality, p.Inner.Columns[column], own))
					}
				}
			}
			if p.Groups != nil { // its primary key would not say which group to compute
				outer.Links = slices.DeleteFunc(outer.Links, func(l Link) bool {
					return !slices.Contains(p.Groups, l.Column)
				})
			}
		}
	}
	return implied
}

// holdsOwn reports whether a column's register still has the value of the table's row.
func (e *Effect) holdsOwn(column int) bool {
	return slices.ContainsFunc(e.Links, func(l Link) bool {
		return l.Column == column && l.Result.Index == e.Table.First()+column && !l.Loose
	})
}

// restrict applies what a conjunction says about the rows that pass it.
func restrict(effects []Effect, conditions []*expr.Expr) {
	for i := range effects {
		e := &effects[i]
		for _, c := range conditions {
			if !e.sealed && !c.HasSubquery && c.Free.SubsetOf(e.Table.Regs()) {
				e.Conditions = append(e.Conditions, c)
			}
		}
		for next := 0; next < len(e.Links); next++ {
			for _, c := range conditions {
				link := follow(e.Links[next], c)
				if link.Result != nil && !slices.ContainsFunc(e.Links, func(l Link) bool {
					return l.Column == link.Column && l.Result.Index == link.Result.Index
				}) {
					e.Links = append(e.Links, link)
				}
			}
		}
	}
}

// follow returns the link to the column that a condition equates with a link's Result, if equal
// values of the two have the same key encoding. Otherwise its Result is nil.
func follow(link Link, c *expr.Expr) Link {
	if c.Op != expr.OpCompare || c.Cmp != expr.Eq {
		return Link{}
	}
	signed := func(t expr.Type) bool { return t.Kind >= value.Int8 && t.Kind <= value.Int64 }
	for i, side := range c.Args {
		other := c.Args[1-i]
		if keyed := side.KeyedColumn(); keyed != nil && keyed.Index == link.Result.Index {
			return Link{link.Column, other.KeyedColumn(), true}
		}
		t, u := side.Type, other.Type
		if side.Op == expr.OpColumn && side.Index == link.Result.Index && other.Op == expr.OpColumn &&
			!link.Loose && !u.Unrounded && (t.Kind == u.Kind || signed(t) && signed(u) ||
			t.IsUnsigned() && u.IsUnsigned()) {
			return Link{Column: link.Column, Result: other}
		}
	}
	return Link{}
}
