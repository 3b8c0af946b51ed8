package bind

import (
	"cmp"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
)

// change binds an UPDATE or a DELETE. Its query finds the primary keys of the rows to change.
func (b *binder) change(ch *syntax.Change, returning []syntax.Item) {
	w := &rel.Write{Kind: rel.Delete}
	if len(ch.Set) > 0 {
		w.Kind = rel.Update
	}
	_, w.Joined = ch.From.(*syntax.Join)
	b.out.Write, w.InOrder = w, !w.Joined
	w.Filtered = w.Joined || ch.Where != nil || ch.OrderBy != nil
	b.with(ch.With, nil)
	tables := tableNames(ch.From, nil)
	targets := b.changedTables(ch, tables)
	if w.Joined && w.Kind == rel.Update && (ch.OrderBy != nil || ch.Limit != nil) {
		b.fail(0, unsupported("ORDER BY and LIMIT are not supported in an UPDATE that joins tables"))
	}
	b.writes = make(map[*syntax.TableName]bool)
	for _, name := range targets {
		b.writes[name] = true
	}
	s := &scope{}
	if s.from = b.from(ch.From, &fromClause{}, relation{}); b.Err() != nil {
		return
	}
	byName := make(map[*syntax.TableName]*rel.Target)
	var first *source
	for _, name := range targets {
		src := s.from.sources[slices.IndexFunc(s.from.sources, func(src *source) bool {
			return src.table != nil && src.table.Pos == name.Name.Pos && src.name == exposedName(name)
		})]
		if first = cmp.Or(first, src); byName[name] == nil {
			byName[name] = &rel.Target{Table: src.table}
			w.Targets = append(w.Targets, byName[name])
			w.Carry = append(w.Carry, regsOf(src.table.Key())...)
		}
	}
	s.clause = "SET"
	for i, a := range ch.Set {
		b.assignment(a, byName[targets[i]], s)
	}
	q := &query{node: b.where(s, ch.Where)}
	s.clause = "the ORDER BY of a write"
	order := b.orderBy(ch.OrderBy, s)
	if b.Err() != nil {
		return
	}
	allOwners := b.checkAllOwnersWrite(ch, w, returning != nil)
	if !allOwners && b.Without&expr.BlindAppends == 0 {
		w.Targets[0].Tail = concatenatedTail(w.Targets[0])
	}
	if returning == nil && ch.Limit == nil && !w.Joined {
		w.Append = b.appendOf(w.Targets[0], q.node)
	}
	if len(order) == 0 {
		q.node = b.inKeyOrder(q.node, s)
	}
	orderByInstants(order)
	b.sortAndLimit(q, order, ch.Limit, ch.Offset)
	if b.out.Root = q.node; w.Joined {
		b.out.Root = b.computeAssignments(q.node, w)
	}
	b.returning(returning, w, first)
}

// tableNames lists the tables of a FROM clause, without those in subqueries.
func tableNames(t syntax.Table, list []*syntax.TableName) []*syntax.TableName {
	switch t := t.(type) {
	case *syntax.TableName:
		if t.CTE == nil {
			return append(list, t)
		}
	case *syntax.Join:
		return tableNames(t.Right, tableNames(t.Left, list))
	}
	return list
}

func exposedName(t *syntax.TableName) string { return cmp.Or(t.Alias.Name, t.Name.Name) }

// changedTables returns the table of each assignment of an UPDATE, or the tables of a DELETE.
func (b *binder) changedTables(
	ch *syntax.Change, tables []*syntax.TableName,
) (list []*syntax.TableName) {
	verb, names := "DELETE", ch.Targets
	for _, a := range ch.Set {
		verb = "UPDATE"
		name := syntax.Ident{Name: a.Column.Table, Pos: a.Column.Name.Pos}
		if name.Name == "" && len(tables) > 1 {
			name.Name = b.tableWithColumn(a.Column.Name, tables)
		}
		names = append(names, name)
	}
	if len(names) == 0 {
		names = []syntax.Ident{{}}
	}
	for _, name := range names {
		i := slices.IndexFunc(tables, func(t *syntax.TableName) bool {
			return exposedName(t) == name.Name || name.Name == "" && len(tables) == 1
		})
		if i < 0 {
			b.fail(name.Pos, fault.New(fault.TableNotFound, "%s: the statement has no table or alias "+
				"named %q", verb, fault.Excerpt(name.Name, maxExcerpt)))
			return nil
		}
		list = append(list, tables[i])
	}
	return list
}

// tableWithColumn returns the name of the only table that has a column.
func (b *binder) tableWithColumn(column syntax.Ident, tables []*syntax.TableName) string {
	var found []string
	for _, name := range tables {
		if b.lookUpView(name) != nil || name.AsOf != nil { // it cannot be written
			continue
		}
		def, err := b.lookUpTable(name)
		if err == nil && !def.PerUser() { // or the answer would reveal the columns of a hidden table
			err = b.Env.Rights.CheckTable(def, "", false)
		}
		if err != nil {
			b.fail(name.Name.Pos, err)
		} else if def.Column(column.Name) >= 0 {
			found = append(found, exposedName(name))
		}
	}
	if len(found) != 1 {
		b.fail(column.Pos, invalid("column %s must be qualified in an UPDATE that joins tables, as "+
			"in t.%[1]s = ...", column.Name))
		return ""
	}
	return found[0]
}

// writableColumn returns the position of a column that a statement assigns to.
func (b *binder) writableColumn(t *rel.Table, name syntax.Ident) int {
	i := t.Def.Column(name.Name)
	if system.IsColumn(name.Name) {
		b.fail(name.Pos, invalid("column %s is a system column and is read-only", name.Name))
	} else if i < 0 {
		b.fail(name.Pos, b.noColumn(name, t))
	}
	return max(i, 0)
}

func (b *binder) assignment(a syntax.Assignment, target *rel.Target, s *scope) {
	name := a.Column.Name
	i := b.writableColumn(target.Table, name)
	mayRepeat := b.out.Write.InOrder && !b.Stored // the later one sees the result of the earlier
	if !mayRepeat && slices.ContainsFunc(target.Set, func(earlier rel.Assignment) bool {
		return earlier.Column == i
	}) {
		b.failAtWord(name.Name, invalid("column %s is assigned twice; nest one value in the other",
			name.Name))
		return
	}
	b.Assigning = true
	e := b.assignedValue(a.Value, s, target.Table, i)
	b.Assigning = false
	if e != nil && target.Table.Columns[i].Type.IsUnsigned() {
		e = expr.ForUnsignedColumn(e, name.Name)
	}
	target.Set = append(target.Set, rel.Assignment{Column: i, Value: e})
}

// assignedValue binds the value for a column. It returns nil for DEFAULT.
func (b *binder) assignedValue(e syntax.Expr, s *scope, t *rel.Table, column int) *expr.Expr {
	if _, isDefault := e.(*syntax.Default); isDefault {
		return nil
	}
	defer func(outer bool) { b.ExactParams = outer }(b.ExactParams)
	b.ExactParams = isExactColumn(t, column)
	return b.stored(b.scalar(e, s), t, column)
}

func isExactColumn(t *rel.Table, column int) bool {
	return column != ownerPosition && t.Columns[column].Type.IsExact()
}

// stored prepares a value for a column. The column itself converts and checks it.
func (b *binder) stored(e *expr.Expr, t *rel.Table, column int) *expr.Expr {
	if b.expect(e, b.sentAs(t, column)); column == ownerPosition {
		return e
	}
	switch to := t.Columns[column].Type; {
	case to.Kind == value.Bytes:
		return b.BytesParam(b.Rounded(e))
	case to.IsNumber() && e.Hex:
		return b.Number(e)
	case to.IsNumber(): // a quotient keeps as many digits as the column has
		return e
	}
	return b.Rounded(e)
}

// computeAssignments evaluates the new values of a joined UPDATE while all of its tables' rows
// are at hand.
func (b *binder) computeAssignments(node *rel.Node, w *rel.Write) *rel.Node {
	for n, target := range w.Targets {
		if w.Kind == rel.Update && slices.ContainsFunc(w.Targets[:n], func(other *rel.Target) bool {
			return other.Table.Def == target.Table.Def
		}) {
			b.fail(target.Table.Pos, unsupported("an UPDATE cannot assign to table %s under two "+
				"names; use one statement for each", target.Table.Def.FullName()))
		}
		var items []rel.Item
		for i, a := range target.Set {
			if a.Value != nil && !a.Value.IsConstant() {
				target.Set[i].Value = b.newColumn(a.Value, "")
				reg := target.Set[i].Value.Index
				items, w.Carry = append(items, rel.Item{Reg: reg, Expr: a.Value}), append(w.Carry, reg)
			}
		}
		if items != nil {
			node = b.node(&rel.Project{Items: items}, node)
		}
	}
	return node
}

func errReturning(table string) error {
	return fault.New(fault.TableNotFound,
		"RETURNING refers to %s, which is not the table that the statement writes to", table)
}

func (b *binder) returning(items []syntax.Item, w *rel.Write, src *source) {
	if items == nil {
		return
	}
	if len(w.Targets) > 1 {
		b.fail(0, unsupported("RETURNING is not supported in a statement that changes several tables"))
	}
	for _, item := range items {
		if name := item.Star.Name; name != "" && name != src.name {
			b.fail(item.Star.Pos, errReturning(name))
		}
	}
	t := src.table
	s := &scope{from: b.tableRelation(t, src.namespace), clause: "RETURNING"}
	b.selectList(items, s, true)
	w.Returning = b.outputs(s.items, true)
	seq := t.First() + len(t.Def.Columns)
	for _, out := range w.Returning {
		for i, name := range []string{system.ColSeq, system.ColUpdated} {
			if w.Kind != rel.Delete && out.Expr.Op != expr.OpColumn && out.Expr.Free.Has(seq+i) {
				b.fail(0, unsupported("%s is assigned at commit, so RETURNING can return it only by "+
					"itself, not in an expression", name))
			}
		}
	}
}
