package syntax

import (
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// ScanView is like [Scan] for the query of a view, which has no parameters. Its literals are
// numbered from firstArg, so that they can follow the arguments of the statement that reads it.
func ScanView(sql string, firstArg int) (*Text, error) {
	t, err := Scan(sql)
	if err != nil {
		return nil, err
	}
	if t.Params > 0 {
		return nil, refuse("a view cannot contain parameters")
	}
	t.Params = firstArg
	return t, nil
}

// Literals returns the arguments that follow the parameters. The result must not be modified.
func (t *Text) Literals() []value.Value { return t.literals }

// NaturalJoin returns the 0-based byte offsets of a join's keyword NATURAL, and of the end of its
// right side.
func (t *Text) NaturalJoin(j *Join) (keyword, end int, ok bool) {
	i := int(firstName(j.Right)) - 1
	for depth := 0; i >= 0 && (depth > 0 || !t.is(i, "NATURAL")); i-- {
		depth = max(depth-t.nesting(i), 0)
	}
	if i < 0 {
		return 0, 0, false
	}
	keyword = t.offset(i) - 1
	for t.kind(i) != noToken && !t.is(i, "JOIN") {
		i++
	}
	for depth := 0; t.kind(i+1) != noToken && (depth > 0 || !t.endsTable(i+1)); i++ {
		depth += t.nesting(i + 1)
	}
	if t.kind(i) == noToken {
		return 0, 0, false
	}
	return keyword, int(t.tokens[i].End), true
}

// firstName returns the position of the first name or alias in a table expression.
func firstName(t Table) Pos {
	switch t := t.(type) {
	case *TableName:
		return t.Name.Pos
	case *Derived:
		return t.Alias.Pos
	case *JSONTable:
		return t.Alias.Pos
	case *Join:
		return firstName(t.Left)
	}
	return 0
}

// nesting returns 1 for an opening parenthesis, -1 for a closing one, and 0 for other tokens.
func (l *tokenList) nesting(i int) int {
	switch l.kind(i) {
	case dialect.LeftParen:
		return 1
	case dialect.RightParen:
		return -1
	}
	return 0
}

// endsTable reports whether token i is the first after a table, its alias and its hints.
func (l *tokenList) endsTable(i int) bool {
	return l.kind(i) == dialect.Comma || l.kind(i) == dialect.RightParen ||
		l.kind(i-1) != dialect.Dot && !l.is(i-1, "FOR") &&
			l.is(i, "NATURAL", "INNER", "CROSS", "LEFT", "RIGHT", "FULL",
				"JOIN", "STRAIGHT_JOIN", "ON", "USING", "WHERE", "GROUP", "HAVING", "WINDOW", "ORDER",
				"LIMIT", "UNION", "EXCEPT", "INTERSECT")
}
