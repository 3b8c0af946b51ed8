// Package sqltext quotes strings and names for the places in a statement that take no parameter.
// Everywhere else, pass the value as a parameter. The package keeps no state.
package sqltext

import (
	"regexp"
	"strings"
	"unicode"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

var escaper = strings.NewReplacer(`\`, `\\`, `'`, `''`, "\x00", `\0`)

// String returns s as a string literal. Doubling quotes is not enough, because the server also
// reads backslash escapes.
func String(s string) string { return "'" + escaper.Replace(s) + "'" }

var lineEscaper = strings.NewReplacer("\n", `\n`, "\r", `\r`, "\x1a", `\Z`)

// Line is String for scripts, whose readers may change line ends or stop at Ctrl-Z.
func Line(s string) string { return OneLine(String(s)) }

// OneLine escapes the line ends in a string literal.
func OneLine(literal string) string { return lineEscaper.Replace(literal) }

// Ident returns name as a quoted identifier.
func Ident(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

// IdentIfNeeded is Ident for a name with special characters, and returns other names unchanged.
func IdentIfNeeded(name string) string {
	if ident.IsPlainName(name) {
		return name
	}
	return Ident(name)
}

// Unquote returns the name inside "x" or `x`. It returns other text unchanged.
func Unquote(text string) string {
	if text == "" || quotedName.FindString(text) != text {
		return text
	}
	mark := text[:1]
	return strings.ReplaceAll(text[1:len(text)-1], mark+mark, mark)
}

var (
	quotedName    = regexp.MustCompile("^(?:\"(?:[^\"]|\"\")*\"|`(?:[^`]|``)*`)")
	stringLiteral = regexp.MustCompile(`(?s)'((?:[^'\\]|''|\\.)*)'`)
	unescaper     = strings.NewReplacer(`\\`, `\`, `''`, `'`, `\0`, "\x00")
)

// EnumLabels returns the labels of an ENUM type as DESCRIBE shows it: ENUM('a', 'b').
func EnumLabels(declared string) []string {
	var labels []string
	for _, m := range stringLiteral.FindAllStringSubmatch(declared, -1) {
		labels = append(labels, unescaper.Replace(m[1]))
	}
	return labels
}

// NameParts returns the unquoted parts of a table name such as ns."room-42".messages. It returns
// nil unless text is exactly one name, so text that it accepts is safe to put into a statement.
func NameParts(text string) []string {
	var parts []string
	for {
		var part string
		if quote := text[:min(1, len(text))]; quote == `"` || quote == "`" {
			quoted := quotedName.FindString(text)
			if quoted == "" {
				return nil
			}
			part, text = Unquote(quoted), text[len(quoted):]
		} else {
			end := strings.IndexFunc(text, func(r rune) bool {
				return r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r)
			})
			if end < 0 {
				end = len(text)
			}
			part, text = text[:end], text[end:]
		}
		if part == "" {
			return nil
		}
		parts = append(parts, part)
		if text == "" {
			return parts
		}
		if text[0] != '.' {
			return nil
		}
		text = text[1:]
	}
}
