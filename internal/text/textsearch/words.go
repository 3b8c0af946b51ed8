package textsearch

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"

	"github.com/kalamdb/kalamdb-go/internal/text/unicode15"
)

// charClass is the role of a character in splitting text into words.
type charClass uint8

const (
	separator charClass = iota
	letter              // or digit
	unspaced            // a letter of a script that does not separate all words with spaces
	mark                // belongs to the character before it
	symbol              // the class of a token such as an emoji or C++, but never of a character
)

var unspacedScripts = []*unicode.RangeTable{
	unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Hangul,
	unicode.Thai, unicode.Lao, unicode.Khmer, unicode.Myanmar,
}

// classAt returns the class and size of the character at an offset, which may be the end of text.
func classAt(text string, at int) (charClass, int) {
	if at >= len(text) {
		return separator, 0
	}
	if c := text[at]; c < utf8.RuneSelf {
		if isASCIIWordChar(c) {
			return letter, 1
		}
		return separator, 1
	}
	r, size := utf8.DecodeRuneInString(text[at:])
	return classOf(r), size
}

func isASCIIWordChar(c byte) bool { return (c|0x20)-'a' < 26 || c-'0' < 10 }

func classOf(r rune) charClass {
	switch {
	case r == '\u02bc', // an apostrophe that Unicode counts as a letter
		unicode15.IsNewer(r):
		return separator
	case r == '\u00ad', r == '\u200c', r == '\u200d', // soft hyphen and joiners
		r == '\uff9e', r == '\uff9f', // half-width voicing marks
		r >= '\u1160' && r <= '\u11ff': // the rest of a decomposed Hangul syllable
		return mark
	case r == '\u30fc', r == '\uff70': // the long vowel of both kana scripts
		return unspaced
	case unicode.IsLetter(r), unicode.Is(unicode.Nl, r):
		if r >= '\u0e00' && unicode.In(r, unspacedScripts...) {
			return unspaced
		}
		return letter
	case unicode.IsDigit(r):
		return letter
	case unicode.IsMark(r):
		return mark
	}
	return separator
}

// wordEnd returns the end of the letters and marks that start at an offset.
func wordEnd(text string, at int) int {
	for {
		for at < len(text) && isASCIIWordChar(text[at]) {
			at++
		}
		if at == len(text) || text[at] < utf8.RuneSelf {
			return at
		}
		class, size := classAt(text, at)
		if class != letter && class != mark {
			return at
		}
		at += size
	}
}

// marksEnd returns the end of the marks that start at an offset.
func marksEnd(text string, at int) int {
	for {
		class, size := classAt(text, at)
		if class != mark {
			return at
		}
		at += size
	}
}

// englishEnd handles an apostrophe after the word that ends at end. It returns the end of the
// token and the offset at which to continue. Possessives and contracted verbs are dropped, so
// "Ann's" is "Ann" and "we'll" is "we". A negation stays one word: "don't" is "dont".
func englishEnd(text string, end int) (tokenEnd, next int) {
	r, size := utf8.DecodeRuneInString(text[end:])
	if r != '\'' && r != '\u2019' && r != '\u02bc' {
		return end, end
	}
	next = wordEnd(text, end+size)
	if suffix := text[end+size : next]; len(suffix) <= 2 {
		switch strings.ToLower(suffix) {
		case "s", "m", "d", "ll", "re", "ve":
			return end, next
		case "t":
			return next, next
		}
	}
	return end, end
}

// plainLetters replaces the letters whose accent Unicode does not decompose.
var plainLetters = map[rune]string{
	'æ': "ae", 'œ': "oe", 'ø': "o", 'đ': "d", 'ð': "d", 'ħ': "h", 'ı': "i", 'ł': "l", 'þ': "th",
}

var caseFolder = cases.Fold() // stateless

// fold removes the differences of case, accents and width from a word, and its punctuation.
func fold(word string) string {
	plain := true
	for i := 0; plain && i < len(word); i++ {
		plain = isASCIIWordChar(word[i])
	}
	if plain {
		return strings.ToLower(word)
	}
	var out strings.Builder
	var base rune
	for _, r := range norm.NFKD.String(caseFolder.String(norm.NFKD.String(word))) {
		switch {
		case unicode.IsMark(r):
			if !isAccent(base, r) {
				out.WriteRune(r)
			}
		case r == '\u0640': // only stretches an Arabic word
		case unicode.IsLetter(r), unicode.IsNumber(r):
			base = r
			if s, ok := plainLetters[r]; ok {
				out.WriteString(s)
			} else if r != '\u02bc' {
				out.WriteRune(r)
			}
		}
	}
	return norm.NFC.String(out.String())
}

func isASCII(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r >= utf8.RuneSelf })
}

// commonLetter maps the letters and digits that differ between keyboards to one of their forms.
func commonLetter(r rune) rune {
	switch {
	case r >= '\u30a1' && r <= '\u30f6', r == '\u30fd', r == '\u30fe': // katakana to hiragana
		return r - 0x60
	case r >= '\u0660' && r <= '\u0669': // Arabic digits
		return r - '\u0660' + '0'
	case r >= '\u06f0' && r <= '\u06f9': // Persian digits
		return r - '\u06f0' + '0'
	case r == '\u06a9': // Persian kaf
		return '\u0643'
	case r == '\u06cc', r == '\u0649': // Persian yeh, and alef maksura, which looks the same
		return '\u064a'
	case r == '\u0629', r == '\u06c1', r == '\u06d5': // teh marbuta, and forms of heh
		return '\u0647'
	case r == '\u0671': // alef wasla
		return '\u0627'
	}
	return r
}

// spelling returns a word as stemmers expect it: in lower case, with its accents.
func spelling(word string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == '\u0219': // the Romanian stemmer has only the older forms, with a cedilla
			return '\u015f'
		case r == '\u021b':
			return '\u0163'
		case r == '\u02bc', !unicode.In(r, unicode.Letter, unicode.Number, unicode.Mark):
			return -1
		}
		return r
	}, strings.ToLower(norm.NFKC.String(word)))
}

// isAccent reports whether writers may leave out a mark after base. Other marks make a different
// letter, as in the Russian й, the Japanese が and the vowels of Indic scripts.
func isAccent(base, mark rune) bool {
	if unicode.Is(unicode.Cyrillic, base) {
		return mark == '\u0301' || base == 'е' && mark == '\u0308'
	}
	return base < utf8.RuneSelf || unicode.Is(unicode.Variation_Selector, mark) ||
		unicode.In(base, unicode.Latin, unicode.Greek, unicode.Arabic, unicode.Hebrew)
}
