// Package steps finds the values that a step of a flow or procedure refers to by name, such as
// STEP.price.cents or a procedure's parameter, and replaces them with $1, $2 and so on. The values
// themselves never become part of the SQL text.
//
// It reads tokens and follows SQL's scoping rules, but is not a parser: it accepts any text, and
// leaves syntax errors to the query engine. The tokens come from dialect.ScanStep. The package has
// no state and starts no goroutines.
package steps

import (
	"slices"
	"strings"
)

// TokenKind is the kind of a token. The zero value stands for all kinds that are not listed.
type TokenKind uint8

// The kinds of tokens that matter here.
const (
	Identifier TokenKind = iota + 1 // a name or keyword without quotes
	QuotedIdentifier
	String
	Operator
	LeftParen
	RightParen
	Comma
	Dot
)

// Token is a token of a step.
type Token struct {
	Kind       TokenKind
	Start, End int    // byte offsets in the text
	Value      string // the text without quotes
}

// is reports whether t is an unquoted word, ignoring case.
func (t Token) is(word string) bool {
	return t.Kind == Identifier && strings.EqualFold(t.Value, word)
}

// Text is a statement or a select list, with the names that it uses.
type Text struct {
	SQL string
	// Names are the qualified names and parameters in expressions, in order.
	Names []Name
	// Tables are the names of all stored tables as written, in lower case.
	Tables [][]string

	toks []Token
}

// Name is a name in an expression: a parameter, or a name with dots whose first part is not quoted.
type Name struct {
	Start, End int      // byte offsets in the text
	Parts      []string // without quotes, in their original case; only a parameter has just one

	scope *scope
}

// Relation is a table, derived table, common table expression or row alias in a statement.
type Relation struct {
	// Table is the name of a stored table as written, in lower case, or nil for other relations.
	Table []string

	name string  // that qualifies its columns: the alias if there is one
	body []Token // that define the columns, if Table is nil
}

// scope holds the relations of one query block.
type scope struct {
	parent    *scope
	relations []Relation
	ctes      []Relation // defined here; visible only where a FROM clause names them
}

// Scan finds the names in sql, whose tokens are toks. params are the names of the parameters, in
// lower case.
func Scan(sql string, toks []Token, params []string) *Text {
	s := scanner{toks: toks, params: params}
	s.scan(0, len(toks), &block{scope: new(scope), statement: true})
	return &Text{SQL: sql, Names: s.names, Tables: s.tables, toks: toks}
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
		allColumns := t.is("TABLE") ||
			t.Kind == Operator && t.Value == "*" && i > 0 && precedesStar(r.body[i-1])
		if allColumns || strings.EqualFold(t.Value, column) {
			return true
		}
	}
	return false
}

// precedesStar reports whether a * after t means all columns, unlike those of COUNT(*) and 2 * n.
func precedesStar(t Token) bool {
	return t.Kind == Dot || t.Kind == Comma || t.is("SELECT") ||
		t.Kind == Identifier && slices.Contains(modifiers, strings.ToUpper(t.Value))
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
