package oracle

import (
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
)

// node is a piece of a statement. It prints as its text, its children and its suffix. A node
// may occur more than once, such as an expression that is both selected and grouped by.
type node struct {
	text, suffix string
	children     []*node
	// separator makes the node a list, which prints nothing if none of its children does.
	separator string

	class    class    // of an expression; empty for other syntax
	pool     []string // the literals that can replace text
	param    bool     // the literal is sent as a parameter
	table    bool     // the node names a stored table and its alias
	optional bool     // shrinking may remove the node
	removed  bool
	split    bool // the node is printed only for a Part other than Whole
	test     bool // the suffix is the test that selects the Part
}

// seq concatenates strings and nodes. It ignores nil nodes.
func seq(parts ...any) *node {
	n := &node{children: make([]*node, 0, len(parts))}
	for _, part := range parts {
		switch part := part.(type) {
		case string:
			n.children = append(n.children, &node{text: part})
		case *node:
			if part != nil {
				n.children = append(n.children, part)
			}
		}
	}
	return n
}

func list(prefix, separator string, items ...*node) *node {
	items = slices.DeleteFunc(slices.Clone(items), func(n *node) bool { return n == nil })
	return &node{text: prefix, separator: separator, children: items}
}

func tuple(items ...*node) *node { return seq("(", list("", ", ", items...), ")") }

func optional(n *node) *node { return &node{children: []*node{n}, optional: true} }

func typed(c class, n *node) *node {
	n.class = c
	return n
}

func (n *node) walk(visit func(*node)) {
	visit(n)
	if n.removed {
		return
	}
	for _, child := range n.children {
		child.walk(visit)
	}
}

// Part selects the rows of a query for which a random predicate has a certain value.
type Part int

// The parts True, False and Unknown together have the rows of Whole.
const (
	Whole Part = iota
	True
	False
	Unknown
)

// Statement is a generated statement.
type Statement struct {
	// Ordered reports whether a query defines the order of all its rows.
	Ordered bool
	// Splits reports whether a query has parts.
	Splits bool
	// Writes lists the tables that the statement may change. It is empty for a query.
	Writes []*Table
	// Counts reports whether the number of rows that a write affects is well defined.
	Counts bool

	root *node
}

// SQL returns the text for KalamDB, and its parameters.
func (s *Statement) SQL(part Part) (string, []value.Value) {
	p := printer{part: part, useParams: true}
	p.print(s.root)
	params := make([]value.Value, len(p.params))
	for i, n := range p.params {
		if number, err := strconv.ParseInt(n.text, 10, 64); err == nil {
			params[i] = value.NewBigInt(number)
		} else {
			params[i] = value.NewText(strings.Trim(n.text, "'"))
		}
	}
	return string(p.out), params
}

// ReferenceSQL returns the text for MySQL, with literals in place of parameters.
func (s *Statement) ReferenceSQL(useIndexes bool) string {
	p := printer{noIndexes: !useIndexes}
	p.print(s.root)
	return string(p.out)
}

type printer struct {
	part                 Part
	useParams, noIndexes bool

	out    []byte
	params []*node
}

func (p *printer) print(n *node) {
	switch {
	case n.removed, n.split && p.part == Whole:
		return
	case n.param && p.useParams:
		if !slices.Contains(p.params, n) {
			p.params = append(p.params, n)
		}
		p.out = append(p.out, "$"+strconv.Itoa(slices.Index(p.params, n)+1)...)
		return
	case n.separator != "":
		p.printList(n)
		return
	}
	p.out = append(p.out, n.text...)
	for _, child := range n.children {
		p.print(child)
	}
	p.out = append(p.out, n.suffix...)
	if n.table && p.noIndexes {
		p.out = append(p.out, " USE INDEX ()"...)
	}
	if n.test {
		p.out = append(p.out, [...]string{True: "", False: " = FALSE", Unknown: " IS NULL"}[p.part]...)
	}
}

func (p *printer) printList(n *node) {
	before := n.text
	for _, child := range n.children {
		start := len(p.out)
		p.out = append(p.out, before...)
		if p.print(child); len(p.out) == start+len(before) {
			p.out = p.out[:start]
		} else {
			before = n.separator
		}
	}
}

// Shrink simplifies s in place. It removes optional clauses and replaces expressions with their
// operands or with literals, and keeps each change after which fails still returns true. It
// calls fails at most attempts times.
func (s *Statement) Shrink(attempts int, fails func() bool) {
	for progress := true; progress; {
		progress = false
		s.root.walk(func(n *node) {
			for _, simpler := range n.simplifications() {
				if attempts == 0 {
					return
				}
				attempts--
				before := *n
				if *n = simpler; fails() {
					progress = true
					return
				}
				*n = before
			}
		})
	}
}

func (n *node) simplifications() []node {
	switch {
	case n.removed, n.pool != nil:
		return nil
	case n.optional:
		return []node{{removed: true}}
	case n.class == "":
		return nil
	}
	var found []node
	if pool := literals[n.class]; pool != nil {
		found = append(found, node{class: n.class, text: typedLiteral(n.class, pool[0]), pool: pool[:1]})
	}
	var search func(*node)
	search = func(parent *node) {
		for _, child := range parent.children {
			if child.class == n.class || n.class == output && child.class != "" {
				found = append(found, *child)
			} else {
				search(child)
			}
		}
	}
	search(n)
	return found
}
