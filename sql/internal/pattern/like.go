package pattern

import (
	"strings"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/internal/text/substr"
)

// Escape characters of LIKE.
const (
	DefaultEscape rune = '\\' // without an ESCAPE clause
	NoEscape      rune = -1   // ESCAPE ''
)

// bytesPerUnit is the number of bytes that a string search covers in one unit of work.
const bytesPerUnit = 32

// Like is a compiled LIKE pattern.
//
// The % wildcards divide a pattern into segments, each of which matches a fixed number of
// characters. The first segment must match at the start of the text, and the last at its end.
// For each segment in between, the leftmost match is the best choice, because it leaves the most
// text for the others. No choice is ever revisited.
//
// Segments are kept as source text, so a compiled pattern needs little more memory than its
// source, however many wildcards it has.
type Like struct {
	// first, middle and last are in the encoding described at anyOne. The segments of middle
	// each end with anyMany.
	first, middle, last string
	exact               bool // there is no %, so first is the whole pattern
	plain               bool // there is no _ and no quoted byte: segments are literal text
	bytes               bool
}

// In a compiled pattern, these bytes stand for the wildcards. They never occur in UTF-8. Where
// binary data contains one of them, it is preceded by quote.
const (
	anyOne  = 0xFD // _
	anyMany = 0xFE // %
	quote   = 0xFF
)

// CompileLike compiles a LIKE pattern. If bytes is set, _ matches one byte instead of one
// character. An escape character at the end of the pattern stands for itself, as in MySQL.
func CompileLike(pattern string, escape rune, bytes bool) *Like {
	l := &Like{plain: true, bytes: bytes}
	code := make([]byte, 0, len(pattern))
	firstEnd, lastStart := -1, -1
	for pattern != "" {
		var char string
		var wild bool
		char, wild, pattern = cutToken(pattern, escape)
		switch {
		case !wild:
			for i := range len(char) {
				if char[i] >= anyOne {
					code, l.plain = append(code, quote), false
				}
				code = append(code, char[i])
			}
		case char == "_":
			code, l.plain = append(code, anyOne), false
		case lastStart != len(code): // %% is the same as %
			if firstEnd < 0 {
				firstEnd = len(code)
			}
			code = append(code, anyMany)
			lastStart = len(code)
		}
	}
	text := string(code)
	if l.exact = firstEnd < 0; l.exact {
		l.first = text
		return l
	}
	l.first, l.middle, l.last = text[:firstEnd], text[firstEnd+1:lastStart], text[lastStart:]
	return l
}

// cutToken removes the first character or wildcard from a pattern that is not empty.
func cutToken(pattern string, escape rune) (char string, wild bool, rest string) {
	r, n := utf8.DecodeRuneInString(pattern)
	if r == escape && n < len(pattern) {
		_, m := utf8.DecodeRuneInString(pattern[n:])
		return pattern[n : n+m], false, pattern[n+m:]
	}
	return pattern[:n], r != escape && (r == '%' || r == '_'), pattern[n:]
}

// LikePrefix returns the text before the first wildcard of a LIKE pattern, without escape
// characters. Every text that matches the pattern starts with it.
func LikePrefix(pattern string, escape rune) string {
	var prefix strings.Builder
	for pattern != "" {
		char, wild, rest := cutToken(pattern, escape)
		if wild {
			break
		}
		prefix.WriteString(char)
		pattern = rest
	}
	return prefix.String()
}

// FoldLike applies fold to the characters of a pattern that stand for themselves. The result has
// the default escape character, and no new wildcards even if fold returns % or _.
func FoldLike(pattern string, escape rune, fold func(rune) rune, tick func() bool) string {
	var folded strings.Builder
	folded.Grow(len(pattern))
	for pattern != "" && tick() {
		char, wild, rest := cutToken(pattern, escape)
		c, _ := utf8.DecodeRuneInString(char)
		if !wild {
			if c = fold(c); c == '%' || c == '_' || c == DefaultEscape {
				folded.WriteRune(DefaultEscape)
			}
		}
		folded.WriteRune(c)
		pattern = rest
	}
	return folded.String()
}

// Match reports whether the whole of s matches the pattern.
func (l *Like) Match(s string, tick func() bool) bool {
	m := meter{tick: tick}
	if !m.spend((len(s) + len(l.first) + len(l.last)) / bytesPerUnit) {
		return false
	}
	if l.plain {
		return l.matchPlain(s, &m)
	}
	s, _, ok := l.cutSegment(s, l.first)
	if !ok || l.exact {
		return ok && s == ""
	}
	for code := l.middle; code != ""; {
		if s, code, ok = l.findSegment(s, code, &m); !ok {
			return false
		}
	}
	s, _, ok = l.cutSegment(l.suffix(s), l.last)
	return ok && s == ""
}

func (l *Like) matchPlain(s string, m *meter) bool {
	if l.exact {
		return s == l.first
	}
	s, ok := strings.CutPrefix(s, l.first)
	if !ok {
		return false
	}
	if s, ok = strings.CutSuffix(s, l.last); !ok {
		return false
	}
	for code := l.middle; code != ""; {
		end := strings.IndexByte(code, anyMany)
		at := substr.Index(s, code[:end])
		if at < 0 || !m.spend(1) {
			return false
		}
		s, code = s[at+end:], code[end+1:]
	}
	return true
}

// cutSegment matches the first segment of code at the start of s, and returns the rest of both.
// After a mismatch, the rest of code shows how far the comparison got.
func (l *Like) cutSegment(s, code string) (restOfText, restOfCode string, ok bool) {
	for i := 0; i < len(code); i++ {
		switch code[i] {
		case anyMany:
			return s, code[i+1:], true
		case anyOne:
			if s == "" {
				return s, code[i:], false
			}
			s = s[l.width(s):]
			continue
		case quote:
			i++
		}
		if s == "" || s[0] != code[i] {
			return s, code[i:], false
		}
		s = s[1:]
	}
	return s, "", true
}

// findSegment is like cutSegment, but finds the leftmost match anywhere in s.
func (l *Like) findSegment(s, code string, m *meter) (restOfText, restOfCode string, ok bool) {
	literal := 0
	for code[literal] < anyOne { // code ends with anyMany
		literal++
	}
	for s != "" {
		at := substr.Index(s, code[:literal])
		if at < 0 {
			break
		}
		restOfText, restOfCode, ok = l.cutSegment(s[at:], code)
		if !m.spend(1 + (len(code)-len(restOfCode))/4) {
			break
		}
		if ok {
			return restOfText, restOfCode, true
		}
		s = s[at+l.width(s[at:]):]
	}
	return "", "", false
}

// suffix returns as many characters from the end of s as the last segment matches.
func (l *Like) suffix(s string) string {
	start := len(s)
	for i := 0; i < len(l.last) && start > 0; i++ {
		if l.last[i] == quote {
			i++
		}
		if l.bytes {
			start--
			continue
		}
		_, n := utf8.DecodeRuneInString(l.last[i:])
		i += n - 1
		_, n = utf8.DecodeLastRuneInString(s[:start])
		start -= n
	}
	return s[start:]
}

// width returns the length of the first character of s, which is not empty.
func (l *Like) width(s string) int {
	if l.bytes || s[0] < utf8.RuneSelf {
		return 1
	}
	_, n := utf8.DecodeRuneInString(s)
	return n
}
