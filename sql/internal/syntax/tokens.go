package syntax

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// Token kinds in addition to those of the lexer.
const (
	noToken   dialect.TokenKind = 0   // before the first token or after the last
	rowsToken dialect.TokenKind = 255 // all the rows that are in Text.Cells
)

// tokenList gives access to tokens by index. Its methods accept indexes that are out of
// range, so that callers can look ahead and behind freely.
type tokenList struct {
	src    string
	tokens []dialect.Token
}

func (l *tokenList) kind(i int) dialect.TokenKind {
	if i < 0 || i >= len(l.tokens) {
		return noToken
	}
	return l.tokens[i].Kind
}

func (l *tokenList) text(i int) string {
	if l.kind(i) == noToken {
		return ""
	}
	return l.tokens[i].Text(l.src)
}

// offset returns the 1-based byte offset of token i, or 0 if there is no such token.
func (l *tokenList) offset(i int) int {
	if l.kind(i) == noToken {
		return 0
	}
	return int(l.tokens[i].Start) + 1
}

// word returns an unquoted word in upper case, and "" for any other token.
func (l *tokenList) word(i int) string {
	if l.kind(i) != dialect.Identifier {
		return ""
	}
	return strings.ToUpper(l.text(i))
}

// is reports whether token i is one of the given unquoted words, which are in upper case.
func (l *tokenList) is(i int, words ...string) bool {
	return l.kind(i) == dialect.Identifier &&
		slices.ContainsFunc(words, func(w string) bool { return l.tokens[i].Is(l.src, w) })
}

// startsWith reports whether the given sequence of words starts at token i.
func (l *tokenList) startsWith(i int, words ...string) bool {
	for n, w := range words {
		if !l.is(i+n, w) {
			return false
		}
	}
	return true
}

func (l *tokenList) isWord(i int) bool {
	return l.kind(i) == dialect.Identifier || l.kind(i) == dialect.QuotedIdentifier
}

func (l *tokenList) isLiteral(i int) bool {
	k := l.kind(i)
	return k == dialect.String || k == dialect.Number || k == dialect.BitString
}

// isHex reports whether token i is x'1F' or 0x1F.
func (l *tokenList) isHex(i int) bool {
	switch s := l.text(i); l.kind(i) {
	case dialect.BitString:
		return s[0]|0x20 == 'x'
	case dialect.Number:
		return len(s) > 1 && s[1]|0x20 == 'x'
	}
	return false
}

// isOwnerID reports whether token i is the middle of a name with three parts, other than
// USER, GROUPS, *, @members and @owner1. Only the parser can tell whether it is really an owner or
// a table.
func (l *tokenList) isOwnerID(i int) bool {
	return l.kind(i-1) == dialect.Dot && l.kind(i+1) == dialect.Dot &&
		l.isWord(i) && l.isWord(i+2) && !l.is(i, "USER", "GROUPS", wordAllOwners, wordMembers) &&
		l.ownerNumber(i) == 0
}

// nameEnd returns the last part of the possibly qualified name that starts at token i.
func (l *tokenList) nameEnd(i int) int {
	for l.isWord(i) && l.kind(i+1) == dialect.Dot &&
		(l.isWord(i+2) || l.kind(i+2) == dialect.Number) {
		i += 2
	}
	return i
}

// errorAt returns an error that points at token i.
func (l *tokenList) errorAt(i int, code fault.Code, format string, args ...any) error {
	return fault.New(code, format, args...).At(0, l.offset(i))
}

// errorNear returns an INVALID_SQL error that quotes token i. If that is punctuation or past
// the end, it quotes the last word or value before it.
func (l *tokenList) errorNear(i int, problem string) error {
	i = min(i, len(l.tokens)-1)
	for i > 0 && !l.isWord(i) && !l.isLiteral(i) && l.kind(i) != dialect.Parameter {
		i--
	}
	near := l.text(i)
	switch l.kind(i) {
	case dialect.String:
		near = stringContent(near)
	case dialect.QuotedIdentifier:
		near = dialect.UnquoteIdent(near)
	}
	err := l.errorAt(i, fault.InvalidSQL, "%s near '%.80s'", problem, near)
	if strings.HasPrefix(problem, "syntax error") { // Vitess reports its problems only as text
		return detail.WithReason(fault.From(err), detail.Syntax)
	}
	return err
}

func (l *tokenList) syntaxError(i int) error { return l.errorNear(i, "syntax error") }
