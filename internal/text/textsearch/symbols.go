package textsearch

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// emoji has the characters that start an emoji, and the pictures in the same blocks. It includes
// unassigned code points, so that future emoji need no new version. ©, ® and ™ are left out.
var emoji = &unicode.RangeTable{
	R16: []unicode.Range16{
		{Lo: 0x203c, Hi: 0x2049, Stride: 13}, {Lo: 0x2194, Hi: 0x2199, Stride: 1},
		{Lo: 0x21a9, Hi: 0x21aa, Stride: 1}, {Lo: 0x231a, Hi: 0x231b, Stride: 1},
		{Lo: 0x2328, Hi: 0x23cf, Stride: 167}, {Lo: 0x23e9, Hi: 0x23fa, Stride: 1},
		{Lo: 0x24c2, Hi: 0x24c2, Stride: 1}, {Lo: 0x25aa, Hi: 0x25ab, Stride: 1},
		{Lo: 0x25b6, Hi: 0x25c0, Stride: 10}, {Lo: 0x25fb, Hi: 0x25fe, Stride: 1},
		{Lo: 0x2600, Hi: 0x2767, Stride: 1}, {Lo: 0x2795, Hi: 0x27bf, Stride: 1},
		{Lo: 0x2934, Hi: 0x2935, Stride: 1}, {Lo: 0x2b05, Hi: 0x2b07, Stride: 1},
		{Lo: 0x2b1b, Hi: 0x2b1c, Stride: 1}, {Lo: 0x2b50, Hi: 0x2b55, Stride: 5},
		{Lo: 0x3030, Hi: 0x303d, Stride: 13}, {Lo: 0x3297, Hi: 0x3299, Stride: 2},
	},
	R32: []unicode.Range32{
		{Lo: 0x1f000, Hi: 0x1f3fa, Stride: 1}, {Lo: 0x1f400, Hi: 0x1faff, Stride: 1},
	},
}

// joiner makes one emoji of two.
const joiner = '\u200d'

// isFlagLetter reports whether r is a regional indicator, two of which make a country's flag.
func isFlagLetter(r rune) bool { return r >= 0x1f1e6 && r <= 0x1f1ff }

// isFlagTag reports whether r is part of the name of a region's flag, such as Scotland's.
func isFlagTag(r rune) bool { return r >= 0xe0020 && r <= 0xe007f }

// isEmojiStyle reports whether r is a skin tone or a variation selector.
func isEmojiStyle(r rune) bool {
	return r >= 0x1f3fb && r <= 0x1f3ff || r == '\ufe0e' || r == '\ufe0f'
}

// emojiEnd returns the end of the emoji that starts at an offset, or that offset if none does.
func emojiEnd(text string, at int) int {
	first, size := utf8.DecodeRuneInString(text[at:])
	if !unicode.Is(emoji, first) {
		return at
	}
	at += size
	if r, size := utf8.DecodeRuneInString(text[at:]); isFlagLetter(first) && isFlagLetter(r) {
		return at + size
	}
	for {
		r, size := utf8.DecodeRuneInString(text[at:])
		if r == joiner {
			next, nextSize := utf8.DecodeRuneInString(text[at+size:])
			if !unicode.Is(emoji, next) {
				return at
			}
			size += nextSize
		} else if !isEmojiStyle(r) && !isFlagTag(r) {
			return at
		}
		at += size
	}
}

// languageNameEnd returns the end of C++, C# or F# if the word from start to end is its letter, and
// otherwise end. A digit may follow, as in C++17.
func languageNameEnd(text string, start, end int) int {
	if end != start+1 {
		return end
	}
	for _, name := range [...]string{"c++", "c#", "f#"} {
		if text[start]|0x20 == name[0] && strings.HasPrefix(text[end:], name[1:]) {
			after := start + len(name)
			if class, _ := classAt(text, after); class != letter || text[after]-'0' < 10 {
				return after
			}
		}
	}
	return end
}

// foldSymbol removes the differences of case and style from a token of the class symbol.
func foldSymbol(raw string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r < utf8.RuneSelf:
			return unicode.ToLower(r)
		case r == joiner, isEmojiStyle(r):
			return -1
		}
		return r
	}, raw)
}
