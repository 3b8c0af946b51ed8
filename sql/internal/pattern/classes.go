package pattern

import (
	"fmt"
	"regexp/syntax"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Package regexp/syntax restricts \w, \d, \s and the POSIX classes to ASCII. MySQL does not, so
// they are rewritten in terms of Unicode categories before the pattern is parsed.
const (
	letterClass = `\pL\p{Nl}\pM`
	digitClass  = `\p{Nd}`
	wordClass   = letterClass + digitClass + `\p{Pc}\x{200C}\x{200D}`
	spaceClass  = `\t-\r\x{85}\pZ`
	graphClass  = `\pL\pM\pN\pP\pS\p{Cf}\p{Co}`
)

var perlClasses = map[byte]string{'w': wordClass, 'd': digitClass, 's': spaceClass}

var posixClasses = map[string]string{
	"alnum": letterClass + digitClass, "alpha": letterClass, "blank": `\t\p{Zs}`, "cntrl": `\p{Cc}`,
	"digit": digitClass, "graph": graphClass, "lower": `\p{Ll}`, "print": graphClass + `\p{Zs}`,
	"punct": `\pP\x21-\x2F\x3A-\x40\x5B-\x60\x7B-\x7E`, "space": spaceClass, "upper": `\p{Lu}`,
	"word": wordClass,
}

// isWord reports whether r is in wordClass.
func isWord(r rune) bool {
	if r < utf8.RuneSelf {
		return syntax.IsWordChar(r)
	}
	return r == 0x200C || r == 0x200D ||
		unicode.In(r, unicode.L, unicode.Nl, unicode.M, unicode.Nd, unicode.Pc)
}

// Parsing cannot be cancelled, and large classes make it slow, so their total cost is limited.
const (
	maxClassCost = 128
	// foldedRangeCost is the cost of a wide range in a pattern that ignores case, where the parser
	// visits every character of the range. A named class costs 1.
	foldedRangeCost = 16
)

// translator rewrites the classes in a regular expression.
type translator struct {
	out     strings.Builder
	inClass bool // between [ and ]
	folds   bool // a part of the pattern may ignore case
	cost    int
}

// translate returns pattern with Unicode classes, and the cost of parsing them. It leaves
// invalid syntax for the parser to report.
func translate(pattern string) (string, int, error) {
	var t translator
	for pattern != "" {
		n, err := t.token(pattern)
		if err != nil {
			return "", 0, err
		}
		if t.cost > maxClassCost {
			return "", 0, tooComplex()
		}
		pattern = pattern[n:]
	}
	return t.out.String(), t.cost, nil
}

// token translates the start of s, and returns the number of bytes that it consumed.
func (t *translator) token(s string) (int, error) {
	n := 1
	switch {
	case s[0] == '\\' && len(s) > 1:
		return t.escape(s)
	case !t.inClass && strings.HasPrefix(s, "(?"):
		flags := s[2 : len(s)-len(strings.TrimLeft(s[2:], "imsU-"))]
		t.folds = t.folds || strings.Contains(flags, "i")
	case !t.inClass && s[0] == '[':
		t.inClass = true
		if strings.HasPrefix(s[n:], "^") {
			n++
		}
		if strings.HasPrefix(s[n:], "]") { // a literal in this position
			n++
		}
	case !t.inClass:
	case s[0] == ']':
		t.inClass = false
	case s[0] == '-':
		if t.folds {
			t.cost += costOfFolding(s[1:])
		}
	case strings.HasPrefix(s, "[:"):
		name, _, closed := strings.Cut(s[2:min(len(s), len("[:^xdigit:]"))], ":]")
		if class, ok := posixClasses[strings.TrimPrefix(name, "^")]; ok && closed {
			return len(name) + len("[::]"), t.class(class, name[0] == '^')
		}
		if closed {
			n = len(name) + len("[::]")
		}
	}
	t.out.WriteString(s[:n])
	return n, nil
}

// costOfFolding estimates the cost of a range from the text after its hyphen.
func costOfFolding(end string) int {
	const charactersPerUnit = 8192
	if strings.HasPrefix(end, `\x{`) {
		return foldedRangeCost
	}
	if r, _ := utf8.DecodeRuneInString(end); r >= utf8.RuneSelf {
		return min(1+int(r)/charactersPerUnit, foldedRangeCost)
	}
	return 0
}

// escape is token for text that starts with a backslash and another byte.
func (t *translator) escape(s string) (int, error) {
	const lowerCase = 'a' - 'A'
	n := 2
	switch c := s[1]; c {
	case 'w', 'd', 's', 'W', 'D', 'S':
		return n, t.class(perlClasses[c|lowerCase], c&lowerCase == 0)
	case 'p', 'P':
		t.cost++
	case 'Q': // literal text up to \E
		n = len(s)
		if end := strings.Index(s[2:], `\E`); end >= 0 {
			n = end + len(`\Q\E`)
		}
	}
	t.out.WriteString(s[:n])
	return n, nil
}

// class writes a named class or its complement.
func (t *translator) class(members string, negated bool) error {
	t.cost++
	switch {
	case !t.inClass && negated:
		t.out.WriteString("[^" + members + "]")
		return nil
	case !t.inClass:
		t.out.WriteString("[" + members + "]")
		return nil
	case !negated:
		// The empty class at the end keeps a following - from starting a range.
		t.out.WriteString(members + `\P{Any}`)
		return nil
	}
	// Brackets do not nest, so the ranges of the complement are spelled out.
	complement, err := syntax.Parse("[^"+members+"]", syntax.Perl)
	if err != nil {
		return syntaxError(members, err)
	}
	if t.cost += 2; t.folds {
		t.cost += foldedRangeCost
	}
	for i := 0; i < len(complement.Rune); i += 2 {
		fmt.Fprintf(&t.out, `\x{%X}-\x{%X}`, complement.Rune[i], complement.Rune[i+1])
	}
	return nil
}
