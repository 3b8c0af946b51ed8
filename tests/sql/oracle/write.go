package oracle

import (
	"slices"
	"strings"
)

// Fill returns an INSERT of up to n rows. Rows with duplicate keys are ignored.
func (g *Generator) Fill(t *Table, n int) *Statement {
	return &Statement{Writes: []*Table{t},
		root: seq("INSERT IGNORE INTO "+t.Name+" VALUES ", g.rows(t.columns, n))}
}

// Clear returns a DELETE of all rows.
func Clear(t *Table) *Statement {
	return &Statement{Writes: []*Table{t}, root: seq("DELETE FROM " + t.Name)}
}

// Scan returns a SELECT of all rows.
func Scan(t *Table) *Statement { return &Statement{root: seq("SELECT * FROM " + t.Name)} }

// Write returns a random INSERT, REPLACE, UPDATE or DELETE. Its effect doesn't depend on the
// order in which rows are visited.
func (g *Generator) Write() *Statement {
	g.begin()
	t := pick(g, g.Tables)
	g.excluded, g.tablesLeft = []*Table{t}, min(g.tablesLeft, 2)
	if g.portable {
		g.tablesLeft = 0
	}
	s := &Statement{Writes: []*Table{t}}
	switch roll := g.rand.IntN(100); {
	case roll < 36:
		g.insert(s, t)
	case roll < 44:
		g.insertSelect(s, t)
	case roll < 74:
		g.update(s, t)
	case roll < 86:
		rows := tableScope(t, t.Name)
		s.root, s.Counts = seq("DELETE FROM "+t.Name, g.target(rows)), true
	default:
		g.writeJoin(s, t)
	}
	return s
}

func (g *Generator) cell(c *column) *node {
	if !c.notNull && g.chance(20) {
		return seq("NULL")
	}
	n := g.constant(c.values)
	n.param = (c.class == integer || c.class == text) && g.chance(10)
	return n
}

func (g *Generator) rows(columns []*column, n int) *node {
	rows := make([]*node, n)
	for i := range rows {
		cells := make([]*node, len(columns))
		for j, c := range columns {
			cells[j] = g.cell(c)
		}
		rows[i] = tuple(cells...)
	}
	return list("", ", ", rows...)
}

// insertColumns returns the columns that an INSERT must name, and some of the others.
func (g *Generator) insertColumns(t *Table) []*column {
	return slices.DeleteFunc(slices.Clone(t.columns), func(c *column) bool {
		return (!c.notNull || c.defaultValue != "") && g.chance(25)
	})
}

func (g *Generator) insert(s *Statement, t *Table) {
	columns := g.insertColumns(t)
	into := seq(" INTO "+t.Name+" ("+names(columns)+") VALUES ", g.rows(columns, g.between(1, 3)))
	// With several unique keys, it is undefined which of the conflicting rows is updated.
	if t.HasUnique || g.chance(55) {
		verb := g.oneOf("INSERT", "INSERT IGNORE", "REPLACE")
		s.root, s.Counts = seq(verb, into), verb != "REPLACE"
		return
	}
	c := pick(g, t.columns[len(t.key):])
	alias, value := "", g.assigned(tableScope(t, t.Name).local(), c)
	switch {
	case !slices.Contains(columns, c) || g.chance(40):
	case g.portable || g.chance(50):
		value = seq("VALUES(" + c.name + ")")
	default:
		alias, value = " AS new", seq("new."+c.name)
	}
	s.root = seq("INSERT", into, alias+" ON DUPLICATE KEY UPDATE "+c.name+" = ", value)
}

func (g *Generator) insertSelect(s *Statement, t *Table) {
	columns, b := g.insertColumns(t), g.newBlock(nil)
	for _, c := range columns {
		b.items = append(b.items, g.assigned(b.scope.local(), c))
	}
	// The order decides which of two rows with the same key is kept.
	order := g.orderByAll(len(t.key))
	verb := "INSERT"
	if b.scope.key != nil {
		order, verb = list(" ORDER BY ", ", ", g.totalOrder(b.scope)...), g.oneOf("INSERT", "REPLACE")
		order = seq(order, g.limit())
	}
	s.root = seq(verb+" INTO "+t.Name+" ("+names(columns)+") ", b.node(), order)
	s.Counts = verb == "INSERT"
}

// assigned returns a value that fits column c.
func (g *Generator) assigned(s *scope, c *column) *node {
	var n *node
	switch {
	case g.chance(30):
		return g.cell(c)
	case c.class == integer:
		n = seq("(", g.expr(s, integer, 1), " % 8)")
	case c.class == text:
		n = seq("LEFT(", g.expr(s, text, 1), ", 5)")
	case c.class == decimal:
		n = seq("ROUND(", g.expr(s, decimal, 1), " % 100, 2)")
	case c.class == boolean:
		n = g.predicate(s, 0)
	case c.class == date, c.class == datetime, c.class == double:
		n = g.leaf(s, c.class)
	case c.class == jsonDoc:
		n = seq("JSON_SET(", g.leaf(s, jsonDoc), ", '$.n', ", g.bare(integer), ")")
	default:
		return g.cell(c)
	}
	if c.notNull {
		return seq("COALESCE(", n, ", ", typedLiteral(c.class, pick(g, c.values)), ")")
	}
	return n
}

// target returns the clauses that select the rows of an UPDATE or DELETE.
func (g *Generator) target(rows *scope) *node {
	where := seq(" WHERE ", g.predicate(rows, g.between(0, 2)))
	if g.chance(30) {
		return seq(where, list(" ORDER BY ", ", ", g.totalOrder(rows)...), " LIMIT ",
			g.constant([]string{"1", "2", "3"}))
	}
	return where
}

// freeColumns returns the columns that are in no unique key.
func freeColumns(t *Table) []*column {
	return slices.DeleteFunc(slices.Clone(t.columns), func(c *column) bool { return c.unique })
}

func (g *Generator) update(s *Statement, t *Table) {
	rows, columns := tableScope(t, t.Name), freeColumns(t)
	var where *node
	if len(columns) == 0 || g.chance(30) { // a unique column is changed in one row only
		var equal []*node
		for _, c := range t.key {
			equal = append(equal, seq(c.name+" = ", g.cell(c)))
		}
		columns, where = t.columns, list(" WHERE ", " AND ", equal...)
	} else {
		where = g.target(rows)
	}
	var assignments []*node
	for _, c := range sample(g, columns, g.between(1, 2)) {
		assignments = append(assignments, seq(c.name+" = ", g.assigned(rows, c)))
	}
	s.root, s.Counts = seq("UPDATE "+t.Name, list(" SET ", ", ", assignments...), where), true
}

// writeJoin makes s an UPDATE or DELETE over a join, which changes one table or both.
func (g *Generator) writeJoin(s *Statement, t *Table) {
	other := g.readableTable()
	g.excluded = append(g.excluded, other)
	left, right := tableScope(t, t.Name), tableScope(other, other.Name)
	kind := g.oneOf(" JOIN ", " JOIN ", " LEFT JOIN ")
	join := seq(t.Name+kind+other.Name+" ON ", g.link(right, left))
	where := seq(" WHERE ", g.predicate(joinScopes(left, right), g.between(0, 1)))
	if g.chance(40) {
		s.Writes = append(s.Writes, other)
	}
	var targets, assignments []*node
	for _, target := range s.Writes {
		targets = append(targets, seq(target.Name))
		free := freeColumns(target)
		if g.portable && len(s.Writes) > 1 { // MariaDB joins further rows with the changed value
			seq(join, where).walk(func(n *node) {
				free = slices.DeleteFunc(free, func(c *column) bool {
					return strings.Contains(n.text, target.Name+"."+c.name)
				})
			})
		}
		if len(free) > 0 {
			// A row may match several others, so its new value depends only on itself.
			c := pick(g, free)
			value := g.assigned(tableScope(target, target.Name).local(), c)
			assignments = append(assignments, seq(target.Name+"."+c.name+" = ", value))
		}
	}
	if len(assignments) == 0 || g.chance(35) {
		s.root, s.Counts = seq(list("DELETE ", ", ", targets...), " FROM ", join, where), true
		return
	}
	if c := t.columns[len(t.key)]; len(s.Writes) == 1 && len(other.key) == 1 && !c.unique {
		// A join by the other table's key matches at most one row, so it can supply the value.
		join = seq(t.Name + kind + other.Name + " ON " + other.Name + ".id = " + t.Name + ".id")
		assignments = []*node{seq(t.Name+"."+c.name+" = ", g.assigned(right.local(), c))}
	}
	s.root = seq("UPDATE ", join, list(" SET ", ", ", assignments...), where)
}
