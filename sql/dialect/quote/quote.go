// Package quote quotes and unquotes SQL identifiers and string literals. It is separate
// from the lexer so that package ddl, which the parser imports, can generate SQL. It
// has no state.
package quote

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Ident quotes name as an identifier, with backticks, which are valid in every SQL
// mode.
func Ident(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

// IdentIfNeeded is [Ident] for a name with special characters, and returns other names unchanged.
// It does not quote keywords, so use it only where a name is certain, such as beside a dot.
func IdentIfNeeded(name string) string {
	if ident.IsPlainName(name) {
		return name
	}
	return Ident(name)
}

// UnquoteIdent returns the name inside "x" or `x`, and unescapes doubled quotes.
// Unquoted text is returned unchanged.
func UnquoteIdent(s string) string {
	if len(s) < 2 || s[0] != s[len(s)-1] || s[0] != '"' && s[0] != '`' {
		return s
	}
	mark := s[:1]
	return strings.ReplaceAll(s[1:len(s)-1], mark+mark, mark)
}

var escaper = strings.NewReplacer(`\`, `\\`, `'`, `''`, "\x00", `\0`)

// String quotes and escapes s as a string literal, such as 'x'.
func String(s string) string { return "'" + escaper.Replace(s) + "'" }

// UnquoteString returns the value of a string literal such as 'x'. It resolves doubled
// quotes and backslash escapes as MySQL does. Text that is not a string literal is
// returned unchanged.
func UnquoteString(s string) string {
	if len(s) < 2 || s[0] != '\'' || s[len(s)-1] != '\'' {
		return s
	}
	s = s[1 : len(s)-1]
	if !strings.ContainsAny(s, `'\`) {
		return s
	}
	var b strings.Builder
	b.Grow(len(s))
	for i := 0; i < len(s); i++ {
		c := s[i]
		if (c == '\'' || c == '\\') && i+1 < len(s) {
			i++
			switch {
			case c == '\\' && (s[i] == '_' || s[i] == '%'):
				b.WriteByte(c) // for LIKE to read
				c = s[i]
			case c == '\\':
				c = unescape(s[i])
			}
		}
		b.WriteByte(c)
	}
	return b.String()
}

// unescape returns what a backslash before c means; most characters stand for
// themselves.
func unescape(c byte) byte {
	switch c {
	case '0':
		return 0
	case 'b':
		return '\b'
	case 'n':
		return '\n'
	case 'r':
		return '\r'
	case 't':
		return '\t'
	case 'Z':
		return 26
	}
	return c
}

// Comment reports whether the -- at byte offset at in text starts a comment. After a
// value it can be two minus signs instead, as in 1--1 and n --1.
func Comment(text string, at int) bool {
	if at+2 >= len(text) || text[at+2] <= ' ' {
		return true
	}
	before := strings.TrimRight(text[:at], " \t")
	if before == "" {
		return true
	}
	switch last := before[len(before)-1]; {
	case last|0x20 >= 'a' && last|0x20 <= 'z', last >= '0' && last <= '9',
		strings.IndexByte("_)'`\"?", last) >= 0:
		next := text[at+2]
		return len(before) != at && (next < '0' || next > '9')
	}
	return true
}
