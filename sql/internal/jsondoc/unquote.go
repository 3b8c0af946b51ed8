package jsondoc

import (
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Unquote returns the contents of a valid JSON string literal, such as "a\n" with its quotes.
// It allocates only if the literal has escape sequences.
func Unquote(literal string) string {
	if len(literal) < 2 {
		return ""
	}
	body := literal[1 : len(literal)-1]
	if strings.IndexByte(body, '\\') < 0 && utf8.ValidString(body) {
		return body
	}
	return unescape(body)
}

// unescape decodes the text between the quotes of a string literal.
func unescape(body string) string {
	var out strings.Builder
	out.Grow(len(body))
	for body != "" {
		r, size := utf8.DecodeRuneInString(body)
		if r == '\\' && len(body) > 1 {
			r, size = decodeEscape(body)
		}
		out.WriteRune(r)
		body = body[size:]
	}
	return out.String()
}

// decodeEscape returns the character and length of the escape sequence at the start of s.
func decodeEscape(s string) (r rune, size int) {
	if i := strings.IndexByte("bfnrt", s[1]); i >= 0 {
		return rune("\b\f\n\r\t"[i]), 2
	}
	first, ok := codeUnit(s)
	if !ok {
		return rune(s[1]), 2
	}
	if !utf16.IsSurrogate(first) {
		return first, codeUnitLength
	}
	second, _ := codeUnit(s[codeUnitLength:])
	if r = utf16.DecodeRune(first, second); r != utf8.RuneError {
		return r, 2 * codeUnitLength
	}
	return r, codeUnitLength
}

const codeUnitLength = len(`\u0000`)

// codeUnit decodes a \u escape at the start of s.
func codeUnit(s string) (rune, bool) {
	if len(s) < codeUnitLength || s[:2] != `\u` {
		return 0, false
	}
	n, err := strconv.ParseUint(s[2:codeUnitLength], 16, 16)
	return rune(n), err == nil
}
