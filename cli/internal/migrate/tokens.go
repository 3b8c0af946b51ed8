package migrate

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/steps"
)

// tokens is a statement or a part of one. Names and keywords are in lower case. The * of ns.*.t is
// a name, and a semicolon is an operator.
type tokens []steps.Token

var (
	// The first group is a comment. As on the server, 1--1 is a subtraction.
	tokenPattern = regexp.MustCompile(`(?s)(/\*.*?\*/|#[^\n]*|\B--[^\n]*|--[ \t][^\n]*)|` +
		`'(?:[^'\\]|\\.|'')*'|"(?:[^"]|"")*"|` + "`(?:[^`]|``)*`" + `|([\pL\pN_$]+)|\S`)
	tokenKinds = map[byte]steps.TokenKind{'\'': steps.String, '"': steps.QuotedIdentifier,
		'`': steps.QuotedIdentifier, '(': steps.LeftParen, ')': steps.RightParen, ',': steps.Comma,
		'.': steps.Dot}
)

// tokenize accepts any text, and leaves syntax errors to the server.
func tokenize(sql string) (list tokens) {
	for _, m := range tokenPattern.FindAllStringSubmatchIndex(sql, -1) {
		if m[2] >= 0 {
			continue
		}
		t := steps.Token{Kind: cmp.Or(tokenKinds[sql[m[0]]], steps.Operator), Start: m[0], End: m[1]}
		t.Value = strings.ToLower(sqltext.Unquote(sql[m[0]:m[1]])) // a string keeps its quotes
		if m[4] >= 0 {
			t.Kind = steps.Identifier
		}
		if n := len(list); t.Kind == steps.Dot && list.is(n-1, "*") && list.is(n-2, ".") {
			list[n-1].Kind = steps.QuotedIdentifier
		}
		list = append(list, t)
	}
	return list
}

// is reports whether token i is one of the given keywords or signs.
func (t tokens) is(i int, words ...string) bool {
	return i >= 0 && i < len(t) && t[i].Kind != steps.QuotedIdentifier &&
		slices.Contains(words, t[i].Value)
}

func (t tokens) isName(i int) bool {
	return i >= 0 && i < len(t) &&
		(t[i].Kind == steps.Identifier || t[i].Kind == steps.QuotedIdentifier)
}

// accept removes the first token if it is one of the keywords.
func (t *tokens) accept(words ...string) bool {
	ok := t.is(0, words...) && !t.is(1, ".")
	if ok {
		*t = (*t)[1:]
	}
	return ok
}

// skip removes any number of the keywords from the start.
func (t *tokens) skip(words ...string) {
	for len(*t) > 1 && t.accept(words...) {
	}
}

// word removes the first token and returns its text.
func (t *tokens) word() (text string) {
	if len(*t) > 0 {
		text, *t = (*t)[0].Value, (*t)[1:]
	}
	return text
}

// path removes a name such as ns.t from the start, and returns its parts.
func (t *tokens) path() []string {
	parts := []string{t.word()}
	for t.accept(".") {
		parts = append(parts, t.word())
	}
	return parts
}

// index returns the position of the first of the keywords outside parentheses, or len(t).
func (t tokens) index(words ...string) int {
	depth := 0
	for i := range t {
		switch {
		case depth == 0 && t.is(i, words...) && !t.is(i-1, "."):
			return i
		case t[i].Kind == steps.LeftParen:
			depth++
		case t[i].Kind == steps.RightParen:
			depth--
		}
	}
	return len(t)
}

// after returns what follows the first of the keywords outside parentheses.
func (t tokens) after(words ...string) tokens { return t[min(t.index(words...)+1, len(t)):] }

// split cuts t at a sign outside parentheses.
func (t tokens) split(sign string) (parts []tokens) {
	for ; len(t) > 0; t = t.after(sign) {
		parts = append(parts, t[:t.index(sign)])
	}
	return parts
}

// inParentheses returns the contents of the first parentheses.
func (t tokens) inParentheses() tokens {
	t = t.after("(")
	return t[:t.index(")")]
}

// unwrap returns the statement inside EXECUTE ... (...), or else t.
func (t tokens) unwrap() tokens {
	if !t.is(0, "execute") {
		return t
	}
	t = t.inParentheses()
	return t[:t.index(";")]
}

var writeVerbs = []string{"insert", "replace", "update", "delete"}

// write returns the verb of a statement that writes rows, and the first name after it. The verb is
// "" for other statements, and "insert" for REPLACE.
func (t tokens) write() (verb string, target []string) {
	if t.is(0, "with") {
		t = t[min(t.index(writeVerbs...), t.index("select")):]
	}
	if !t.is(0, writeVerbs...) {
		return "", nil
	}
	if verb = t.word(); verb == "replace" {
		verb = "insert"
	}
	t.skip("low_priority", "high_priority", "delayed", "quick", "ignore", "into", "from")
	return verb, t.path()
}

// isAllOwners reports whether a name has the form ns.*.t.
func isAllOwners(path []string) bool { return len(path) == 3 && path[1] == "*" }

// definedKind returns the kind of thing that a statement creates, changes or drops, such as "table"
// or "grant". It returns "" for other statements.
func (t tokens) definedKind() string {
	if t.is(0, "grant", "revoke") {
		return "grant"
	}
	if !t.is(0, "create", "alter", "drop", "rename") {
		return ""
	}
	if t.is(1, "user") && t.is(2, "table") {
		return "table"
	}
	t = t[t.index("namespace", "database", "schema", "table", "tables", "index", "view", "policy",
		"procedure", "flow", "topic", "model", "webhook", "storage", "user", "group"):]
	return t.word()
}
