// Package qualified finds the qualified names in a statement, such as event.time, and the tables
// that each could refer to. Flows use it to tell their own values from the columns of tables.
//
// It reads tokens and follows SQL's scoping rules, but is not a parser: it accepts any text, and
// leaves syntax errors to the query engine. It has no state and starts no goroutines.
package qualified

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// Name is a name with dots in an expression. Its first part is not quoted.
type Name struct {
	Start, End int      // byte offsets in the text
	Parts      []string // without quotes, in their original case; at least two

	scope *scope
}

// Relation is a table, derived table, common table expression or row alias in a statement.
type Relation struct {
	// Table is the name of a stored table as written, in lower case, or nil for other relations.
	Table []string

	name string          // that qualifies its columns: the alias if there is one
	text string          // of the whole statement
	body []dialect.Token // that define the columns, if Table is nil
}

// scope holds the relations of one query block.
type scope struct {
	parent    *scope
	relations []Relation
	ctes      []Relation // defined here; visible only where a FROM clause names them
}

// Find returns the qualified names in the expressions of a statement or a select list, in order.
// It omits the names of tables.
func Find(text string) ([]Name, error) {
	toks, err := dialect.Lex(text, dialect.Limits{})
	if err != nil {
		return nil, err
	}
	s := scanner{text: text, toks: toks}
	s.scan(0, len(toks), &block{scope: new(scope), statement: true})
	return s.names, nil
}

// Relations returns the relations with a name that are visible at n, ignoring case.
func (n *Name) Relations(name string) (found []Relation) {
	for sc := n.scope; sc != nil; sc = sc.parent {
		for _, r := range sc.relations {
			if strings.EqualFold(r.name, name) {
				found = append(found, r)
			}
		}
	}
	return found
}

// MayHave reports whether a relation that is not a stored table can have a column: its definition
// mentions the name, or selects all columns of something.
func (r *Relation) MayHave(column string) bool {
	for i, t := range r.body {
		text := t.Text(r.text)
		switch {
		case t.Kind == dialect.String:
			text = dialect.UnquoteString(text)
		case t.Kind == dialect.QuotedIdentifier:
			text = t.Name(r.text)
		case t.Is(r.text, "TABLE"), text == "*" && i > 0 && r.precedesStar(r.body[i-1]):
			return true
		}
		if strings.EqualFold(text, column) {
			return true
		}
	}
	return false
}

// precedesStar reports whether a * after t means all columns, unlike those of COUNT(*) and 2 * n.
func (r *Relation) precedesStar(t dialect.Token) bool {
	return t.Kind == dialect.Dot || t.Kind == dialect.Comma ||
		t.Kind == dialect.Identifier && slices.Contains(modifiers, strings.ToUpper(t.Text(r.text))) ||
		t.Is(r.text, "SELECT")
}

// cte returns the common table expression with a name that is visible in the scope.
func (sc *scope) cte(name string) (Relation, bool) {
	for ; sc != nil; sc = sc.parent {
		for _, r := range sc.ctes {
			if strings.EqualFold(r.name, name) {
				return r, true
			}
		}
	}
	return Relation{}, false
}

// sibling returns a scope that sees the same outer relations and common table expressions as sc,
// but not its own relations.
func (sc *scope) sibling() *scope { return &scope{parent: sc.parent, ctes: slices.Clip(sc.ctes)} }
