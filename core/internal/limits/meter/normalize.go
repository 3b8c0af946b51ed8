package meter

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// maxText bounds the text of a listed statement, in bytes.
const maxText = 2048

// Normalize returns a valid query or write without comments, with ? for each value, parameter and
// owner, and with (...) for the lists of IN and VALUES.
func Normalize(sql string) string {
	list, err := dialect.Lex(sql, dialect.Limits{MaxBytes: len(sql) + 1})
	if err != nil {
		return "..." // the ends of its values are unknown
	}
	t := tokens{sql, list}
	var out strings.Builder
	inUpsert := false // where VALUES is a function
	for i := 0; i < len(list) && out.Len() <= maxText; i++ {
		if i > 0 && list[i].Start > list[i-1].End {
			out.WriteByte(' ')
		}
		inUpsert = inUpsert || t.is(i, "DUPLICATE") && t.is(i-1, "ON")
		switch {
		case t.is(i-1, "IN") && t.listEnd(i) > 0:
			out.WriteString("(...)")
			i = t.listEnd(i)
		case t.is(i-1, "VALUES", "VALUE") && !inUpsert && t.listEnd(i) > 0:
			out.WriteString("(...)")
			for i = t.listEnd(i); t.kind(i+1) == dialect.Comma && t.listEnd(i+2) > 0; {
				i = t.listEnd(i + 2)
			}
		case t.isValue(i):
			out.WriteByte('?')
		default:
			out.WriteString(list[i].Text(sql))
		}
	}
	return fault.Excerpt(out.String(), maxText)
}

type tokens struct {
	sql  string
	list []dialect.Token
}

// kind returns the kind of token i, or 0 if there is none.
func (t tokens) kind(i int) dialect.TokenKind {
	if i < 0 || i >= len(t.list) {
		return 0
	}
	return t.list[i].Kind
}

// is reports whether token i is one of the words, which must be in upper case.
func (t tokens) is(i int, words ...string) bool {
	return t.kind(i) == dialect.Identifier &&
		slices.ContainsFunc(words, func(word string) bool { return t.list[i].Is(t.sql, word) })
}

func (t tokens) isValue(i int) bool {
	isOwner := t.kind(i-1) == dialect.Dot && t.kind(i+1) == dialect.Dot
	switch t.kind(i) {
	case dialect.String, dialect.Number, dialect.BitString, dialect.Parameter:
		return true
	case dialect.Variable:
		return t.kind(i-1) != dialect.Dot // unlike ns.@members.t
	case dialect.QuotedIdentifier: // FILE accepts "x" for 'x'
		return isOwner || t.is(i-2, "FILE") && t.kind(i-1) == dialect.LeftParen
	case dialect.Identifier:
		return isOwner && !t.is(i, "USER", "GROUPS") ||
			t.is(i, "TRUE", "FALSE") && !t.is(i-1, "IS", "NOT")
	}
	return false
}

// listEnd returns the parenthesis that closes token i. It returns 0 if that token opens none, or
// if there is a subquery inside.
func (t tokens) listEnd(i int) int {
	if t.kind(i) != dialect.LeftParen {
		return 0
	}
	for depth := 0; i < len(t.list) && !t.is(i, "SELECT"); i++ {
		switch t.kind(i) {
		case dialect.LeftParen:
			depth++
		case dialect.RightParen:
			if depth--; depth == 0 {
				return i
			}
		}
	}
	return 0
}
