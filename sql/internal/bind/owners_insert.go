package bind

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
)

// ownerPosition stands for _owner among the columns of an INSERT into ns.*.t while it is bound.
const ownerPosition = -1

// ownersInsertColumns is insertColumns for ns.*.t. Without names, _owner comes first.
func (b *binder) ownersInsertColumns(t *rel.Table, names []syntax.Ident) []int {
	at := 0
	if len(names) > 0 {
		at = slices.IndexFunc(names, func(n syntax.Ident) bool { return n.Name == system.ColOwner })
		if at < 0 {
			b.fail(t.Pos, invalid("an INSERT for all owners needs the owner of each row; add _owner "+
				"to its columns"))
			return nil
		}
		if names = slices.Delete(slices.Clone(names), at, at+1); len(names) == 0 {
			return []int{ownerPosition}
		}
	}
	return slices.Insert(b.insertColumns(t, names), at, ownerPosition)
}

// finishOwnersInsert decides how the job divides an INSERT into ns.*.t, and refuses what would
// depend on that.
func (b *binder) finishOwnersInsert(w *rel.Write) {
	target, at := w.Targets[0].Table, slices.Index(w.Columns, ownerPosition)
	w.Columns, w.Owners = slices.Delete(w.Columns, at, at+1), &rel.OwnersInsert{Position: at}
	refuse := func(pos syntax.Pos, format string, args ...any) {
		b.fail(pos, unsupported("an INSERT for all owners runs as a job, so "+format, args...))
	}
	if w.Returning != nil {
		refuse(target.Pos, "it cannot have RETURNING; query the rows with SELECT")
	}
	for _, t := range b.out.Tables {
		switch {
		case t == target:
		case t.Def.PerUser() && t.Owner != syntax.AllOwners:
			refuse(t.Pos, "it must name a per-user table as ns.*.t; select owners by the column _owner")
		}
	}
	volatile := slices.ContainsFunc(w.Rows, func(row []*expr.Expr) bool {
		return len(row) > 0 && row[at] != nil && row[at].Volatile
	})
	if root := b.out.Root; root != nil {
		owner := b.out.Outputs[at].Expr
		b.chooseSource(w.Owners, owner)
		volatile = owner.Volatile || root.Volatile && !w.Owners.ByOwner
		if hasUnorderedLimit(root) {
			refuse(target.Pos, "its LIMIT needs an ORDER BY; add one, or select the rows with WHERE")
		}
	}
	for _, t := range b.out.Tables {
		if t != target && t.Def.ID == target.Def.ID && t.AsOf == nil && !b.readsSameRow(w.Owners, t) {
			refuse(t.Pos, "it cannot read the table that it changes, except AS OF a time, or by the "+
				"_owner and primary key of such a row; skip existing rows with INSERT IGNORE")
		}
	}
	if volatile { // each shard evaluates it, and a row must belong to exactly one
		refuse(target.Pos, "its rows and owners cannot be chosen at random; store them in a table first")
	}
}

// readsSameRow reports whether t is the present state of the source's past row, as in WHERE NOT
// EXISTS. No earlier step of the job has inserted that row.
func (b *binder) readsSameRow(o *rel.OwnersInsert, t *rel.Table) bool {
	if !o.ByOwner || o.Source.AsOf == nil || o.Source.Def.ID != t.Def.ID || t.Def.Bare == nil {
		return false
	}
	for i, past := range o.Source.Key() {
		if !b.equates(t.Key()[i], func(e *expr.Expr) bool { return e.Free.Has(past.Index) }) {
			return false
		}
	}
	return true
}

// hasUnorderedLimit reports whether a query's rows may depend on the node that runs it.
func hasUnorderedLimit(n *rel.Node) bool {
	if _, limits := n.Op.(*rel.Limit); limits {
		if _, sorted := n.Inputs[0].Op.(*rel.Sort); !sorted {
			return true
		}
	}
	return slices.ContainsFunc(n.Inputs, hasUnorderedLimit)
}

// chooseSource finds a table whose rows the job can read in parts: the one that _owner is copied
// from, or else a SHARED table.
func (b *binder) chooseSource(o *rel.OwnersInsert, owner *expr.Expr) {
	for _, t := range b.out.Tables {
		switch d := divisionOf(b.out.Root, t); {
		case d != undivided && isOwnerOf(t, owner):
			o.Source, o.ByOwner, o.ByKey = t, true, d == byKey
		case d == byKey && o.Source == nil && t.Def.Kind == ddl.SharedTable && b.matches == nil:
			o.Source, o.ByKey = t, true
		}
	}
	if o.ByKey {
		o.Source.InKeyRanges = true
	}
	if o.ByOwner {
		o.OneOwner = b.joinedByOwner(o.Source)
	}
}

func isOwnerOf(t *rel.Table, e *expr.Expr) bool {
	return t.Def.Bare != nil && e.Op == expr.OpColumn && e.Index == t.First()
}

// joinedByOwner returns source and the tables whose _owner equals that of source in every row of
// the query. A join that starts with one of them would otherwise scan all owners in every step.
func (b *binder) joinedByOwner(source *rel.Table) []*rel.Table {
	tables, conditions := []*rel.Table{source}, innerConditions(b.out.Root)
	for i := 0; i < len(tables); i++ {
		for _, t := range b.out.Tables {
			equates := func(c *expr.Expr) bool {
				return c.Op == expr.OpCompare && c.Cmp == expr.Eq &&
					(isOwnerOf(tables[i], c.Args[0]) && isOwnerOf(t, c.Args[1]) ||
						isOwnerOf(tables[i], c.Args[1]) && isOwnerOf(t, c.Args[0]))
			}
			if !slices.Contains(tables, t) && slices.ContainsFunc(conditions, equates) &&
				divisionOf(b.out.Root, t) != undivided {
				tables = append(tables, t)
			}
		}
	}
	return tables
}

// innerConditions returns the conditions of filters and inner joins, except in the optional side of
// an outer join.
func innerConditions(n *rel.Node) (list []*expr.Expr) {
	switch op := n.Op.(type) {
	case *rel.Filter:
		list = op.Conditions
	case *rel.Join:
		if op.Kind == rel.InnerJoin {
			list = slices.Concat(op.On, innerConditions(n.Inputs[1]))
		}
	}
	if len(n.Inputs) == 0 {
		return list
	}
	return slices.Concat(list, innerConditions(n.Inputs[0]))
}

// division says into which parts a table can be cut, so that the results of a query over the parts
// add up to its result over the whole table.
type division uint8

const (
	undivided division = iota
	byOwner
	byKey
)

func divisionOf(n *rel.Node, t *rel.Table) division {
	input := func(i int) division { return divisionOf(n.Inputs[i], t) }
	var keys []*expr.Expr
	switch op := n.Op.(type) {
	case *rel.Scan:
		if op.Table == t {
			return byKey
		}
	case *rel.Filter, *rel.Project, *rel.Derived, *rel.Sort:
		return input(0)
	case *rel.Join:
		if op.Kind == rel.InnerJoin {
			return max(input(0), input(1))
		}
		if op.Kind == rel.LeftJoin {
			return input(0)
		}
	case *rel.Aggregate:
		if op.Rollup == nil {
			keys = op.Keys
		}
	case *rel.Distinct:
		keys = op.Keys
	case *rel.Window:
		keys = op.Partition
	}
	if slices.ContainsFunc(keys, func(e *expr.Expr) bool { return isOwnerOf(t, e) }) {
		return min(input(0), byOwner)
	}
	return undivided
}
