package collation

// This file is version 0 of the collations, which release 0.3 stored. It approximates the Unicode
// Collation Algorithm without tables.

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/kalamdb/kalamdb-go/internal/text/unicode15"
)

func (r Rules) approximateFold(c rune) rune {
	if unicode15.IsNewer(c) {
		return c
	}
	if r&IgnoreCase != 0 {
		c = unicode.ToLower(unicode.ToUpper(c))
	}
	if r&IgnoreAccents == 0 || c < utf8.RuneSelf || c == 'й' { // a letter of its own
		return c
	}
	var buf [utf8.UTFMax]byte
	if parts := norm.NFD.Properties(utf8.AppendRune(buf[:0], c)).Decomposition(); parts != nil {
		base, size := utf8.DecodeRune(parts)
		if !strings.ContainsFunc(string(parts[size:]), func(c rune) bool { return !isAccent(c) }) {
			c = unicode.ToLower(unicode.ToUpper(base))
		}
	}
	if i := slices.Index(strokedLetters, c); i >= 0 {
		return rune("odlh"[i])
	}
	return c
}

// strokedLetters have an accent that Unicode does not decompose.
var strokedLetters = []rune("øđłħ")

var expansions = map[rune]string{'ß': "ss", 'æ': "ae", 'œ': "oe", 'ﬁ': "fi", 'ﬂ': "fl"}

// accentBlocks contain the combining marks that only modify a letter. Those of other scripts, such
// as the vowel signs of Hindi and Thai, tell words apart.
var accentBlocks = &unicode.RangeTable{R16: []unicode.Range16{
	{Lo: 0x0300, Hi: 0x036F, Stride: 1}, {Lo: 0x0483, Hi: 0x06ED, Stride: 1},
	{Lo: 0x1AB0, Hi: 0x1ABD, Stride: 1}, {Lo: 0x1DC0, Hi: 0x1DFF, Stride: 1},
	{Lo: 0x20D0, Hi: 0x20F0, Stride: 1}, {Lo: 0x3099, Hi: 0x309A, Stride: 1},
	{Lo: 0xFE00, Hi: 0xFE2F, Stride: 1},
}}

func isAccent(c rune) bool { return unicode.Is(accentBlocks, c) && unicode.Is(unicode.Mn, c) }

func isSymbol(c rune) bool {
	return c >= utf8.RuneSelf && unicode.In(c, unicode.S, unicode.P, unicode.Z) &&
		!unicode15.IsNewer(c)
}

// approximatePrefix counts the two characters that stand for a symbol as one.
func approximatePrefix(key string, n int) string {
	for i, c := range key {
		if i > 0 && key[i-1] == asciiWeights['$'] && isSymbol(c) {
			continue
		}
		if n--; n < 0 {
			return key[:i]
		}
	}
	return key
}

// asciiOrder is that of the Unicode Collation Algorithm: white space, punctuation and symbols come
// before digits and letters.
const asciiOrder = " _-,;:!?.'\"()[]{}@*/\\&#%`^+<=>|~$0123456789abcdefghijklmnopqrstuvwxyz"

var asciiWeights = func() (weights [utf8.RuneSelf]byte) {
	for c := range weights {
		weights[c] = byte(c)
	}
	for i := range len(asciiOrder) {
		weights[asciiOrder[i]] = byte(' ' + i)
	}
	copy(weights['A':'Z'+1], weights['a':])
	return weights
}()

func (r Rules) appendApproximateWeights(dst []byte, s string) []byte {
	dst, s = appendASCIIWeights(dst, s)
	for _, c := range s {
		if c >= utf8.RuneSelf {
			c = r.approximateFold(c)
		}
		switch {
		case c < utf8.RuneSelf:
			dst = append(dst, asciiWeights[c])
		case r&IgnoreAccents != 0 && isAccent(c):
		case r&IgnoreAccents != 0 && expansions[c] != "":
			dst = r.appendApproximateWeights(dst, expansions[c])
		case isSymbol(c): // after those of ASCII, before digits
			dst = utf8.AppendRune(append(dst, asciiWeights['$']), c)
		default:
			dst = utf8.AppendRune(dst, c)
		}
	}
	return dst
}

// appendASCIIWeights appends the weights of the ASCII characters that s starts with, and returns
// the rest of s.
func appendASCIIWeights(dst []byte, s string) (_ []byte, rest string) {
	start := len(dst)
	dst = slices.Grow(dst, len(s))
	weights := dst[start : start+len(s)]
	for i := range weights {
		c := s[i]
		if c >= utf8.RuneSelf {
			return dst[:start+i], s[i:]
		}
		weights[i] = asciiWeights[c]
	}
	return dst[:start+len(s)], ""
}

func approximateText(key string) string {
	text := make([]byte, 0, len(key))
	for _, c := range key {
		switch i := int(c - ' '); {
		case i >= 0 && i < len(asciiOrder):
			c = rune(asciiOrder[i])
		case isSymbol(c) && len(text) > 0:
			text = text[:len(text)-1]
		}
		text = utf8.AppendRune(text, c)
	}
	return string(text)
}
