package bind

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
)

func (b *binder) insert(ins *syntax.Insert, returning []syntax.Item) {
	b.writes = map[*syntax.TableName]bool{ins.Table: true}
	from := b.table(ins.Table, &fromClause{})
	if b.Err() != nil {
		return
	}
	t := from.sources[0].table
	w := &rel.Write{Kind: rel.Insert, Targets: []*rel.Target{{Table: t}}}
	if b.out.Write = w; t.Owner == syntax.AllOwners {
		w.Columns = b.ownersInsertColumns(t, ins.Columns)
	} else {
		w.Columns = b.insertColumns(t, ins.Columns)
	}
	b.with(ins.With, nil)
	b.conflict(ins, w, from)
	if b.Err() != nil {
		return
	}
	b.Assigning = true
	switch {
	case ins.Query != nil:
		b.markExactValues(ins.Query.Select, t, w.Columns)
		q := b.query(ins.Query, nil, true)
		if b.out.Root = q.node; len(q.columns) != len(w.Columns) {
			b.fail(0, invalid("the SELECT returns %d columns, but the INSERT expects %d",
				len(q.columns), len(w.Columns)))
			return
		}
		for i, c := range q.columns {
			b.out.Outputs = append(b.out.Outputs, rel.Output{Expr: b.stored(c.expr, t, w.Columns[i])})
		}
	case ins.Width > 0:
		if b.checkRowWidth(0, ins.Width, len(w.Columns)) {
			b.expectCells(t, w.Columns)
		}
	default:
		b.insertRows(ins.Rows, w, t)
	}
	b.Assigning = false
	b.returning(returning, w, from.sources[0])
	if t.Owner == syntax.AllOwners && b.Err() == nil {
		b.finishOwnersInsert(w)
	}
}

func (b *binder) expectCells(t *rel.Table, columns []int) {
	for i, cell := range b.text.Cells {
		if cell.Param > 0 {
			b.out.Params[cell.Param-1] = b.sentAs(t, columns[i%len(columns)])
		}
	}
}

// sentAs returns the type in which a client sends a parameter for a column.
func (b *binder) sentAs(t *rel.Table, column int) expr.Type {
	if column == ownerPosition {
		return expr.Text
	}
	if b.Env.MySQL != nil && column < len(t.Def.Columns) && t.Def.Columns[column].Type.IsBits() {
		return expr.Bytes
	}
	return t.Columns[column].Type
}

func (b *binder) checkRowWidth(row, got, want int) bool {
	if got != want {
		err := fault.New(fault.InvalidSQL, "row %d has the wrong number of values: expected %d, got %d",
			row+1, want, got)
		b.Fail(b.text.Locate(err, nil, syntax.Culprit{Row: row + 1}))
	}
	return got == want
}

func (b *binder) insertRows(rows [][]syntax.Expr, w *rel.Write, t *rel.Table) {
	s := &scope{clause: "VALUES"}
	w.Rows = make([][]*expr.Expr, len(rows))
	allDefaults := !slices.ContainsFunc(rows, func(row []syntax.Expr) bool { return len(row) > 0 })
	for i, row := range rows {
		if !allDefaults && !b.checkRowWidth(i, len(row), len(w.Columns)) {
			return
		}
		for j, e := range row {
			w.Rows[i] = append(w.Rows[i], b.assignedValue(e, s, t, w.Columns[j]))
		}
	}
}

// markExactValues fills exactValues. It leaves out a SELECT whose items may have to match
// expressions in its other clauses, which are bound without ExactParams.
func (b *binder) markExactValues(sel *syntax.Select, t *rel.Table, columns []int) {
	if sel == nil || sel.GroupBy != nil || sel.Distinct || len(sel.Items) != len(columns) {
		return
	}
	b.exactValues = make(map[syntax.Expr]bool)
	for i, item := range sel.Items {
		b.exactValues[item.Expr] = isExactColumn(t, columns[i])
	}
}

// insertColumns returns the positions that the rows of an INSERT fill.
func (b *binder) insertColumns(t *rel.Table, names []syntax.Ident) (positions []int) {
	if len(names) == 0 {
		for i := range t.Def.Columns {
			if !t.Def.Columns[i].Invisible {
				positions = append(positions, i)
			}
		}
	}
	for _, name := range names {
		i := b.writableColumn(t, name)
		if slices.Contains(positions, i) {
			b.fail(name.Pos, invalid("column %s is listed twice", name.Name))
			break
		}
		positions = append(positions, i)
	}
	return positions
}

func (b *binder) conflict(ins *syntax.Insert, w *rel.Write, from relation) {
	t, on, c := w.Targets[0].Table, ins.OnConflict, &w.Conflict
	set, newRowName := ins.OnDuplicate, ins.RowAlias.Name
	switch {
	case on != nil && (ins.Replace || set != nil):
		b.fail(0, invalid("ON CONFLICT cannot be combined with REPLACE or ON DUPLICATE KEY UPDATE"))
	case ins.Replace && set != nil:
		b.fail(0, invalid("REPLACE cannot be combined with ON DUPLICATE KEY UPDATE"))
	case ins.Replace:
		c.Action = rel.Replace
	case set != nil:
		c.Action, w.InOrder = rel.UpdateOnDuplicate, true
	case on != nil:
		b.conflictTarget(on, c, t)
		if c.Action, set, newRowName = rel.DoUpdate, on.Set, "excluded"; len(set) == 0 {
			c.Action = rel.DoNothing
		}
	}
	if len(set) == 0 || b.Err() != nil {
		return
	}
	s := &scope{from: from, clause: "the update clause of an upsert"}
	s.newRow = b.newRow(ins, w, newRowName)
	for _, a := range set {
		b.assignment(a, w.Targets[0], s)
	}
	if on != nil && on.Where != nil {
		s.clause = "the WHERE of ON CONFLICT"
		c.Where = b.filterCondition(on.Where, s)
	}
}

// newRow returns the source for the row that an upsert was about to insert.
func (b *binder) newRow(ins *syntax.Insert, w *rel.Write, name string) *source {
	t := w.Targets[0].Table
	exprs := b.tableColumns(t.Def, cmp.Or(name, "new"), false)
	w.Conflict.NewRow = exprs[0].Index
	src := &source{name: name, table: t}
	for i := range t.Def.Columns {
		src.columns = append(src.columns, &column{name: t.Def.Columns[i].Name, expr: exprs[i]})
	}
	b.insertValues = src.columns
	switch names := ins.RowColumns; {
	case name == t.Alias:
		b.fail(ins.RowAlias.Pos, invalid("the row alias %s must differ from the table name", name))
	case len(names) == 0:
	case len(names) != len(w.Columns):
		b.fail(ins.RowAlias.Pos, invalid("the row alias %s lists %d columns, but the INSERT has %d",
			name, len(names), len(w.Columns)))
	default:
		src.table, src.columns = nil, nil
		for i, renamed := range names {
			if c := w.Columns[i]; c != ownerPosition {
				src.columns = append(src.columns, &column{name: renamed.Name, expr: exprs[c]})
			}
		}
	}
	return src
}

// insertValue binds VALUES(column).
func (b *binder) insertValue(name syntax.Ident) *expr.Expr {
	if b.insertValues == nil || b.out.Write.Conflict.Action != rel.UpdateOnDuplicate {
		return b.fail(name.Pos, unsupported("VALUES(column) is not supported here"))
	}
	if c := b.find(b.insertValues, &syntax.Column{Name: name}, nil); c != nil {
		return c.expr
	}
	return b.fail(name.Pos, b.noColumn(name, b.out.Tables[0]))
}

// conflictTarget finds the primary key or the unique index that ON CONFLICT names.
func (b *binder) conflictTarget(on *syntax.OnConflict, c *rel.Conflict, t *rel.Table) {
	def := t.Def
	var keyNames, names []string
	for _, i := range def.PrimaryKey {
		keyNames = append(keyNames, def.Columns[i].Name)
	}
	for _, name := range on.Columns {
		if names = append(names, name.Name); def.Column(name.Name) < 0 {
			b.fail(name.Pos, b.noColumn(name, t))
		}
	}
	matches := func(index string, columns []string) bool {
		return index == on.Constraint ||
			slices.Equal(slices.Sorted(slices.Values(columns)), slices.Sorted(slices.Values(names)))
	}
	c.KeyOnly = matches(ddl.PrimaryIndex, keyNames)
	known := []string{ddl.PrimaryIndex}
	for i := range def.Indexes {
		if x := &def.Indexes[i]; x.Unique && !x.Building {
			if known = append(known, x.Name); !c.KeyOnly && c.Index == nil &&
				matches(x.Name, def.IndexColumns(x)) {
				c.Index = x
			}
		}
	}
	switch key := strings.Join(keyNames, ", "); {
	case c.KeyOnly || c.Index != nil:
	case on.Constraint != "":
		b.fail(0, fault.New(fault.NotFound,
			"table %s has no unique index %s for ON CONFLICT ON CONSTRAINT; use one of: %s",
			def.FullName(), fault.Excerpt(on.Constraint, maxExcerpt), strings.Join(known, ", ")))
	case names != nil:
		b.fail(0, unsupported("ON CONFLICT requires the primary key (%s) or the columns of a unique "+
			"index, not (%s)", key, strings.Join(names, ", ")))
	case len(on.Set) > 0:
		b.fail(0, invalid("ON CONFLICT DO UPDATE requires the columns of the primary key or of a "+
			"unique index, as in ON CONFLICT (%s)", key))
	}
}
