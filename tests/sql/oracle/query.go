package oracle

import (
	"slices"
	"strconv"
)

// block is one SELECT, without its ORDER BY and LIMIT.
type block struct {
	scope   *scope // of the select list
	classes []class
	items   []*node

	distinct, rollup, windowed bool
	from                       *node
	where, groupBy, having     []*node
}

func (b *block) node() *node {
	items := make([]*node, len(b.items))
	for i, item := range b.items {
		items[i] = optional(seq(item, " AS "+resultName(i)))
	}
	keyword, rollup := "SELECT ", ""
	if b.distinct {
		keyword = "SELECT DISTINCT "
	}
	if b.rollup {
		rollup = " WITH ROLLUP"
	}
	return seq(keyword, list("", ", ", items...), " FROM ", b.from,
		list(" WHERE ", " AND ", b.where...), list(" GROUP BY ", ", ", b.groupBy...), rollup,
		list(" HAVING ", " AND ", b.having...))
}

// newBlock returns a block with FROM and WHERE. It is correlated with outer, unless that is nil.
func (g *Generator) newBlock(outer *scope) *block {
	from, link, s := g.from(outer)
	b := &block{scope: s, from: from, where: []*node{link}}
	if outer != nil {
		b.where = append(b.where, optional(g.link(s, outer)))
	}
	if g.chance(60) && (outer == nil || g.chance(50)) {
		b.where = append(b.where, optional(g.predicate(s, g.between(0, 2))))
		if g.chance(15) {
			b.where = append(b.where, optional(g.predicate(s, 1)))
		}
	}
	s.unfiltered = from.table && len(b.where) == 1
	return b
}

// selectBlock returns a complete block. If classes is nil, the block is the outermost one and
// chooses its own columns.
func (g *Generator) selectBlock(outer *scope, classes []class) *block {
	b := g.newBlock(outer)
	rows := b.scope
	if g.chance(28) {
		g.group(b, classes == nil)
	}
	if b.classes = classes; classes == nil {
		b.classes = g.resultClasses(b)
	}
	grouped := b.scope.ungrouped != nil
	windows := !b.rollup && outer == nil && g.predicates == 0 && !(grouped && g.portable) &&
		g.chance(16)
	for i, c := range b.classes {
		var item *node
		switch keys := b.scope.ofClass(c); {
		case i == 0 && grouped && b.groupBy == nil:
			item = g.aggregate(rows, c) // without one, the query would not be grouped
		case windows && c != enum && !(b.windowed && g.portable) && g.chance(60):
			item, b.windowed = g.window(b.scope, c), true
		case len(keys) > 0 && (c == enum || g.chance(50)):
			item = pick(g, keys).node()
		case b.rollup:
			item = g.rollupItem(b, c)
		case b.groupBy != nil && c == integer && classes == nil && g.chance(15):
			item = g.outerAggregate(rows)
		case c != output && c != jsonDoc && g.maySubquery(b.scope) && g.chance(12):
			item = g.scalarSubquery(b.scope, c)
		default:
			item = g.expr(b.scope, c, g.between(0, 2))
		}
		b.items = append(b.items, item)
	}
	if classes == nil && grouped && !b.rollup && !b.windowed && g.chance(25) {
		g.groupByExpression(b)
	}
	b.distinct = !b.rollup && b.having == nil && !slices.Contains(b.classes, output) &&
		!g.portable && !(grouped && b.windowed) && g.chance(13)
	return b
}

func (g *Generator) resultClasses(b *block) []class {
	var classes []class
	for range g.between(1, 4) {
		switch {
		case g.chance(8):
			classes = append(classes, output)
		case len(classes) > 0 && len(b.scope.ofClass(enum)) > 0 && !b.rollup && g.chance(15):
			classes = append(classes, enum)
		case g.chance(25):
			classes = append(classes, g.someClass(nil))
		default:
			classes = append(classes, g.someClass(b.scope))
		}
	}
	return classes
}

// subquery returns a query with columns of the given classes.
func (g *Generator) subquery(outer *scope, classes []class, mayLimit bool) *node {
	if g.tablesLeft > 1 && !g.portable && g.chance(10) {
		return g.setOperation(outer, classes)
	}
	b := g.selectBlock(outer, classes)
	if mayLimit && !b.rollup && g.chance(30) {
		return seq(b.node(), optional(seq(g.orderBy(b), g.limit())))
	}
	return b.node()
}

func (g *Generator) setOperation(outer *scope, classes []class) *node {
	operand := func() *node {
		b := g.selectBlock(outer, classes)
		if outer == nil && len(g.excluded) == 0 && g.aliases < 3 && g.chance(20) {
			return seq("(", b.node(), g.orderBy(b), g.limit(), ")")
		}
		return b.node()
	}
	n := operand()
	for more := true; more; more = g.tablesLeft > 0 && g.chance(25) {
		operator := g.template([]string{" UNION ", " UNION ", " UNION ALL ", " UNION ALL ",
			" INTERSECT ", " EXCEPT ", "! INTERSECT ALL ", "! EXCEPT ALL "})
		if g.predicates > 0 || outer != nil && len(g.excluded) > 0 {
			operator = g.oneOf(" UNION ", " UNION ALL ")
		}
		n = seq(n, optional(seq(operator, operand())))
	}
	return n
}

func (g *Generator) direction() string { return g.oneOf("", "", " ASC", " DESC", " DESC") }

// totalOrder returns sort keys under which no two rows of s are equal. s must have a key. The
// keys have no class, so shrinking leaves them alone.
func (g *Generator) totalOrder(s *scope) []*node {
	var columns []operand
	switch roll := g.rand.IntN(100); {
	case roll < 45 && len(s.paths) > 0:
		columns = slices.Clone(pick(g, s.paths))
	case roll < 80:
		columns = sample(g, s.sortable(), g.between(1, 2))
	}
	var keys []*node
	if texts := s.ofClass(text); len(texts) > 0 && !g.portable && g.chance(5) {
		keys = append(keys, seq(pick(g, texts).name+" COLLATE utf8mb4_0900_ai_ci"))
	}
	for _, o := range s.key {
		if !slices.Contains(columns, o) {
			columns = append(columns, o)
		}
	}
	direction, mixed := g.direction(), g.chance(25)
	for _, o := range columns {
		if mixed {
			direction = g.direction()
		}
		keys = append(keys, seq(o.name+direction))
	}
	return keys
}

// orderBy returns an ORDER BY that allows only one result, or nil if there is none.
func (g *Generator) orderBy(b *block) *node {
	opaque := slices.Contains(b.classes, output)
	switch {
	case b.scope.key != nil && !b.distinct && (opaque || g.chance(70)):
		keys := g.totalOrder(b.scope)
		if len(b.classes) > 1 && b.classes[0] != output && g.chance(20) {
			keys = slices.Insert(keys, 0, optional(seq(resultName(0)+g.direction())))
		}
		return list(" ORDER BY ", ", ", keys...)
	case opaque:
		return nil
	}
	return g.orderByAll(len(b.classes))
}

func (g *Generator) orderByAll(columns int) *node {
	var keys []*node
	byPosition := columns == 1 || g.chance(30) // MySQL confuses a scalar subquery's alias
	for _, i := range g.rand.Perm(columns) {
		name := resultName(i)
		if byPosition {
			name = strconv.Itoa(i + 1)
		}
		keys = append(keys, seq(name+g.direction()))
	}
	return list(" ORDER BY ", ", ", keys...)
}

func (g *Generator) limit() *node {
	if g.lateral {
		return seq("")
	}
	count := g.constant([]string{"1", "1", "2", "2", "3", "3", "5", "20", "0"})
	count.param = g.chance(10)
	if g.chance(25) {
		return seq(" LIMIT ", count, " OFFSET ", g.constant(arguments["small"][:4]))
	}
	return seq(" LIMIT ", count)
}

func (g *Generator) begin() {
	g.rollsUp, g.lateral = false, false
	g.aliases, g.excluded, g.ctes = 0, nil, nil
	g.tablesLeft = pick(g, []int{1, 2, 2, 3, 3, 4, 5})
}

// splitter returns the condition that selects a [Part] of the rows of s.
func (g *Generator) splitter(s *scope) *node {
	g.tablesLeft = 1
	return &node{split: true, test: true, text: "(", suffix: ")",
		children: []*node{g.predicate(s, 1)}}
}

// Query returns a random SELECT.
func (g *Generator) Query() *Statement {
	g.begin()
	switch roll := g.rand.IntN(100); {
	case roll < 18:
		return g.functionQuery()
	case roll < 22:
		return g.starQuery()
	case roll < 25:
		return g.extremesQuery()
	case roll < 27:
		return g.pickQuery()
	case roll < 29:
		return g.totalQuery()
	}
	var with, body, order *node
	var classes []class
	var b *block
	if g.chance(12) {
		with = g.with()
	}
	if g.chance(9) {
		classes = g.someClasses()
		body, order = g.setOperation(nil, classes), g.orderByAll(len(classes))
	} else {
		b = g.selectBlock(nil, nil)
		classes, order = b.classes, g.orderBy(b)
	}
	s := &Statement{Ordered: order != nil && g.chance(50), Splits: true}
	limited := s.Ordered && g.chance(60)
	switch {
	case limited:
		order = seq(order, optional(g.limit()))
	case !s.Ordered:
		order = nil
	}
	if b != nil && !limited && !b.distinct && !b.windowed && !b.rollup && g.chance(75) {
		if b.scope.ungrouped == nil {
			b.where = append(b.where, g.splitter(b.scope))
		} else {
			b.having = append(b.having, g.splitter(b.scope))
		}
		s.root = seq(with, b.node(), order)
		return s
	}
	if b != nil {
		body = b.node()
	}
	// The predicate applies to the result, so the planner has to decide how far it can move.
	s.root = seq(with, &node{split: true, text: "SELECT * FROM ("}, body, order,
		&node{split: true, text: ") q WHERE "}, g.splitter(resultScope("q", classes)))
	return s
}

// functionQuery returns a query that is about expressions rather than plans.
func (g *Generator) functionQuery() *Statement {
	from, s := g.scan(g.readableTable())
	if g.chance(10) {
		from, s = nil, &scope{}
	}
	var items []*node
	for range g.between(1, 3) {
		c := pick(g, []class{output, output, output, output, output, integer, integer, text, text,
			boolean, wide, decimal, double, date, datetime})
		item := typed(c, seq("(", g.apply(s.local(), c, functions[c], g.between(1, 2)), ")"))
		items = append(items, optional(item))
	}
	if docs := s.ofClass(jsonDoc); len(docs) > 0 && g.chance(30) {
		items = append(items, optional(seq(docs[0].name+g.oneOf("->", "->>"),
			g.constant(arguments["scalar"]))))
	}
	return &Statement{root: seq("SELECT ", list("", ", ", items...), list(" FROM ", ", ", from))}
}

// starQuery returns a SELECT *, whose columns depend on the kind of join.
func (g *Generator) starQuery() *Statement {
	from, s := g.scan(g.readableTable())
	switch g.rand.IntN(4) {
	case 0:
		from, s = g.joinUsing()
	case 1:
		right := " (SELECT id, i1 FROM " + g.readableTable().Name + ") q"
		from = seq(from, g.oneOf(" NATURAL JOIN", " NATURAL LEFT JOIN", " NATURAL RIGHT JOIN")+right)
	}
	return &Statement{Splits: true, root: seq("SELECT * FROM ", from,
		list(" WHERE ", " AND ", optional(g.predicate(s, 1)), g.splitter(s)))}
}
