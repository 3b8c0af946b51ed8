// Package collation defines which texts are equal and how they sort.
//
// A text's key under a set of [Rules] compares bytewise as the text does under the rules. Keys are
// stored in primary keys and indexes, so a mapping must never change: a correction is a new
// version, and each column records its own. See docs/format/keys.md.
//
// Each character is mapped on its own, which lets LIKE and the searches in text use the same
// mapping. Keys are valid UTF-8, and take one byte for each ASCII character.
package collation

import (
	"strings"
	"unicode/utf8"
)

// Latest is the newest version of the collations. Version 0 is an approximation, and version 1 has
// MySQL's weights.
const Latest = 1

// Rules is a set of flags, and the number of a table of weights. The zero value compares by code
// point.
type Rules uint8

// The flags. IgnoreAccents and a table occur only together with IgnoreCase.
const (
	PadSpace      Rules = 2 << iota // trailing spaces don't count
	IgnoreAccents                   // é equals e
	IgnoreCase

	Flags = PadSpace | IgnoreAccents | IgnoreCase
)

// The tables. Version 0 has none.
const (
	general Rules = (iota + 1) << tableShift
	uca400
	uca520
	uca900

	tableShift = 4
)

// Parse returns the rules of a version of one of MySQL's collations, whose name is in lower case.
func Parse(name string, version uint8) (r Rules, ok bool) {
	charset, variant, _ := strings.Cut(name, "_")
	switch charset {
	case "utf8mb4", "utf8mb3", "utf8", "latin1", "ascii":
	default:
		return 0, name == "binary"
	}
	table := uca900
	if !strings.Contains(name, "_0900_") {
		if table = olderTable(charset, variant); !strings.Contains(name, "_nopad_") {
			r = PadSpace
		}
	}
	switch {
	case strings.HasSuffix(name, "_as_ci"):
		r, table = r|IgnoreCase, uca900 // the only one with accents
	case strings.HasSuffix(name, "_ci"):
		r |= IgnoreCase | IgnoreAccents
	default:
		return r, strings.HasSuffix(name, "_bin") || strings.HasSuffix(name, "_cs")
	}
	if version > 0 {
		r |= table
	}
	return r, true
}

// olderTable returns the closest table to a collation from before MySQL 8.0.
func olderTable(charset, variant string) Rules {
	switch {
	case charset == "latin1" || charset == "ascii" || strings.HasPrefix(variant, "general"):
		return general
	case strings.HasPrefix(variant, "unicode_520"):
		return uca520
	}
	return uca400
}

// Approximate reports whether r is version 0 of a collation that has a later version.
func (r Rules) Approximate() bool { return r&IgnoreCase != 0 && r&^Flags == 0 }

// String returns the name of the closest collation of MySQL.
func (r Rules) String() string {
	switch table := r &^ Flags; {
	case r == 0:
		return "utf8mb4_0900_bin"
	case r&IgnoreCase == 0:
		return "utf8mb4_bin"
	case r&IgnoreAccents == 0:
		return "utf8mb4_0900_as_ci"
	case table == uca400:
		return "utf8mb4_unicode_ci"
	case table == uca520:
		return "utf8mb4_unicode_520_ci"
	case table == general || r&PadSpace != 0:
		return "utf8mb4_general_ci"
	}
	return "utf8mb4_0900_ai_ci"
}

// table returns nil for version 0.
func (r Rules) table() *table {
	if r&^Flags == 0 {
		return nil
	}
	return tables[r>>tableShift-1]()
}

// hasAccentLevel reports whether a key has a second part, which orders texts that differ only in
// their accents.
func (r Rules) hasAccentLevel() bool { return r&IgnoreAccents == 0 && r&^Flags != 0 }

// Fold maps a character to the one that stands for all characters equal to it. That of an ASCII
// character is its lower case.
func (r Rules) Fold(c rune) rune {
	if t := r.table(); t != nil && c >= utf8.RuneSelf {
		return t.fold(c, r.hasAccentLevel())
	}
	return r.approximateFold(c)
}

// Key returns the key of s. It is valid UTF-8 if s is.
func (r Rules) Key(s string) string {
	if r&IgnoreCase == 0 {
		return r.Trim(s)
	}
	var room [128]byte
	return r.Join(r.AppendWeights(room[:0], s), r.AppendAccents(nil, s))
}

// AppendWeights appends the first part of the key of a piece of text, which must not end inside a
// character. The key of a text starts with the trimmed weights of each of its prefixes.
//
// REQUIRES: r has IgnoreCase.
func (r Rules) AppendWeights(dst []byte, s string) []byte {
	if t := r.table(); t != nil {
		return t.appendWeights(dst, s)
	}
	return r.appendApproximateWeights(dst, s)
}

// AppendAccents is like AppendWeights for the second part of a key, which most rules lack.
func (r Rules) AppendAccents(dst []byte, s string) []byte {
	if r.hasAccentLevel() {
		return r.table().appendAccents(dst, s)
	}
	return dst
}

// Join returns the key of a whole text, given its two parts.
func (r Rules) Join(weights, accents []byte) string {
	key := r.Trim(string(weights))
	if len(accents) == 0 {
		return key
	}
	return withAccents(key, string(accents))
}

// Trim removes the trailing spaces of a text or of its weights, if they don't count.
func (r Rules) Trim(weights string) string {
	if r&PadSpace != 0 {
		return strings.TrimRight(weights, " ")
	}
	return weights
}

// Text returns a text that has the given key. It lacks whatever the rules ignore.
func (r Rules) Text(key string) string {
	if t := r.table(); t != nil {
		return t.text(key, r.hasAccentLevel())
	}
	if r&IgnoreCase == 0 {
		return key
	}
	return approximateText(key)
}

// Prefix returns the key of the first n characters of the text that has the given key. A letter
// that equals two others counts as two. Prefixes are not in the order of their keys, but none is
// greater than its key.
func (r Rules) Prefix(key string, n int) string {
	switch t := r.table(); {
	case t != nil && !t.general:
		return r.Trim(t.prefix(key, n))
	case r.Approximate():
		return r.Trim(approximatePrefix(key, n))
	}
	return r.Trim(firstCodePoints(key, n))
}

// LeastPrefix returns a lower bound for the results of Prefix for key and all greater keys.
func (r Rules) LeastPrefix(key string, n int) string {
	key = firstCodePoints(key, n)
	if r&PadSpace != 0 { // a greater key may have a space in place of a tab
		if i := strings.IndexFunc(key, func(c rune) bool { return c < ' ' }); i >= 0 {
			key = key[:i]
		}
	}
	return r.Trim(key)
}

func firstCodePoints(s string, n int) string {
	for i := range s {
		if n--; n < 0 {
			return s[:i]
		}
	}
	return s
}
