package typegen

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// dartReservedMembers can't be fields or constants: the reserved words, the members of Object,
// and the names in lower case that a generated class uses.
var dartReservedMembers = strings.Fields(`
	assert await break case catch class const continue default do else enum extends false final
	finally for if in is new null rethrow return super switch this throw true try var void while
	with yield
	hashCode noSuchMethod runtimeType toString
	bool double dynamic fromRow int override`)

// dartReservedTypes are the types that generated code uses, and Flutter's that end in Row.
var dartReservedTypes = strings.Fields(`
	BigInt DateTime Duration FormatException KalamDate KalamRow List Map Object String Uint8List
	DataRow TableRow`)

// dartScope holds the names that are taken in a library or a class.
type dartScope map[string]bool

func newDartScope(taken ...string) dartScope {
	scope := make(dartScope)
	for _, name := range taken {
		scope[name] = true
	}
	return scope
}

// take returns name, or else name$2, name$3 and so on. No SQL name converts to one of those, so
// a collision never renames a third name.
func (s dartScope) take(name string) string {
	unique := name
	for n := 2; s[unique]; n++ {
		unique = name + "$" + strconv.Itoa(n)
	}
	s[unique] = true
	return unique
}

// dartTypeName converts chat_messages to ChatMessages.
func dartTypeName(text string) string {
	var name strings.Builder
	for _, word := range asciiWords(text) {
		name.WriteString(strings.ToUpper(word[:1]) + word[1:])
	}
	return name.String()
}

// dartClassName returns the name of the class for a table's rows. The suffix keeps it from hiding
// Dart's and Flutter's classes, such as List and Image.
func dartClassName(text string) string { return dartTypePrefix(text) + "Row" }

// dartTypePrefix is like dartTypeName, but always starts with a letter.
func dartTypePrefix(text string) string {
	name := dartTypeName(text)
	if unicode.IsDigit(rune(name[0])) {
		return "T" + name
	}
	return name
}

// dartMemberName converts sent_at to sentAt, class to class_, and 1st to $1st. The result is
// never private, and never the name of a generated type.
func dartMemberName(text string, alsoReserved ...string) string {
	name := dartTypeName(text)
	name = strings.ToLower(name[:1]) + name[1:]
	switch {
	case unicode.IsDigit(rune(name[0])):
		return "$" + name
	case slices.Contains(dartReservedMembers, name), slices.Contains(alsoReserved, name):
		return name + "_"
	}
	return name
}

var asciiWord = regexp.MustCompile(`[A-Za-z0-9]+`)

// asciiWords splits text into at least one word of ASCII letters and digits, since Dart allows
// no others in names. Accents are dropped, and other characters become their code, as in u540d.
// Punctuation separates words, unless there is nothing else. A word in capitals is lowered.
func asciiWords(text string) []string {
	if text == "" {
		return []string{"empty"}
	}
	onlyPunctuation := !strings.ContainsFunc(text, func(r rune) bool {
		return r > unicode.MaxASCII || unicode.IsLetter(r) || unicode.IsDigit(r)
	})
	var ascii strings.Builder
	for _, r := range text {
		base := norm.NFD.String(string(r))[0]
		if base <= unicode.MaxASCII && !onlyPunctuation && (rune(base) == r || unicode.IsLetter(r)) {
			ascii.WriteByte(base)
		} else {
			fmt.Fprintf(&ascii, " u%04x ", r)
		}
	}
	words := asciiWord.FindAllString(ascii.String(), -1)
	for i, word := range words {
		if word == strings.ToUpper(word) {
			words[i] = strings.ToLower(word)
		}
	}
	return words
}

// dartString returns text as a string literal, without interpolation.
func dartString(text string) string {
	var b strings.Builder
	for _, r := range text {
		switch {
		case strings.ContainsRune(`\'$`, r):
			b.WriteString(`\` + string(r))
		case unicode.IsPrint(r):
			b.WriteRune(r)
		default:
			fmt.Fprintf(&b, `\u{%x}`, r)
		}
	}
	return "'" + b.String() + "'"
}

// dartComment returns one line of documentation. Users' text can't end the line, and the analyzer
// and dartdoc don't read it as a reference, a directive or HTML.
func dartComment(subject, usersText string) string {
	if usersText != "" {
		subject += ": " + usersText
	}
	var b strings.Builder
	for _, r := range subject {
		switch {
		case strings.ContainsRune("[]<@&`\\", r):
			fmt.Fprintf(&b, "&#%d;", r)
		case unicode.IsPrint(r):
			b.WriteRune(r)
		default:
			b.WriteByte(' ')
		}
	}
	return "/// " + strings.TrimSpace(b.String()) + "\n"
}
