package oracle

import (
	"slices"
	"strings"
)

// operand is a column that an expression can read.
type operand struct {
	name  string
	class class
}

func (o operand) node() *node { return &node{text: o.name, class: o.class} }

// scope is what an expression can refer to.
type scope struct {
	columns []operand
	// paths has the columns of each key and index, to generate conditions that can use them.
	paths [][]operand
	// key identifies a row. It is nil if no such columns are known.
	key []operand
	// ungrouped is set after grouping, and has the columns that aggregates can read.
	ungrouped *scope
	outer     *scope
	// flat forbids subqueries.
	flat bool
	// unfiltered reports whether the rows are all those of one table.
	unfiltered bool
}

// local returns s without outer references and subqueries.
func (s *scope) local() *scope { return &scope{columns: s.columns, paths: s.paths, flat: true} }

func (s *scope) ofClass(c class) []operand {
	var found []operand
	for _, o := range s.columns {
		if o.class == c {
			found = append(found, o)
		}
	}
	return found
}

// sortable returns the columns that can be compared, sorted and grouped by.
func (s *scope) sortable() []operand {
	return slices.DeleteFunc(slices.Clone(s.columns), func(o operand) bool {
		return o.class == jsonDoc || o.class == output
	})
}

// someClass returns a class whose values can be compared, preferably that of a column of s. It
// never returns enum, because an expression over an enum is text.
func (g *Generator) someClass(s *scope) class {
	if s != nil && len(s.columns) > 0 {
		if c := pick(g, s.columns).class; c != jsonDoc && c != output && c != enum {
			return c
		}
	}
	return pick(g, []class{integer, integer, integer, integer, integer, text, text, text, decimal,
		double, boolean, wide, date, datetime})
}

// constant returns a literal from pool, which [Generator.Vary] replaces with another.
func (g *Generator) constant(pool []string) *node {
	return &node{text: pick(g, pool), pool: pool}
}

// bare returns a literal or parameter for a place that determines its type, such as a
// comparison with a column.
func (g *Generator) bare(c class) *node {
	if c == clock {
		return g.literal(c)
	}
	n := g.constant(literals[c])
	n.param = (c == integer || c == text || c == date || c == datetime) && g.chance(15)
	return n
}

func (g *Generator) literal(c class) *node {
	switch {
	case c == date && g.chance(50):
		return typed(c, seq("DATE ", g.constant(literals[c])))
	case castName(c) != "":
		return typed(c, seq("CAST(", g.constant(literals[c]), " AS "+castName(c)+")"))
	}
	return typed(c, g.bare(c))
}

func (g *Generator) leaf(s *scope, c class) *node {
	if s.ungrouped != nil && aggregates[c] != nil && g.chance(60) {
		return g.aggregate(s.ungrouped, c)
	}
	if s.outer != nil && g.chance(15) {
		s = s.outer
	}
	if found := s.ofClass(c); len(found) > 0 && g.chance(85) {
		return pick(g, found).node()
	}
	return g.literal(c)
}

// expr returns an expression of class c whose operators are nested at most depth deep.
func (g *Generator) expr(s *scope, c class, depth int) *node {
	switch {
	case c == output && s.ungrouped != nil:
		return g.aggregate(s.ungrouped, c)
	case c == output:
		return g.apply(s, c, functions[c], max(depth, 1))
	case c == boolean && depth > 0:
		return g.predicate(s, depth-1)
	case depth <= 0 || c == enum || g.chance(30):
		return g.leaf(s, c)
	case c != jsonDoc && g.maySubquery(s) && g.chance(10):
		return g.scalarSubquery(s, c)
	case c != jsonDoc && g.chance(25):
		return g.apply(s, c, conditionals, depth)
	}
	return g.apply(s, c, functions[c], depth)
}

// template picks one of templates. Those that start with ! are not portable.
func (g *Generator) template(templates []string) string {
	for {
		t, mysqlOnly := strings.CutPrefix(pick(g, templates), "!")
		if !g.portable || !mysqlOnly && !strings.Contains(t, "@json") {
			return t
		}
	}
}

// apply fills in one of templates, whose result has class c. A template has these placeholders:
//
//	@int, @text, ...  an expression of that class
//	@same             an expression of class c
//	@any              an expression of a class that is the same throughout the template
//	@path, ...        one of the arguments of that name
//	@{a|b}            one of the alternatives
func (g *Generator) apply(s *scope, c class, templates []string, depth int) *node {
	n, anyClass := &node{class: c}, g.someClass(s)
	for rest := g.template(templates); rest != ""; {
		before, after, found := strings.Cut(rest, "@")
		n.children = append(n.children, &node{text: before})
		if !found {
			break
		}
		var name string
		var child *node
		name, rest = cutPlaceholder(after)
		switch {
		case strings.Contains(name, "|"):
			child = g.choice(strings.Split(name, "|"))
		case arguments[name] != nil:
			child = g.choice(arguments[name])
		case name == "same":
			child = g.expr(s, c, depth-1)
		case name == "any":
			child = g.expr(s, anyClass, depth-1)
		case name == "cond":
			child = g.predicate(s, depth-1)
		default:
			child = g.expr(s, class(name), depth-1)
		}
		n.children = append(n.children, child)
	}
	return n
}

func cutPlaceholder(s string) (name, rest string) {
	if alternatives, ok := strings.CutPrefix(s, "{"); ok {
		name, rest, _ = strings.Cut(alternatives, "}")
		return name, rest
	}
	rest = strings.TrimLeft(s, "abcdefghijklmnopqrstuvwxyz")
	return s[:len(s)-len(rest)], rest
}

// choice picks one alternative. Only literals vary later, so the statement keeps its shape.
func (g *Generator) choice(alternatives []string) *node {
	if first := alternatives[0]; first != "" && strings.ContainsRune("'0123456789", rune(first[0])) {
		return g.constant(alternatives)
	}
	return &node{text: pick(g, alternatives)}
}

// Vary replaces the literals and parameters of s with others. It keeps the statement's shape,
// so KalamDB can reuse its plan.
func (g *Generator) Vary(s *Statement) {
	s.root.walk(func(n *node) {
		if n.pool != nil && g.chance(70) {
			n.text = pick(g, n.pool)
		}
	})
}

func (g *Generator) comparison() string {
	return g.oneOf(" = ", " = ", " = ", " <> ", " < ", " <= ", " > ", " >= ", " <=> ")
}

func (g *Generator) inequality() string { return g.oneOf(" < ", " <= ", " > ", " >= ") }

func condition(parts ...any) *node { return typed(boolean, seq("(", seq(parts...), ")")) }

func (g *Generator) predicate(s *scope, depth int) *node {
	switch roll := g.rand.IntN(100); {
	case depth > 0 && roll < 22:
		return condition(g.predicate(s, depth-1), g.oneOf(" AND ", " OR ", " OR "),
			g.predicate(s, depth-1))
	case depth > 0 && roll < 26:
		return condition("NOT ", g.predicate(s, depth-1))
	case depth > 0 && roll < 44 && g.maySubquery(s):
		return g.subqueryPredicate(s)
	case roll < 54 && len(s.paths) > 0:
		return g.indexCondition(pick(g, s.paths))
	case roll < 72 && len(s.sortable()) > 0:
		return g.columnCondition(pick(g, s.sortable()))
	}
	return condition(g.apply(s, boolean, functions[boolean], depth+1))
}

// columnCondition compares a column with constants.
func (g *Generator) columnCondition(o operand) *node {
	v := func() *node { return g.bare(o.class) }
	not := g.oneOf("", "", " NOT")
	switch roll := g.rand.IntN(100); {
	case roll < 12:
		return condition(o.node(), " IS"+not+" NULL")
	case roll < 30:
		items := []*node{v(), optional(v()), optional(v())}
		if o.class != clock && g.chance(15) {
			items = append(items, optional(seq("NULL")))
		}
		return condition(o.node(), not+" IN ", tuple(items...))
	case o.class == enum: // MySQL orders labels differently with and without an index
		return condition(o.node(), g.oneOf(" = ", " <> "), v())
	case roll < 42:
		return condition(o.node(), not+" BETWEEN ", v(), " AND ", v())
	case roll < 55 && o.class == text:
		return condition(o.node(), not+" LIKE ", g.constant(arguments["like"]))
	case roll < 50 && o.class == integer:
		return condition(o.node(), g.comparison(), g.constant(pick(g, [][]string{
			literals[decimal], literals[double], literals[wide], {"'1'", "'2'", "'2.5'"}, {"NULL"}})))
	case roll < 50 && o.class == date:
		return condition(o.node(), g.comparison(), g.literal(datetime))
	case roll < 50 && o.class == datetime:
		return condition(o.node(), g.comparison(), g.bare(date))
	case roll < 62:
		return condition(v(), g.comparison(), o.node())
	}
	return condition(o.node(), g.comparison(), v())
}

// indexCondition returns a condition on a prefix of an index.
func (g *Generator) indexCondition(path []operand) *node {
	path = path[:g.between(1, len(path))]
	last := path[len(path)-1]
	if len(path) == 1 || slices.ContainsFunc(path, func(o operand) bool { return o.class == enum }) {
		return g.columnCondition(path[0])
	}
	var columns, values, others, equal []*node
	for _, o := range path {
		v := g.bare(o.class)
		columns, values = append(columns, o.node()), append(values, v)
		others, equal = append(others, g.bare(o.class)), append(equal, seq(o.node(), " = ", v))
	}
	prefix := list("", " AND ", equal[:len(path)-1]...)
	switch g.rand.IntN(5) {
	case 0:
		return condition(tuple(columns...), g.comparison(), tuple(values...))
	case 1:
		return condition(tuple(columns...), g.oneOf(" IN ", " IN ", " NOT IN "),
			tuple(tuple(values...), tuple(others...)))
	case 2: // keyset pagination
		op := g.oneOf(" < ", " > ")
		return condition(columns[0], op, values[0], " OR ", equal[0], " AND ", columns[1], op, values[1])
	}
	return condition(prefix, " AND ", g.columnCondition(last))
}

// link returns a condition that relates a column of one scope to a column of another.
func (g *Generator) link(a, b *scope) *node {
	for range 6 {
		candidates := a.sortable()
		if len(a.paths) > 0 && g.chance(60) {
			candidates = pick(g, a.paths)[:1]
		}
		if len(candidates) == 0 {
			break
		}
		left := pick(g, candidates)
		other := left.class
		if g.chance(6) && (other == integer || other == decimal || other == wide) {
			other = pick(g, []class{integer, decimal, wide})
		}
		if right := b.ofClass(other); len(right) > 0 && other != enum {
			op := " = "
			if g.chance(20) {
				op = g.comparison()
			}
			return condition(left.node(), op, pick(g, right).node())
		}
	}
	return condition(g.leaf(a.local(), integer), " = ", g.leaf(b.local(), integer))
}
