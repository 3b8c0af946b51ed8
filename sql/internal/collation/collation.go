// Package collation defines which texts are equal and how they sort.
//
// A text's key under a set of [Rules] compares bytewise as the text does under the rules. Keys are
// stored in primary keys and indexes, so the mapping must never change; see docs/format/keys.md.
// It approximates the Unicode Collation Algorithm by mapping each character on its own. That lets
// LIKE and the searches in text use the same mapping, and needs no tables of weights.
package collation

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// Rules is a set of flags. The zero value compares by code point.
type Rules uint8

// The flags. IgnoreAccents occurs only together with IgnoreCase.
const (
	PadSpace      Rules = 2 << iota // trailing spaces don't count
	IgnoreAccents                   // é equals e
	IgnoreCase

	All = PadSpace | IgnoreAccents | IgnoreCase
)

// Parse returns the rules of one of MySQL's collations, whose name is in lower case.
func Parse(name string) (r Rules, ok bool) {
	switch charset, _, _ := strings.Cut(name, "_"); charset {
	case "utf8mb4", "utf8mb3", "utf8", "latin1", "ascii":
	default:
		return 0, name == "binary"
	}
	if !strings.Contains(name, "_0900_") && !strings.Contains(name, "_nopad_") {
		r = PadSpace
	}
	switch {
	case strings.HasSuffix(name, "_as_ci"):
		return r | IgnoreCase, true
	case strings.HasSuffix(name, "_ci"):
		return r | IgnoreCase | IgnoreAccents, true
	}
	return r, strings.HasSuffix(name, "_bin") || strings.HasSuffix(name, "_cs")
}

// Fold maps a character to the one that stands for all characters equal to it.
func (r Rules) Fold(c rune) rune {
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
	return c >= utf8.RuneSelf && unicode.In(c, unicode.S, unicode.P, unicode.Z)
}

// ContinuesSymbol reports whether the character at key[i] is the second of the two that stand for a
// symbol in the key of a text that ignores case.
func ContinuesSymbol(key string, i int) bool {
	c, _ := utf8.DecodeRuneInString(key[i:])
	return i > 0 && key[i-1] == asciiWeights['$'] && isSymbol(c)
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

// Key returns the key of s. It is valid UTF-8 if s is.
func (r Rules) Key(s string) string {
	if r&IgnoreCase != 0 {
		var room [128]byte
		s = string(r.AppendWeights(room[:0], s))
	}
	return r.Trim(s)
}

// Trim turns the weights of a whole text into its key.
func (r Rules) Trim(weights string) string {
	if r&PadSpace != 0 {
		return strings.TrimRight(weights, " ")
	}
	return weights
}

// AppendWeights appends the weights of a piece of text, which must not end inside a character.
//
// REQUIRES: r has IgnoreCase.
func (r Rules) AppendWeights(dst []byte, s string) []byte {
	dst, s = appendASCIIWeights(dst, s)
	for _, c := range s {
		if c >= utf8.RuneSelf {
			c = r.Fold(c)
		}
		switch {
		case c < utf8.RuneSelf:
			dst = append(dst, asciiWeights[c])
		case r&IgnoreAccents != 0 && isAccent(c):
		case r&IgnoreAccents != 0 && expansions[c] != "":
			dst = r.AppendWeights(dst, expansions[c])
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

// Text returns a text that has the given key. It lacks whatever the rules ignore.
func (r Rules) Text(key string) string {
	if r&IgnoreCase == 0 {
		return key
	}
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
