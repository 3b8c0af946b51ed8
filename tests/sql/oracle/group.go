package oracle

import "slices"

// group turns b into a grouped query. Afterwards its scope has only the grouping columns.
func (g *Generator) group(b *block, outermost bool) {
	rows := b.scope
	var keys []operand
	switch roll := g.rand.IntN(100); {
	case roll < 25:
	case roll < 55 && len(rows.paths) > 0:
		path := pick(g, rows.paths)
		keys = path[:g.between(1, len(path))]
	default:
		keys = sample(g, rows.sortable(), g.between(1, 2))
	}
	for _, key := range keys {
		b.groupBy = append(b.groupBy, seq(key.name))
	}
	b.rollup = len(keys) > 0 && (outermost || rows.outer == nil) && !g.portable && g.chance(12)
	b.scope = &scope{columns: keys, key: keys, ungrouped: rows, flat: b.rollup}
	if b.rollup {
		g.rollsUp = true
		b.scope.key = nil // a total and a group of NULLs look alike
	}
	if g.chance(35) {
		c := g.someClass(rows)
		having := condition(g.aggregate(rows, c), g.comparison(), g.literal(c))
		if !b.rollup && g.chance(50) {
			having = g.predicate(b.scope, g.between(0, 1))
		}
		b.having = append(b.having, optional(having))
	}
}

// groupByExpression adds an expression to both the select list and GROUP BY.
func (g *Generator) groupByExpression(b *block) {
	rows := b.scope.ungrouped
	columns := rows.ofClass(integer)
	if len(columns) == 0 {
		return
	}
	c := pick(g, []class{integer, text, date})
	// It reads a column, because a constant would be a position in the select list.
	key := seq("IF("+pick(g, columns).name+" > ", g.constant(literals[integer]), ", ",
		g.expr(rows.local(), c, 1), ", NULL)")
	key.walk(func(n *node) { n.param = false })
	b.classes, b.items, b.scope.key = append(slices.Clone(b.classes), c), append(b.items, key), nil
	if rows.key != nil && g.chance(50) { // a derived table may have a column of that name
		key = seq(resultName(len(b.items) - 1))
	}
	b.groupBy = append(b.groupBy, key)
}

// aggregate returns an aggregate over rows. It reads no outer columns, which would make it an
// aggregate of the outer query.
func (g *Generator) aggregate(rows *scope, c class) *node {
	s := rows.local()
	if texts := s.ofClass(text); c == text && len(texts) > 0 && !g.rollsUp && g.chance(40) {
		column := pick(g, texts).name
		// LEFT keeps the result below MySQL's limit, and its type a short string.
		return typed(c, seq("LEFT(GROUP_CONCAT("+g.oneOf("", "DISTINCT ")+column+" ORDER BY "+column+
			g.direction()+g.oneOf("", " SEPARATOR '|'")+"), 40)"))
	}
	if castName(c) != "" && len(s.ofClass(c)) == 0 {
		return typed(c, seq("IF(COUNT(*) > 1, ", g.literal(c), ", NULL)"))
	}
	return g.apply(s, c, aggregates[c], pick(g, []int{1, 1, 1, 2}))
}

func (g *Generator) rollupItem(b *block, c class) *node {
	if c == integer && g.chance(40) {
		return typed(c, seq("GROUPING("+pick(g, b.scope.columns).name+")"))
	}
	return g.aggregate(b.scope.ungrouped, c)
}

// outerAggregate returns a subquery that contains an aggregate of the enclosing query.
func (g *Generator) outerAggregate(rows *scope) *node {
	columns := rows.ofClass(integer)
	if len(columns) == 0 {
		return g.aggregate(rows, integer)
	}
	outer := g.oneOf("MIN(", "MAX(", "COUNT(") + pick(g, columns).name + ")"
	from, s := g.scan(g.readableTable())
	if g.chance(30) {
		return typed(integer, seq("(SELECT "+outer+" FROM ", from, " LIMIT 1)"))
	}
	return typed(integer, seq("(SELECT COUNT(*) FROM ", from, " WHERE ", g.leaf(s, integer),
		g.comparison()+outer+")"))
}

// extremesQuery returns a query for the smallest or largest value of an index column, overall or
// for each value of the preceding columns. An index can answer it by seeking.
func (g *Generator) extremesQuery() *Statement {
	from, s := g.scan(g.readableTable())
	path := pick(g, s.paths)
	last := g.rand.IntN(len(path))
	b := &block{from: from}
	for _, o := range path[:last] {
		if g.chance(30) {
			b.where = append(b.where, optional(condition(o.node(), " = ", g.bare(o.class))))
		} else {
			b.items, b.groupBy = append(b.items, seq(o.name)), append(b.groupBy, seq(o.name))
		}
	}
	if g.chance(35) {
		b.where = append(b.where, optional(g.columnCondition(pick(g, path))))
	}
	for _, function := range sample(g, []string{"MIN(", "MAX("}, g.between(1, 2)) {
		if path[last].class == enum { // MySQL compares the labels here, and KalamDB the positions
			function = "COUNT("
		}
		b.items = append(b.items, seq(function+path[last].name+")"))
	}
	return &Statement{root: b.node()}
}

// pickQuery returns a query whose subquery picks rows of the outer query's table by their id, as
// for the last message of each conversation.
func (g *Generator) pickQuery() *Statement {
	t := g.readableTable()
	from, outer := g.scan(t)
	source, inner := g.scan(t)
	id, column := func(s *scope) string { return s.key[len(s.key)-1].name }, pick(g, inner.sortable())
	picked := &block{from: source, items: []*node{seq(g.oneOf("MIN(", "MAX(") + id(inner) + ")")}}
	if g.chance(40) {
		picked.where = []*node{optional(g.predicate(inner.local(), 0))}
	}
	b := &block{from: from, items: []*node{seq(id(outer)), pick(g, outer.sortable()).node()}}
	if g.chance(50) {
		picked.groupBy = []*node{seq(column.name)}
		b.where = []*node{seq(id(outer)+" IN (", picked.node(), ")")}
		if same := outer.columns[slices.Index(inner.columns, column)]; g.chance(40) {
			b.where = append(b.where, optional(g.columnCondition(same)))
		}
		return &Statement{root: b.node()}
	}
	left, parent := g.scan(g.readableTable())
	picked.where = append(picked.where, g.link(inner, parent))
	b.from = seq(left, g.oneOf(" JOIN ", " LEFT JOIN "), from,
		" ON "+id(outer)+" = (", picked.node(), ")")
	b.items = append(b.items, seq(id(parent)))
	return &Statement{root: b.node()}
}

// totalQuery returns aggregates over all rows of a join, or of one table.
func (g *Generator) totalQuery() *Statement {
	from, s := g.scan(g.readableTable())
	if g.chance(75) {
		right, added := g.scan(g.readableTable())
		from = seq(from, g.oneOf(" JOIN ", " LEFT JOIN "), right, g.on(s.local(), added.local()))
		s = joinScopes(s, added)
	}
	b := &block{from: from, items: []*node{seq("COUNT(*)")}}
	for _, o := range sample(g, s.sortable(), 3) {
		switch {
		case o.class == integer || o.class == wide || o.class == decimal:
			b.items = append(b.items, seq(g.oneOf("SUM(", "SUM(", "MIN(", "COUNT(")+o.name+")"))
		case o.class != enum:
			b.items = append(b.items, seq(g.oneOf("MIN(", "MAX(", "COUNT(")+o.name+")"))
		}
	}
	return &Statement{root: b.node()}
}

// window returns a call of a window function. Functions and frames that count rows are used
// only if s has a key to order by.
func (g *Generator) window(s *scope, c class) *node {
	args, columns := s.local(), s.sortable()
	args.ungrouped = s.ungrouped
	var partition, order []*node
	for _, o := range sample(g, columns, pick(g, []int{0, 1, 1, 2})) {
		partition = append(partition, optional(seq(o.name)))
	}
	over := func(call *node, frame *node) *node {
		return typed(c, seq(call, " OVER (", list("PARTITION BY ", ", ", partition...),
			list(" ORDER BY ", ", ", order...), frame, ")"))
	}
	call := func(templates ...string) *node { return typed("", g.apply(args, c, templates, 1)) }
	framed := frameWindows[c]
	if framed == nil {
		framed = []string{"@{MIN|MAX}(@same)"}
	}
	if s.key != nil && g.chance(55) {
		order = g.totalOrder(s)
		switch roll := g.rand.IntN(100); {
		case roll < 30 && c == integer:
			return over(call("ROW_NUMBER()", "ROW_NUMBER()", "NTILE(@{1|2|3})"), nil)
		case roll < 45 && c != output:
			return over(call("@{LAG|LEAD}(@same)", "@{LAG|LEAD}(@same, @small)",
				"!@{LAG|LEAD}(@same, @{1|2}, @same)"), nil)
		case roll < 65 && c != output:
			return over(call("@{FIRST_VALUE|LAST_VALUE}(@same)", "NTH_VALUE(@same, @{1|2|3})"),
				g.frame(s, " ROWS", true))
		}
		return over(call(framed...), g.frame(s, " ROWS", true))
	}
	sorted := sample(g, columns, pick(g, []int{0, 1, 1, 1, 2}))
	for _, o := range sorted {
		order = append(order, seq(o.name+g.direction()))
	}
	switch {
	case len(sorted) == 0:
		return over(call(framed...), nil)
	case peerWindows[c] != nil && (c == integer || !g.portable) && g.chance(45):
		return over(call(peerWindows[c]...), nil)
	}
	numeric := len(sorted) == 1 && (sorted[0].class == integer || sorted[0].class == decimal)
	return over(call(framed...), g.frame(s, " RANGE", numeric))
}

// frame returns a frame clause. It excludes the current row only if s is unfiltered.
func (g *Generator) frame(s *scope, unit string, offsets bool) *node {
	if g.chance(25) {
		return nil
	}
	bounds := []string{"UNBOUNDED PRECEDING", "CURRENT ROW", "UNBOUNDED FOLLOWING"}
	if offsets {
		bounds = []string{"UNBOUNDED PRECEDING", "2 PRECEDING", "1 PRECEDING", "CURRENT ROW",
			"1 FOLLOWING", "3 FOLLOWING", "UNBOUNDED FOLLOWING"}
	}
	start := g.between(0, len(bounds)-2)
	end := g.between(max(start, 1), len(bounds)-1)
	if current := len(bounds) / 2; !s.unfiltered {
		start, end = min(start, current), max(end, current)
	}
	return optional(seq(unit + " BETWEEN " + bounds[start] + " AND " + bounds[end]))
}
