package mention

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// InSQL reports whether a statement names a user: as the owner in ns.owner.t, after a word such as
// USER, or in a string.
func InSQL(text string, user ident.UserID) bool { return ReplaceInSQL(text, user, "") != text }

// ReplaceInSQL returns a statement with alias in each place that InSQL finds.
func ReplaceInSQL(text string, user ident.UserID, alias string) string {
	tokens, err := dialect.Lex(text, dialect.Limits{MaxBytes: len(text) + 1})
	if err != nil { // it was shortened inside quotes
		return user.ReplaceIn(text, cmp.Or(alias, "?")) // ReplaceIn needs an alias
	}
	s := statement{text, tokens}
	var b strings.Builder
	done := 0
	for i, t := range tokens {
		old := t.Text(text)
		replaced := old
		switch t.Kind {
		case dialect.String:
			if v := dialect.UnquoteString(old); InValue(v, user) {
				replaced = dialect.QuoteString(ReplaceInValue(v, user, alias))
			}
		case dialect.Number:
			if old == string(user) && s.is(i-2, "_OWNER") {
				replaced = dialect.QuoteString(alias)
			}
		case dialect.Identifier, dialect.QuotedIdentifier:
			if (old == string(user) || t.Name(text) == string(user)) &&
				(s.isOwner(i) || s.followsKeyword(i)) {
				replaced = `"` + alias + `"`
			}
		}
		// Comments are between the tokens.
		b.WriteString(replaceInText(text[done:t.Start], user, alias) + replaced)
		done = int(t.End)
	}
	return b.String() + replaceInText(text[done:], user, alias)
}

type statement struct {
	text   string
	tokens []dialect.Token
}

func (s statement) has(i int, kind dialect.TokenKind) bool {
	return i >= 0 && i < len(s.tokens) && s.tokens[i].Kind == kind
}

// is reports whether a token is one of the words, which must be in upper case.
func (s statement) is(i int, words ...string) bool {
	return s.has(i, dialect.Identifier) &&
		slices.ContainsFunc(words, func(w string) bool { return s.tokens[i].Is(s.text, w) })
}

// isOwner reports whether a name is the middle of ns.owner.t. In ns.t.column it is not, and then
// the statement also has the table ns.t.
func (s statement) isOwner(i int) bool {
	if i < 2 || !s.has(i-1, dialect.Dot) || !s.has(i+1, dialect.Dot) || s.has(i-3, dialect.Dot) {
		return false
	}
	if s.is(i-3, "FROM", "JOIN", "INTO", "UPDATE", "TABLE") {
		return true
	}
	name := func(at int) string { return s.tokens[at].Text(s.text) }
	for j := 2; j < len(s.tokens); j++ {
		if s.has(j-1, dialect.Dot) && !s.has(j+1, dialect.Dot) && !s.has(j-3, dialect.Dot) &&
			name(j-2) == name(i-2) && name(j) == name(i) {
			return false
		}
	}
	return true
}

// followsKeyword reports whether a name stands where a statement expects a user's id.
func (s statement) followsKeyword(i int) bool {
	switch {
	case s.is(i, "TABLE", "DATA", "FROM", "IF"):
		return false
	case s.is(i-1, "USER", "MEMBER"):
		return true
	case s.is(i-1, "EXISTS"):
		return s.is(1, "USER") && s.is(2, "IF")
	case s.is(0, "EXECUTE"):
		return i == 2
	}
	last := i == len(s.tokens)-1 || s.has(i+1, dialect.Semicolon)
	return last && s.is(i-1, "FOR", "TO", "AS", "WITH") &&
		(s.is(0, "EXPORT", "IMPORT", "COPY", "OPEN") || s.is(1, "USAGE", "GROUP", "INVITE"))
}
