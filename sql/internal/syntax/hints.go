package syntax

import "github.com/kalamdb/kalamdb-go/sql/dialect"

// IndexHint is a USE, FORCE or IGNORE INDEX clause.
type IndexHint struct {
	Kind  HintKind
	Scope HintScope
	Names []Ident
}

// HintKind is the first word of an index hint.
type HintKind uint8

// The kinds of index hints.
const (
	UseIndex HintKind = iota
	ForceIndex
	IgnoreIndex
)

var hintKinds = map[string]HintKind{"USE": UseIndex, "FORCE": ForceIndex, "IGNORE": IgnoreIndex}

// HintScope is the use of an index that a hint applies to.
type HintScope uint8

// The scopes of index hints.
const (
	ForAll    HintScope = iota
	ForSearch           // FOR JOIN
	ForOrder            // FOR ORDER BY or FOR GROUP BY
)

// hintAt returns the scope and the opening parenthesis of an index hint that starts at token i.
func (l *tokenList) hintAt(i int) (scope HintScope, open int, ok bool) {
	switch {
	case !l.is(i+1, "INDEX", "KEY") || !l.is(i, "USE", "FORCE", "IGNORE"):
		return 0, 0, false
	case l.startsWith(i+2, "FOR", "JOIN"):
		scope, open = ForSearch, i+4
	case l.startsWith(i+2, "FOR", "ORDER", "BY"), l.startsWith(i+2, "FOR", "GROUP", "BY"):
		scope, open = ForOrder, i+5
	default:
		open = i + 2
	}
	return scope, open, l.kind(open) == dialect.LeftParen
}

// skipHints returns the first token from i on that is not part of an index hint. The rewriter
// hides hints from Vitess, whose grammar allows only one per table, and none in DELETE.
func (p *parser) skipHints(i int) int {
	for {
		_, open, ok := p.hintAt(i)
		if !ok || p.closing[open] == len(p.tokens) {
			return i
		}
		i = p.next(open)
	}
}

// indexHints returns the hints that follow a table's name, AS OF clause and alias.
func (p *parser) indexHints(t *TableName) (hints []IndexHint) {
	first := int(max(t.Name.Pos, t.Alias.Pos))
	for i := first; i < len(p.tokens) && !p.endsTable(i); i = p.next(i) {
		scope, open, ok := p.hintAt(i)
		if !ok {
			continue
		}
		hint := IndexHint{Kind: hintKinds[p.word(i)], Scope: scope}
		for name := open + 1; name < p.closing[open]; name++ {
			if p.isWord(name) || p.isLiteral(name) {
				hint.Names = append(hint.Names, p.identAt(name))
			}
		}
		hints = append(hints, hint)
	}
	return hints
}
