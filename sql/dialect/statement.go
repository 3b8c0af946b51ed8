// Package dialect parses KalamDB's SQL. [Parse] splits a text into statements,
// determines the [Kind] of each, and parses KalamDB's own statements, such as CREATE
// TABLE, into the nodes of package [ast]. Statements for the query engine (SELECT,
// INSERT, UPDATE, DELETE and the query in EXPLAIN) are only classified and checked
// against the [Limits], and are returned as text.
//
// The package neither reads the catalogue nor executes statements. It guarantees that:
//   - Every error is a *fault.Error, and its position lies inside the text.
//   - No input causes a panic or recursion.
//   - Accepted text is limited in bytes, tokens and expression height, so recursive
//     code that processes it later cannot overflow the stack.
//
// The package has no state and starts no goroutines. It is safe for concurrent use.
package dialect

import (
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// Statement is one statement of a SQL text, as returned by [Parse].
type Statement struct {
	Kind   Kind
	Text   string // without the semicolon or an enclosing EXECUTE
	Offset int    // byte offset of Text in the parsed text
	Node   Node   // syntax tree; nil for statements that the query engine parses
	// As is the user in EXECUTE AS USER 'id' (...), or "" without that clause.
	As ident.UserID
	// Group is the group in EXECUTE IN GROUP 'id' (...), or "" without that clause.
	Group ident.GroupID
	// Warnings describes clauses that were accepted but have no effect, or is nil if
	// there are none. It is a pointer so that Statement is comparable.
	Warnings *[]string
	// MySQL is set by [ParseMySQL], and nil otherwise.
	MySQL *MySQLTraits

	needsLiterals bool
}

// Node is the syntax tree of one of KalamDB's own statements, such as
// [*ast.CreateTable].
type Node = ast.Node

// Limits restricts the size and complexity of a SQL text. A zero field selects the
// default.
type Limits struct {
	MaxBytes      int // size of the whole text; default 1 MiB
	MaxTokens     int // tokens per statement; default 200,000
	MaxDepth      int // nesting depth of parentheses and CASE; default 200
	MaxHeight     int // height of an expression tree, in operators; default 2,000
	MaxStatements int // statements per text; default 64

	// MySQLBytes replaces MaxBytes for the text of a MySQL client, and MySQLTokens replaces
	// MaxTokens for its queries and writes. Drivers put values into the text, up to the size of a
	// packet. They default to MaxBytes and MaxTokens if those are set, and otherwise to 16 MiB and
	// to no limit.
	MySQLBytes, MySQLTokens int
}

// WithDefaults returns l with each zero or negative field set to its default.
func (l Limits) WithDefaults() Limits {
	set := func(n *int, def int) {
		if *n <= 0 {
			*n = def
		}
	}
	set(&l.MySQLBytes, l.MaxBytes)
	set(&l.MySQLBytes, 16<<20)
	set(&l.MySQLTokens, l.MaxTokens)
	set(&l.MySQLTokens, l.MySQLBytes)
	set(&l.MaxBytes, 1<<20)
	set(&l.MaxTokens, 200_000)
	set(&l.MaxDepth, 200)
	set(&l.MaxHeight, 2_000)
	set(&l.MaxStatements, 64)
	return l
}
