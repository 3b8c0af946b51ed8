package textsearch

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/internal/text/unicode15"
)

// scanner splits one text into tokens. Its methods that take yield report whether to continue.
type scanner struct {
	*Analyzer
	words *wordCache
	text  string
	at    int // the offset of the next character
	pos   int // the position of the next token
}

// scan consumes the next word, symbol or separator.
func (s *scanner) scan(yield func(Token) bool) bool {
	text, start := s.text, s.at
	class, size := classAt(text, start)
	t := Token{Start: start, span: 1}
	switch {
	case class == letter:
		t.End = wordEnd(text, start+size)
		if s.version > 1 {
			return s.scanWord(t, yield)
		}
		t.End = s.finishWord(t.End)
	case class == unspaced:
		s.at = marksEnd(text, start+size)
		t.End, t.charEnd = s.at, s.at
		if class, size := classAt(text, s.at); class == unspaced {
			t.End = marksEnd(text, s.at+size)
		}
	case size > 1 && s.version > 1 && emojiEnd(text, start) > start:
		s.at = emojiEnd(text, start)
		t.End, class = s.at, symbol
	default:
		s.at += size
		return true
	}
	return s.emitNext(t, class, yield)
}

// finishWord moves past the word that ends at end, and returns the end of its token.
func (s *scanner) finishWord(end int) int {
	if s.at = end; s.english {
		end, s.at = englishEnd(s.text, end)
	}
	return end
}

// emit yields the tokens of a word at the current position.
func (s *scanner) emit(t Token, w *cachedWord, yield func(Token) bool) bool {
	t.Pos, t.Term, t.form = s.pos, w.term, w.form
	if !yield(t) {
		return false
	}
	if w.accentForm == "" {
		return true
	}
	t.Term, t.form, t.role = w.accentForm[len(formMark):], w.accentForm, accentStem
	return yield(t)
}

func (s *scanner) wordOf(t Token, class charClass) *cachedWord {
	return s.lookup(s.words, s.text[t.Start:t.End], class)
}

// emitNext yields the tokens of a word that takes the next position, unless it folds to nothing.
func (s *scanner) emitNext(t Token, class charClass, yield func(Token) bool) bool {
	w := s.wordOf(t, class)
	if w.term == "" {
		return true
	}
	ok := s.emit(t, w, yield)
	s.pos++
	return ok
}

// scanWord applies the rules of version 2 to the letters of t and to those that are joined to them.
func (s *scanner) scanWord(t Token, yield func(Token) bool) bool {
	if end := languageNameEnd(s.text, t.Start, t.End); end > t.End {
		t.End, s.at = end, end
		return s.emitNext(t, symbol, yield)
	}
	t.End = s.finishWord(snakeEnd(s.text, t.Start, t.End))
	word := s.text[t.Start:t.End]
	switch {
	case t.Start > 0 && s.text[t.Start-1] == '.' && strings.EqualFold(word, "net"):
		name := Token{Start: t.Start - 1, End: t.End, span: 1}
		if !s.emit(name, s.wordOf(name, symbol), yield) {
			return false
		}
		t.role = documentOnly
	case mayHaveParts(word):
		return s.emitCompound(t, yield)
	}
	return s.emitNext(t, letter, yield)
}

// emitCompound yields a word such as maxRows or max_rows as a whole, and then its parts.
func (s *scanner) emitCompound(whole Token, yield func(Token) bool) bool {
	parts := make([]Token, 0, 4)
	for start := whole.Start; start < whole.End; {
		length, gap := firstPart(s.text[start:whole.End])
		part := Token{Start: start, End: start + length, span: 1}
		if length == 1 && !strings.Contains(s.text[whole.Start:whole.End], "_") {
			part.role = singleLetter
		}
		if s.wordOf(part, letter).term != "" {
			parts = append(parts, part)
		}
		start += length + gap
	}
	if whole.span = len(parts); len(parts) > 1 && !s.emit(whole, s.wordOf(whole, letter), yield) {
		return false
	}
	for _, part := range parts {
		if len(parts) == 1 {
			part.role = anyUse
		}
		if !s.emitNext(part, letter, yield) {
			return false
		}
	}
	return true
}

// snakeEnd extends the word from start to end over single underscores and the words after them,
// while the result fits in a term.
func snakeEnd(text string, start, end int) int {
	for end < len(text) && text[end] == '_' {
		class, size := classAt(text, end+1)
		if class != letter {
			break
		}
		next := wordEnd(text, end+1+size)
		if next-start > MaxTermBytes {
			break
		}
		end = next
	}
	return end
}

// mayHaveParts rules out most words quickly. A word that is longer than a term is more likely
// encoded data than a name, and would have a part for every few letters.
func mayHaveParts(word string) bool {
	if len(word) > MaxTermBytes+len("'t") {
		return false
	}
	for i := 1; i < len(word); i++ {
		if c := word[i]; c >= utf8.RuneSelf || c >= 'A' && c <= '_' {
			return true
		}
	}
	return false
}

// nonJoiner separates the parts of a Persian word, which others write with a space or as one.
const nonJoiner = '\u200c'

// firstPart returns the length of the first part of a word, and of the separator after it.
func firstPart(word string) (length, gap int) {
	var previous rune
	for i, r := range word {
		switch {
		case r == '_', r == nonJoiner && unicode.Is(unicode.Arabic, previous):
			return i, utf8.RuneLen(r)
		case unicode.IsMark(r):
			continue
		case i > 0 && unicode.IsUpper(r) &&
			(unicode15.IsLower(previous) || startsLowerCase(word[i+utf8.RuneLen(r):])):
			return i, 0
		}
		previous = r
	}
	return len(word), 0
}

// startsLowerCase reports whether s starts with two small letters. So HTTPServer has two parts,
// while URLs and IPv6 have one.
func startsLowerCase(s string) bool {
	first, size := utf8.DecodeRuneInString(s)
	second, _ := utf8.DecodeRuneInString(s[size:])
	return unicode15.IsLower(first) && unicode15.IsLower(second)
}
