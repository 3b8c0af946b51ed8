package signup

import (
	"strings"
	"unicode"

	"golang.org/x/net/idna"
	"golang.org/x/text/unicode/norm"
)

// emailKey returns the same string for addresses that differ only in upper and lower case, in
// whether their accents are separate code points, or in whether their domain is in Punycode.
//
// Unlike fold, it keeps apart the letters that merely share a capital or look alike, such as i, ı
// and İ, or ß and ss. Domains that differ in them have different owners, and so may mailboxes.
func emailKey(email string) string {
	return strings.Map(func(r rune) rune {
		if lower := unicode.ToLower(r); unicode.ToUpper(lower) == r {
			return lower
		}
		return r
	}, norm.NFC.String(withUnicodeDomain(email)))
}

// withUnicodeDomain turns a@xn--bcher-kva.example into a@bücher.example. It decodes only a label
// that is the canonical encoding of its text: xn--example- decodes to example, but is another name.
func withUnicodeDomain(email string) string {
	start := strings.LastIndexByte(email, '@') + 1
	if start == 0 || len(email) > maxEmail || !strings.Contains(email[start:], "--") {
		return email
	}
	labels := strings.Split(email[start:], ".")
	for i, label := range labels {
		decoded, err := idna.Lookup.ToUnicode(label)
		if err != nil || !isASCII(label) {
			continue
		}
		if again, err := idna.Lookup.ToASCII(decoded); err == nil && strings.EqualFold(again, label) {
			labels[i] = decoded
		}
	}
	return email[:start] + strings.Join(labels, ".")
}

// reaches reports whether mail to an account's stored address reaches the owner of another one.
// Normalization turns the Kelvin sign into K, but a mail server need not, so an address with such
// a sign stands only for itself.
func reaches(stored, other string) bool {
	return stored == other || emailKey(stored) == emailKey(other) && !hasLookalike(stored)
}

// hasLookalike reports whether normalization replaces a character with another single one, as it
// does the Kelvin, Angstrom and Ohm signs.
func hasLookalike(s string) bool {
	return strings.ContainsFunc(s, func(r rune) bool {
		normal := []rune(norm.NFC.String(string(r)))
		return len(normal) == 1 && normal[0] != r
	})
}

func isASCII(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r > unicode.MaxASCII })
}

// SameMailbox reports whether two addresses are spellings of one.
func SameMailbox(a, b string) bool { return reaches(a, b) && reaches(b, a) }
