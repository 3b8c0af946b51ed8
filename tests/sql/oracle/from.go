package oracle

import (
	"slices"
	"strconv"
)

// relation is a common table expression.
type relation struct {
	name    string
	classes []class
}

func (g *Generator) alias(prefix string) string {
	g.aliases++
	return prefix + strconv.Itoa(g.aliases)
}

// resultName is the name of a query's i-th column.
func resultName(i int) string { return "v" + strconv.Itoa(i+1) }

func resultScope(alias string, classes []class) *scope {
	s := &scope{}
	for i, c := range classes {
		s.columns = append(s.columns, operand{alias + "." + resultName(i), c})
	}
	return s
}

func tableScope(t *Table, alias string) *scope {
	qualify := func(columns []*column) []operand {
		all := make([]operand, len(columns))
		for i, c := range columns {
			all[i] = operand{alias + "." + c.name, c.class}
		}
		return all
	}
	s := &scope{columns: qualify(t.columns), key: qualify(t.key)}
	for _, path := range t.paths {
		s.paths = append(s.paths, qualify(path))
	}
	return s
}

func joinScopes(a, b *scope) *scope {
	s := &scope{columns: slices.Concat(a.columns, b.columns), paths: slices.Concat(a.paths, b.paths)}
	if a.key != nil && b.key != nil {
		s.key = slices.Concat(a.key, b.key)
	}
	return s
}

func (g *Generator) readableTable() *Table {
	for {
		if t := pick(g, g.Tables); !slices.Contains(g.excluded, t) {
			return t
		}
	}
}

func (g *Generator) scan(t *Table) (*node, *scope) {
	g.tablesLeft--
	alias := g.alias("a")
	return &node{text: t.Name + " " + alias, table: true}, tableScope(t, alias)
}

// someClasses returns the classes of a subquery's columns. The first is one that joins can use.
func (g *Generator) someClasses() []class {
	classes := []class{integer}
	for range g.between(0, 2) {
		if c := g.someClass(nil); c != wide || !g.portable {
			classes = append(classes, c)
		}
	}
	return classes
}

// source returns a table, a common table expression or a derived table.
func (g *Generator) source() (*node, *scope) {
	switch {
	case len(g.ctes) > 0 && g.chance(55):
		g.tablesLeft--
		cte, alias := pick(g, g.ctes), g.alias("a")
		return seq(cte.name + " " + alias), resultScope(alias, cte.classes)
	case g.tablesLeft > 1 && g.chance(14):
		return g.derived(nil)
	}
	return g.scan(g.readableTable())
}

func (g *Generator) derived(outer *scope) (*node, *scope) {
	g.tablesLeft--
	classes, alias := g.someClasses(), g.alias("q")
	return seq("(", g.subquery(outer, classes, true), ") "+alias), resultScope(alias, classes)
}

// from returns the contents of a FROM clause. If it has a join without a condition, it also
// returns one for the WHERE clause.
func (g *Generator) from(outer *scope) (from, where *node, s *scope) {
	if g.tablesLeft > 1 && g.chance(4) {
		from, s = g.joinUsing()
	} else {
		from, s = g.source()
	}
	for joins := 0; joins < 3 && g.tablesLeft > 0 && g.chance(38); joins++ {
		var right *node
		var added *scope
		kind := g.oneOf(" JOIN ", " JOIN ", " INNER JOIN ", " LEFT JOIN ", " LEFT JOIN ", " RIGHT JOIN ")
		switch roll := g.rand.IntN(100); {
		case roll < 12 && !g.portable:
			right, added = g.derived(&scope{columns: s.columns})
			g.lateral = true
			right = seq(g.oneOf(" JOIN", " LEFT JOIN")+" LATERAL ", right, " ON TRUE")
		case roll < 22:
			right, added = g.source()
			from = seq(from, optional(seq(g.oneOf(", ", " CROSS JOIN "), right)))
			where, s = optional(g.link(added, s)), joinScopes(s, added)
			s.outer = outer
			return from, where, s // a comma binds less tightly than a following JOIN would
		case roll < 30 && g.tablesLeft > 1:
			first, a := g.source()
			second, b := g.source()
			added = joinScopes(a, b)
			right = seq(kind+"(", first, g.oneOf(" JOIN ", " LEFT JOIN "), second, g.on(a, b), ")",
				g.on(s, added))
		default:
			right, added = g.source()
			right = seq(kind, right, g.on(s, added))
		}
		from, s = seq(from, optional(right)), joinScopes(s, added)
	}
	s.outer = outer
	return from, nil, s
}

func (g *Generator) on(left, right *scope) *node {
	link, both := g.link(right, left), joinScopes(left, right)
	switch roll := g.rand.IntN(100); {
	case roll < 25:
		return seq(" ON ", link, optional(seq(" AND ", g.predicate(both, g.between(0, 1)))))
	case roll < 33:
		return seq(" ON ", link, optional(seq(g.oneOf(" AND ", " OR "), g.link(right, left))))
	case roll < 37:
		return seq(" ON ", g.predicate(both, 1))
	}
	return seq(" ON ", link)
}

// joinUsing joins two tables by columns of the same name.
func (g *Generator) joinUsing() (*node, *scope) {
	left, a := g.scan(g.readableTable())
	right, b := g.scan(g.readableTable())
	kind := g.oneOf(" JOIN ", " LEFT JOIN ", " RIGHT JOIN ")
	using := g.oneOf("id", "i1", "s1", "i1, s1", "s1, id")
	return seq(left, kind, right, " USING ("+using+")"), joinScopes(a, b)
}

func (g *Generator) maySubquery(s *scope) bool { return !s.flat && g.tablesLeft > 0 }

// correlation returns what a subquery of s can refer to, or nil for an uncorrelated subquery.
func (g *Generator) correlation(s *scope, percent int) *scope {
	if len(s.columns) == 0 || !g.chance(percent) {
		return nil
	}
	if s.outer != nil && g.chance(25) {
		return &scope{columns: slices.Concat(s.columns, s.outer.columns)}
	}
	return &scope{columns: s.columns}
}

func (g *Generator) scalarSubquery(s *scope, c class) *node {
	b := g.newBlock(g.correlation(s, 75))
	if g.chance(55) {
		b.items = []*node{g.aggregate(b.scope, c)}
		return typed(c, seq("(", b.node(), ")"))
	}
	b.classes, b.items = []class{c}, []*node{g.expr(b.scope, c, g.between(0, 1))}
	return typed(c, seq("(", b.node(), g.orderBy(b), " LIMIT 1"+g.oneOf("", "", " OFFSET 1")+")"))
}

func (g *Generator) subqueryPredicate(s *scope) *node {
	g.predicates++
	defer func() { g.predicates-- }()
	c, not := g.someClass(s), g.oneOf("", "NOT ")
	rows := func(classes ...class) *node {
		return seq("(", g.subquery(g.correlation(s, 40), classes, false), ")")
	}
	left := g.expr(s, c, g.between(0, 1))
	switch roll := g.rand.IntN(100); {
	case roll < 30:
		return condition(not+"EXISTS (", g.subquery(g.correlation(s, 90), []class{integer}, false), ")")
	case roll < 58:
		return condition(left, " "+not+"IN ", rows(c))
	case roll < 68 && len(g.excluded) == 0:
		return condition(tuple(g.leaf(s, c), g.leaf(s, integer)), " "+not+"IN ", rows(c, integer))
	case roll < 84:
		return condition(left, g.oneOf(" = ", " <> ", g.inequality(), g.inequality()),
			g.oneOf("ANY ", "ALL ", "ALL ", "SOME "), rows(c))
	}
	return condition(left, g.comparison(), g.scalarSubquery(s, c))
}

// with returns a WITH clause, and makes its tables available to the rest of the statement.
func (g *Generator) with() *node {
	keyword := "WITH "
	var definitions []*node
	for range g.between(1, 2) {
		cte := relation{name: g.alias("c"), classes: g.someClasses()}
		var body *node
		if g.chance(35) {
			keyword, cte.classes = "WITH RECURSIVE ", []class{integer, integer}
			body = g.recursion(cte.name)
		} else {
			body = g.subquery(nil, cte.classes, true)
		}
		definitions = append(definitions, optional(seq(cte.name+" AS (", body, ")")))
		g.ctes = append(g.ctes, cte)
	}
	g.tablesLeft = max(g.tablesLeft, 2)
	return seq(list(keyword, ", ", definitions...), " ")
}

// recursion returns the body of a recursive table of two integers.
func (g *Generator) recursion(name string) *node {
	limit := g.constant([]string{"1", "2", "3"})
	if g.chance(30) {
		return seq("SELECT ", g.constant(literals[integer]), " AS v1, 0 AS v2 UNION ALL SELECT v1 + ",
			g.constant(arguments["small"]), ", v2 + 1 FROM "+name+" WHERE v2 < ", limit)
	}
	first, start := g.scan(g.readableTable())
	next, step := g.scan(g.readableTable())
	columns := sample(g, step.ofClass(integer), 2)
	anchor := seq("SELECT CAST(", pick(g, start.ofClass(integer)).name,
		" AS SIGNED) AS v1, 0 AS v2 FROM ", first,
		optional(seq(" WHERE ", g.predicate(start.local(), 0))))
	join := seq(" FROM "+name+" r JOIN ", next, " ON "+columns[0].name+" = r.v1")
	if g.chance(40) { // only the removal of duplicates ends a cycle
		return seq(anchor, " UNION SELECT "+columns[1].name+", 1 - r.v2", join)
	}
	return seq(anchor, " UNION ALL SELECT "+columns[1].name+", r.v2 + 1", join,
		" WHERE r.v2 < ", limit)
}
