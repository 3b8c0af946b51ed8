package bind

import (
	"cmp"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
)

// maxJoined is how many tables one FROM clause may join, as in MySQL.
const maxJoined = 61

// maxFullJoins is low because each FULL JOIN reads both of its sides twice.
const maxFullJoins = 10

// fromClause holds what the tables of one FROM clause are bound with.
type fromClause struct {
	outer *scope
	// deleted lists the qualifiers with which WHERE names _deleted; "" stands for none. These
	// tables show their deleted rows.
	deleted  []string
	straight bool // SELECT STRAIGHT_JOIN
}

// from binds a table expression. left holds the tables before it, which LATERAL can read.
func (b *binder) from(t syntax.Table, c *fromClause, left relation) relation {
	first := len(b.out.Tables)
	r := b.tableExpr(t, c, left)
	if len(r.sources) == 1 {
		r.sources[0].reads = b.out.Tables[first:]
	}
	return r
}

func (b *binder) tableExpr(t syntax.Table, c *fromClause, left relation) relation {
	if b.Err() != nil {
		return relation{node: b.oneRow()}
	}
	switch t := t.(type) {
	case *syntax.TableName:
		if t.CTE != nil {
			b.asOf(t) // which refuses it
			b.ignoreHints(t)
			return b.cteRelation(t)
		}
		return b.table(t, c)
	case *syntax.Derived:
		outer := c.outer
		if t.Lateral {
			outer = &scope{parent: c.outer, from: left, clause: "FROM"}
		}
		q := b.query(t.Query, outer, false)
		return b.derived(q, t.Alias, t.Columns, t.Lateral)
	case *syntax.JSONTable:
		return b.jsonTable(t, &scope{parent: c.outer, from: left, clause: "JSON_TABLE"})
	case *syntax.Join:
		return b.join(t, c, left)
	}
	return relation{node: b.oneRow()}
}

func (b *binder) table(name *syntax.TableName, c *fromClause) relation {
	if v := b.lookUpView(name); v != nil {
		b.ignoreHints(name)
		return b.view(name, v)
	}
	def, err := b.lookUpTable(name)
	if err != nil {
		b.fail(name.Name.Pos, err)
		return relation{node: b.oneRow()}
	}
	alias, write := cmp.Or(name.Alias.Name, name.Name.Name), b.writes[name]
	if hasOwnerColumn(name.Owner, write) && def.PerUser() {
		def = def.OfGroups()
	}
	// A stream's deleted rows are kept for no defined time, so they are never shown.
	deleted := def.Kind != ddl.StreamTable &&
		(slices.Contains(c.deleted, "") || slices.Contains(c.deleted, alias))
	asOf := b.asOf(name)
	t := b.newTable(def, alias, deleted || asOf != nil)
	t.Owner, t.OwnerArg, t.Pos, t.OwnerPos = name.Owner, name.OwnerArg, name.Name.Pos, name.OwnerPos
	t.Write, t.AsOf = write, asOf
	if t.Label = name.Alias.Written; t.Label == "" && def.KeepCapitals {
		t.Label = name.Name.Written
	}
	if b.noteSource(name, def.Namespace, def.Name); b.inView != nil {
		t.InView, t.Pos, t.OwnerPos = true, b.inView.pos, b.inView.pos
	}
	if err := cmp.Or(b.open(t), requireHistory(t)); err != nil {
		b.out.Tables = b.out.Tables[:t.Number]
		b.fail(t.Pos, err)
		return relation{node: b.oneRow()}
	}
	t.Hints = b.indexHints(name.Hints, t.Stored())
	namespace := ""
	if name.Alias.Name == "" {
		namespace = cmp.Or(name.Namespace, string(def.Namespace))
	}
	from := b.tableRelation(t, namespace)
	if w := b.out.Write; write && w != nil && (w.Kind == rel.Update || w.Kind == rel.Delete) {
		addTargetOwner(&from)
	}
	return from
}

// otherCatalogues are the schemas in which other databases describe themselves.
var otherCatalogues = []string{"pg_catalog", "mysql", "performance_schema", "sys"}

// lookUpTemporary returns the temporary table that a name refers to, or nil. A view, and a name
// with an owner, always refer to a permanent one.
func (b *binder) lookUpTemporary(n *syntax.TableName) *ddl.Table {
	if b.Env.TemporaryRows == nil || b.inView != nil || n.Owner != syntax.DefaultOwner {
		return nil
	}
	ns := cmp.Or(ident.NamespaceID(n.Namespace), b.namespace())
	return b.Env.Catalog.Temporary(ns, ident.TableName(n.Name.Name))
}

func (b *binder) lookUpTable(n *syntax.TableName) (*ddl.Table, error) {
	if t := b.lookUpTemporary(n); t != nil {
		return t, nil
	}
	// This comes first, so that the error does not reveal whether the table exists.
	if n.Owner == syntax.ActingUser {
		if _, err := b.Env.ActingUser(); err != nil {
			return nil, err
		}
	}
	written := cmp.Or(n.Namespace, string(b.namespace()))
	ns, name := written, n.Name.Name
	switch ns {
	case "":
		return nil, fault.New(fault.NamespaceNotFound, "no namespace is selected for table %s; "+
			"write namespace.%[1]s or select a namespace with USE", n.Name.Written).
			WithMySQL(fault.MySQLNoDatabase)
	case system.Standard:
		if b.Env.MySQL == nil && (name == "tables" || name == "columns") {
			ns, name = system.Namespace, system.StandardPrefix+name
		}
	}
	def, err := b.Env.Catalog.Table(ident.NamespaceID(ns), name)
	if err != nil && written == system.Standard ||
		fault.Is(err, fault.NamespaceNotFound) && slices.Contains(otherCatalogues, ns) {
		return nil, unsupported("this part of %s is not supported; use information_schema.tables, "+
			"information_schema.columns, system.namespaces, system.tables, system.columns or "+
			"system.indexes", written)
	}
	if err == nil {
		err = b.Env.CheckVisible(def)
	}
	return def, err
}

var systemColumns = ddl.SystemColumns()

// newTable allocates the registers of a table reference.
func (b *binder) newTable(def *ddl.Table, alias string, deleted bool) *rel.Table {
	t := &rel.Table{Def: def, Alias: alias, Deleted: deleted, Number: len(b.out.Tables)}
	b.out.Tables = append(b.out.Tables, t)
	t.Columns = b.tableColumns(def, alias, deleted)
	return t
}

func (b *binder) tableColumns(def *ddl.Table, alias string, deleted bool) []*expr.Expr {
	n := len(def.Columns)
	first := b.NewRegs(n + len(systemColumns))
	columns := make([]*expr.Expr, n+len(systemColumns))
	b.Grow(len(columns) * exprBytes)
	for i := range columns {
		var c *ddl.Column
		notNull := def.Kind != ddl.SystemTable
		if i < n {
			c = &def.Columns[i]
			notNull = def.IsKey(i) || c.NotNull && !deleted // a deleted row may be redacted
		} else {
			c = &systemColumns[i-n]
		}
		columns[i] = expr.Column(first+i, columnType(def, i, c), alias+"."+c.Name, notNull)
	}
	return columns
}

func (b *binder) tableRelation(t *rel.Table, namespace string) relation {
	src := &source{name: t.Alias, namespace: namespace, table: t}
	for i, e := range t.Columns {
		c := &column{expr: e, table: t, position: i, hidden: i >= len(t.Def.Columns)}
		if c.hidden {
			c.name = systemColumns[i-len(t.Def.Columns)].Name
			c.label = c.name
		} else {
			c.name, c.label = t.Def.Columns[i].Name, t.Def.Columns[i].Shown()
			c.invisible = t.Def.Columns[i].Invisible
		}
		src.columns = append(src.columns, c)
	}
	return sourceRelation(b.node(&rel.Scan{Table: t}), src)
}

func sourceRelation(node *rel.Node, src *source) relation {
	return relation{node: node, sources: []*source{src}, columns: src.columns}
}

// derived makes a query a table.
func (b *binder) derived(
	q *query, alias syntax.Ident, names []syntax.Ident, lateral bool,
) relation {
	exprs := exprsOf(q.columns)
	for i, e := range exprs {
		exprs[i] = b.Narrow(e)
	}
	node, exprs := b.separate(b.project(q.node, exprs))
	src := b.namedSource(alias, q.columns, names, exprs)
	for i, c := range src.columns {
		c.subquery, c.time = alias.Written, q.columns[i].timePrecision()
	}
	op := &rel.Derived{Name: alias.Name, Regs: regsOf(exprs), Lateral: lateral}
	return sourceRelation(b.node(op, node), src)
}

// separate gives a column that is listed twice a second register.
func (b *binder) separate(node *rel.Node, columns []*expr.Expr) (*rel.Node, []*expr.Expr) {
	seen := make(map[int]bool, len(columns))
	var copies []rel.Item
	for i, c := range columns {
		if seen[c.Index] {
			columns[i] = b.newColumn(c, "")
			columns[i].Source = c
			copies = append(copies, rel.Item{Reg: columns[i].Index, Expr: c})
		}
		seen[c.Index] = true
	}
	if copies == nil {
		return node, columns
	}
	return b.node(&rel.Project{Items: copies}, node), columns
}

// namedSource returns a source whose columns are in the registers of exprs, and are named
// like the given columns, or else by names.
func (b *binder) namedSource(
	alias syntax.Ident, like []*column, names []syntax.Ident, exprs []*expr.Expr,
) *source {
	if len(names) > 0 && len(names) != len(like) {
		b.fail(alias.Pos, invalid("%s lists %d columns, but its query has %d",
			alias.Written, len(names), len(like)))
		names = nil
	}
	src := &source{name: alias.Name}
	for i, c := range like {
		named := &column{name: c.name, label: c.label, span: c.span}
		if len(names) > 0 {
			named = &column{name: names[i].Name, label: names[i].Written}
		}
		e := exprs[i]
		named.expr = expr.Column(e.Index, e.Type, alias.Name+"."+named.name, e.NotNull)
		named.expr.Unnamed = named.isUnnamed()
		named.expr.Source, named.textIndex = e.Source, c.searchIndex()
		src.columns = append(src.columns, named)
	}
	return src
}

// isUnnamed reports whether the column's label is the text of its expression.
func (c *column) isUnnamed() bool { return c.span != syntax.Span{} }

func exprsOf(columns []*column) []*expr.Expr {
	exprs := make([]*expr.Expr, len(columns))
	for i, c := range columns {
		exprs[i] = c.expr
	}
	return exprs
}

func (b *binder) join(j *syntax.Join, c *fromClause, before relation) relation {
	left := b.from(j.Left, c, before)
	lateral := before
	if j.Kind == syntax.InnerJoin || j.Kind == syntax.LeftJoin {
		lateral = combine(before, left)
	}
	right := b.from(j.Right, c, lateral)
	for _, src := range right.sources {
		if slices.ContainsFunc(left.sources, src.clashesWith) {
			b.fail(0, invalid("the table name or alias %s is used twice; give one of the tables "+
				"another alias", src.name))
		}
	}
	both := combine(left, right)
	if len(both.sources) > maxJoined {
		b.fail(0, unsupported("a query can join at most %d tables; move some of the joins into a "+
			"subquery in FROM", maxJoined))
	}
	if b.Err() != nil {
		return left
	}
	op := &rel.Join{Straight: j.Straight || c.straight}
	using := b.usingColumns(j, left, right)
	b.noteNaturalJoin(j, left, using)
	for _, pair := range using {
		op.On = append(op.On, b.Compare(expr.Eq, left.columns[pair[0]].expr, right.columns[pair[1]].expr))
	}
	b.conditions = append(b.conditions, op.On...)
	if j.On != nil {
		both.node = b.node(&rel.Join{}, left.node, right.node)
		s := &scope{parent: c.outer, from: both, clause: "ON"}
		op.On = b.filterCondition(j.On, s).Terms(expr.OpAnd)
	}

	first, second := left.node, right.node
	switch j.Kind {
	case syntax.LeftJoin:
		op.Kind, right = rel.LeftJoin, nullable(right)
	case syntax.RightJoin:
		op.Kind, left, first, second = rel.LeftJoin, nullable(left), second, first
	case syntax.FullJoin:
		if b.fullJoins++; b.fullJoins > maxFullJoins {
			b.fail(0, unsupported("a statement can have at most %d FULL JOINs", maxFullJoins))
		}
		op.Kind, left, right = rel.FullJoin, nullable(left), nullable(right)
	}
	joined := combine(left, right)
	joined.node = b.node(op, first, second)
	if len(using) > 0 {
		joined.columns = b.mergeColumns(j.Kind, left.columns, right.columns, using)
	}
	return joined
}

func (s *source) clashesWith(other *source) bool {
	return s.name == other.name &&
		(s.namespace == other.namespace || s.namespace == "" || other.namespace == "")
}

func combine(left, right relation) relation {
	return relation{node: right.node, sources: slices.Concat(left.sources, right.sources),
		columns: slices.Concat(left.columns, right.columns)}
}

// nullable returns r with columns that may be NULL.
func nullable(r relation) relation {
	copies := make(map[*column]*column)
	copyAll := func(columns []*column) []*column {
		out := make([]*column, len(columns))
		for i, c := range columns {
			if copies[c] == nil {
				changed, e := *c, *c.expr
				e.NotNull, changed.expr = false, &e
				copies[c] = &changed
			}
			out[i] = copies[c]
		}
		return out
	}
	out := relation{node: r.node, columns: copyAll(r.columns)}
	for _, src := range r.sources {
		changed := *src
		changed.columns = copyAll(src.columns)
		out.sources = append(out.sources, &changed)
	}
	return out
}

// usingColumns returns the positions of the columns that USING or NATURAL makes equal.
func (b *binder) usingColumns(j *syntax.Join, left, right relation) (pairs [][2]int) {
	names := j.Using
	for _, c := range left.columns {
		common := func(other *column) bool {
			return other.name == c.name && !other.hidden && !other.invisible
		}
		if j.Natural && !c.hidden && !c.invisible && slices.ContainsFunc(right.columns, common) {
			names = append(names, syntax.Ident{Name: c.name, Written: c.label})
		}
	}
	for _, name := range names {
		ref := &syntax.Column{Name: name}
		l, r := b.find(left.columns, ref, left.sources), b.find(right.columns, ref, right.sources)
		switch {
		case l == nil || r == nil:
			b.fail(name.Pos, fault.New(fault.ColumnNotFound,
				"column %s of USING must exist on both sides of the join", name.Written))
		case (l.hidden || r.hidden) && name.Name != system.ColOwner:
			b.fail(name.Pos, unsupported("USING (%s) is not supported for system columns; write "+
				"the condition with ON", name.Name))
		default:
			pairs = append(pairs, [2]int{slices.Index(left.columns, l), slices.Index(right.columns, r)})
		}
	}
	return pairs
}

// mergeColumns returns the columns of a join with USING: the common ones, once, and then the
// others.
func (b *binder) mergeColumns(
	kind syntax.JoinKind, left, right []*column, pairs [][2]int,
) []*column {
	sides, lead := [2][]*column{slices.Clone(left), slices.Clone(right)}, 0
	if kind == syntax.RightJoin {
		lead = 1
	}
	slices.SortFunc(pairs, func(p, q [2]int) int { return p[lead] - q[lead] })
	var merged []*column
	for _, pair := range slices.Compact(pairs) {
		c := sides[lead][pair[lead]]
		if kind == syntax.FullJoin {
			c = &column{name: c.name, label: c.label, span: c.span,
				expr: b.Coalesce([]*expr.Expr{c.expr, right[pair[1]].expr})}
		}
		merged, sides[0][pair[0]], sides[1][pair[1]] = append(merged, c), nil, nil
	}
	all := slices.Concat(merged, sides[lead], sides[1-lead])
	return slices.DeleteFunc(all, func(c *column) bool { return c == nil })
}

// deletedQualifiers returns the qualifiers with which a condition names _deleted, outside of
// subqueries.
func deletedQualifiers(e syntax.Expr, found []string) []string {
	var operands []syntax.Expr
	switch e := e.(type) {
	case *syntax.Column:
		if e.Name.Name == system.ColDeleted {
			return append(found, e.Table)
		}
	case *syntax.Call:
		operands = e.Args
	case *syntax.Row:
		operands = e.Items
	case *syntax.Cast:
		operands = []syntax.Expr{e.Expr}
	case *syntax.Quantified:
		operands = []syntax.Expr{e.Left}
	case *syntax.Case:
		operands = slices.Concat([]syntax.Expr{e.Operand, e.Else}, e.When, e.Then)
	}
	for _, operand := range operands {
		found = deletedQualifiers(operand, found)
	}
	return found
}
