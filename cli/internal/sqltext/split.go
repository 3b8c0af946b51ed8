package sqltext

import (
	"regexp"
	"slices"
	"strings"
)

// QuotedName is a regular expression for a name in backticks.
const QuotedName = "`(?:[^`]|``)*`"

const (
	quotedString  = `'(?:[^'\\]|''|\\(?s:.))*'`
	sqlComment    = `/\*(?s:.*?)\*/|(?:#|--[ \t]).*`
	doubleQuoted  = `"(?:[^"]|"")*"`
	opaqueOrPunct = QuotedName + "|" + quotedString + "|" + doubleQuoted + "|" + sqlComment + "|[(),;]"
)

var (
	// TokenPattern matches quoted text, comments, parentheses, commas and semicolons.
	TokenPattern  = regexp.MustCompile(opaqueOrPunct)
	quotedPattern = regexp.MustCompile(QuotedName)
	wordPattern   = regexp.MustCompile("(" + sqlComment + `|\B--.*)|` + opaqueOrPunct +
		`|[\pL\pN_$]+|\S`)
)

// Words returns the tokens of SQL in lower case, without comments. Only strings keep their quotes.
func Words(sql string) (words []string) {
	for _, m := range wordPattern.FindAllStringSubmatch(sql, -1) {
		if m[1] == "" {
			words = append(words, strings.ToLower(Unquote(m[0])))
		}
	}
	return words
}

// ReplaceNames replaces the names in SQL that are keys of the map, which are in lower case. It
// leaves strings, comments and the names of functions.
func ReplaceNames(sql string, names map[string]string) string {
	for _, at := range slices.Backward(wordPattern.FindAllStringIndex(sql, -1)) {
		name, ok := names[strings.ToLower(Unquote(sql[at[0]:at[1]]))]
		if ok && !strings.HasPrefix(sql[at[1]:], "(") {
			sql = sql[:at[0]] + Ident(name) + sql[at[1]:]
		}
	}
	return sql
}

// Split splits SQL at a comma or semicolon outside of quotes, comments and parentheses.
func Split(sql, separator string) (parts []string) {
	depth, start := 0, 0
	for _, at := range TokenPattern.FindAllStringIndex(sql, -1) {
		switch token := sql[at[0]:at[1]]; {
		case token == "(":
			depth++
		case token == ")":
			depth--
		case token == separator && depth == 0:
			parts, start = append(parts, strings.Trim(sql[start:at[0]], " \n")), at[1]
		}
	}
	return append(parts, strings.Trim(sql[start:], " \n"))
}

// CutParentheses splits SQL around its first parentheses. Without any, before is all of it.
func CutParentheses(sql string) (before, inside, after string) {
	depth, start := 0, 0
	for _, at := range TokenPattern.FindAllStringIndex(sql, -1) {
		switch sql[at[0]:at[1]] {
		case "(":
			if depth++; depth == 1 {
				start = at[0]
			}
		case ")":
			if depth--; depth == 0 {
				return sql[:start], sql[start+1 : at[0]], sql[at[1]:]
			}
		}
	}
	return sql, "", ""
}

// EscapeLineEnds escapes the line ends in the strings of a statement.
func EscapeLineEnds(sql string) string {
	return TokenPattern.ReplaceAllStringFunc(sql, func(token string) string {
		if token[0] == '\'' {
			return OneLine(token)
		}
		return token
	})
}

// NamesIn returns the names that stand in backticks.
func NamesIn(sql string) []string {
	names := quotedPattern.FindAllString(sql, -1)
	for i, name := range names {
		names[i] = strings.ReplaceAll(name[1:len(name)-1], "``", "`")
	}
	return names
}

// ReadsView reports whether a name follows the first FROM of a query, in a place where a table can.
func ReadsView(query, view string) bool {
	name := regexp.QuoteMeta(strings.ReplaceAll(view, "`", "``"))
	return regexp.MustCompile(`(?is)\bFROM\b(?:.*(?:\bFROM|\bJOIN|[,.(]))?\s*` + "`?" + name +
		`(?:[^\pL\pN_]|$)`).MatchString(query)
}
