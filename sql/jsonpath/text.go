package jsonpath

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/sql/internal/jsondoc"
)

// FindText is like Find for a path that is not Wild, but works on JSON text without parsing it.
// It returns the substring of text that the path selects, and false if there is none.
//
// The text must be valid JSON; otherwise the result is unspecified. FindText allocates only to
// decode keys that have escape sequences.
func (p Path) FindText(text string) (part string, ok bool) {
	// part starts with the current value, but may extend beyond it. Finding the end only once
	// avoids scanning the selected value again for each leg.
	part = skipSpace(text)
	for i := range p.legs {
		switch l := &p.legs[i]; l.kind {
		case member:
			part = memberText(part, l.key)
		case cell:
			part = elementText(part, l.from)
		default:
			return "", false
		}
	}
	return part[:valueLength(part)], part != ""
}

// memberText returns the suffix of text that starts with the value of an object's member, or "".
func memberText(text, key string) (found string) {
	if text == "" || text[0] != '{' {
		return ""
	}
	for text = skipSpace(text[1:]); text != "" && text[0] == '"'; {
		n, escaped := stringLength(text)
		name := text[1:max(n-1, 1)]
		if escaped {
			name = jsondoc.Unquote(text[:n])
		}
		text = skipSeparator(text[n:])
		if name == key {
			// The last of duplicate keys wins. Ruling out a duplicate is faster than scanning on.
			if strings.IndexByte(text, '\\') < 0 && !strings.Contains(text, key) {
				return text
			}
			found = text
		}
		text = skipSeparator(text[valueLength(text):])
	}
	return found
}

// elementText returns the suffix of text that starts with an array's element, or "". Any other
// value counts as an array of one element.
func elementText(text string, at index) string {
	if text == "" || text[0] != '[' {
		if at.n == 0 {
			return text
		}
		return ""
	}
	text = skipSpace(text[1:])
	position := at.n
	if at.last {
		length := 0
		for rest := text; atElement(rest); rest = nextElement(rest) {
			length++
		}
		position = at.in(length)
	}
	for ; position >= 0 && atElement(text); text = nextElement(text) {
		if position == 0 {
			return text
		}
		position--
	}
	return ""
}

func atElement(text string) bool { return text != "" && text[0] != ']' }

func nextElement(text string) string { return skipSeparator(text[valueLength(text):]) }

func skipSpace(text string) string {
	for text != "" && text[0] <= ' ' {
		text = text[1:]
	}
	return text
}

// skipSeparator skips whitespace, commas and colons.
func skipSeparator(text string) string {
	for text != "" && (text[0] == ',' || text[0] == ':' || text[0] <= ' ') {
		text = text[1:]
	}
	return text
}

// valueLength returns the length of the value at the start of text. It is 0 only for empty text.
func valueLength(text string) int {
	if text == "" {
		return 0
	}
	switch text[0] {
	case '"':
		n, _ := stringLength(text)
		return n
	case '{', '[':
		return containerLength(text)
	}
	for i := 1; i < len(text); i++ {
		if c := text[i]; c == ',' || c == '}' || c == ']' || c <= ' ' {
			return i
		}
	}
	return len(text)
}

func containerLength(text string) int {
	depth := 0
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			n, _ := stringLength(text[i:])
			i += n - 1
		case '{', '[':
			depth++
		case '}', ']':
			if depth--; depth == 0 {
				return i + 1
			}
		}
	}
	return len(text)
}

// stringLength returns the length of the string literal at the start of text, with its quotes,
// and whether it has escape sequences.
func stringLength(text string) (n int, escaped bool) {
	for i := 1; i < len(text); i++ {
		switch text[i] {
		case '"':
			return i + 1, escaped
		case '\\':
			escaped = true
			i++
		}
	}
	return len(text), escaped
}
