package bind

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
)

// hasOwnerColumn reports whether a table name reads the rows of several owners. A write to ns.*.t
// does not: it runs once for each owner.
func hasOwnerColumn(owner syntax.OwnerKind, write bool) bool {
	return owner == syntax.AllGroups || owner == syntax.GroupMembers ||
		owner == syntax.AllOwners && !write
}

var targetOwner = &expr.Func{Name: system.ColOwner, Total: true,
	Call: func(f *expr.Frame, _ []value.Value) value.Value {
		return value.NewText(f.Env.Target.Shown())
	}}

// addTargetOwner gives the target of a write to ns.*.t the column _owner.
func addTargetOwner(from *relation) {
	src := from.sources[0]
	if src.table.Owner != syntax.AllOwners {
		return
	}
	src.columns = append(src.columns, &column{name: system.ColOwner, label: system.ColOwner,
		hidden: true,
		expr:   expr.Call(targetOwner, expr.Type{Kind: value.Text, Collation: expr.OfUserID})})
	from.columns = src.columns
}

// checkAllOwnersWrite reports whether a write changes ns.*.t, and refuses what would depend on how
// its job divides the rows into steps.
func (b *binder) checkAllOwnersWrite(ch *syntax.Change, w *rel.Write, returning bool) bool {
	at := slices.IndexFunc(w.Targets, func(t *rel.Target) bool {
		return t.Table.Owner == syntax.AllOwners
	})
	if at < 0 {
		return false
	}
	target := w.Targets[at]
	refuse := func(pos syntax.Pos, format string, args ...any) {
		b.fail(pos, unsupported("an UPDATE or DELETE for all owners runs as a job, so "+format, args...))
	}
	def, pos := target.Table.Def, target.Table.Pos
	switch {
	case len(w.Targets) > 1:
		refuse(pos, "it cannot change several tables; use one statement for each")
	case ch.OrderBy != nil || ch.Limit != nil:
		refuse(pos, "it cannot have ORDER BY or LIMIT; select the rows with WHERE")
	case returning:
		refuse(pos, "it cannot have RETURNING; query the rows with SELECT")
	case slices.ContainsFunc(target.Set, func(a rel.Assignment) bool { return def.IsKey(a.Column) }):
		refuse(pos, "it cannot change the primary key; do that for one owner at a time")
	}
	for _, t := range b.out.Tables {
		switch {
		case t == target.Table:
		case t.Def.ID == def.ID && t.AsOf == nil:
			refuse(t.Pos, "it cannot read the table that it changes, except AS OF a time; select the "+
				"keys first")
		case t.Def.PerUser() && t.Owner != syntax.AllOwners:
			refuse(t.Pos, "it must name a per-user table as ns.*.t; match the "+
				"owners by the column _owner")
		case t.Def.ID == def.ID && !b.equates(t.Columns[0], isTargetOwner),
			t.Def.PerUser() && w.Joined && !b.equates(t.Columns[0], func(*expr.Expr) bool { return true }):
			b.fail(t.Pos, unsupported("the statement could mix the rows of different owners; match them "+
				"by the column _owner in a join or a correlated subquery, as in USING (_owner, id)"))
		}
	}
	return true
}

func isTargetOwner(e *expr.Expr) (found bool) {
	e.Walk(func(e *expr.Expr) bool {
		found = found || e.Func == targetOwner
		return !found
	})
	return found
}

// equates reports whether any condition of the statement has a term column = x, for an x that other
// accepts. It finds forgotten conditions, and is no basis for a plan.
func (b *binder) equates(column *expr.Expr, other func(*expr.Expr) bool) bool {
	for _, condition := range b.conditions {
		for _, c := range condition.Terms(expr.OpAnd) {
			if c.Op == expr.OpCompare && (c.Cmp == expr.Eq || c.Cmp == expr.NullSafeEq) &&
				(c.Args[0].Free.Has(column.Index) && other(c.Args[1]) ||
					c.Args[1].Free.Has(column.Index) && other(c.Args[0])) {
				return true
			}
		}
	}
	return false
}
