package expr

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/kalamdb/kalamdb-go/commons/value"
)

// Collation says which texts are equal, and how they sort. It is a set of flags. Every
// collation other than Binary comes from a COLLATE clause, and takes precedence over Binary.
type Collation uint8

// The flags of collations.
const (
	Binary        Collation = 0 // by code point
	PadSpace      Collation = 1 << iota
	IgnoreAccents           // é equals e
	IgnoreCase
)

// ParseCollation returns the collation with one of MySQL's names, in lower case.
func ParseCollation(name string) (c Collation, ok bool) {
	charset, _, _ := strings.Cut(name, "_")
	if !slices.Contains([]string{"utf8mb4", "utf8mb3", "utf8", "latin1", "ascii"}, charset) {
		return Binary, name == "binary"
	}
	if !strings.Contains(name, "_0900_") && !strings.Contains(name, "_nopad_") {
		c = PadSpace
	}
	switch {
	case strings.HasSuffix(name, "_as_ci"):
		return c | IgnoreCase, true
	case strings.HasSuffix(name, "_ci"):
		return c | IgnoreCase | IgnoreAccents, true
	}
	return c, strings.HasSuffix(name, "_bin") || strings.HasSuffix(name, "_cs")
}

// String returns the name of the closest collation of MySQL.
func (c Collation) String() string {
	switch {
	case c == Binary:
		return "utf8mb4_0900_bin"
	case c == PadSpace:
		return "utf8mb4_bin"
	case c&IgnoreAccents == 0:
		return "utf8mb4_0900_as_ci"
	case c&PadSpace != 0:
		return "utf8mb4_general_ci"
	}
	return "utf8mb4_0900_ai_ci"
}

// Collate returns e COLLATE c.
func (b *Builder) Collate(e *Expr, c Collation) *Expr {
	return Call(&Func{Name: "COLLATE " + c.String(), Total: true,
		Unary: func(_ *Frame, v value.Value) value.Value { return v },
	}, Type{Kind: value.Text, Collation: c}, b.Convert(e, Text))
}

// Fold maps a character to the one that stands for all characters equal to it. Functions that
// search in text use it, because it keeps the positions of characters.
func (c Collation) Fold(r rune) rune {
	if c&IgnoreAccents != 0 && r >= utf8.RuneSelf {
		var buf [utf8.UTFMax]byte
		if parts := norm.NFD.Properties(utf8.AppendRune(buf[:0], r)).Decomposition(); parts != nil {
			r, _ = utf8.DecodeRune(parts)
		}
		if i := slices.Index(strokedLetters, unicode.ToLower(r)); i >= 0 {
			r = rune("odlh"[i])
		}
	}
	if c&IgnoreCase != 0 {
		r = unicode.ToLower(unicode.ToUpper(r))
	}
	return r
}

// strokedLetters have an accent that Unicode does not decompose.
var strokedLetters = []rune("øđłħ")

var expansions = map[rune]string{'ß': "ss", 'æ': "ae", 'œ': "oe", 'ﬁ': "fi", 'ﬂ': "fl"}

// asciiWeights orders ASCII like the Unicode Collation Algorithm: white space, punctuation
// and symbols come before digits and letters.
var asciiWeights = func() (weights [utf8.RuneSelf]byte) {
	const order = " _-,;:!?.'\"()[]{}@*/\\&#%`^+<=>|~$0123456789abcdefghijklmnopqrstuvwxyz"
	for c := range weights {
		weights[c] = byte(c)
	}
	for i := range len(order) {
		weights[order[i]] = byte(' ' + i)
	}
	return weights
}()

// appendKey appends a key that compares bytewise as s does under the collation.
func (c Collation) appendKey(f *Frame, dst []byte, s string) []byte {
	if c&PadSpace != 0 {
		s = strings.TrimRight(s, " ")
	}
	if c&IgnoreCase == 0 {
		return append(dst, s...)
	}
	for i, r := range s {
		if i%bytesPerTick == 0 && !f.Tick() {
			break
		}
		switch r = c.Fold(r); {
		case r < utf8.RuneSelf:
			dst = append(dst, asciiWeights[r])
		case c&IgnoreAccents != 0 && unicode.Is(unicode.Mn, r):
		case c&IgnoreAccents != 0 && expansions[r] != "":
			dst = c.appendKey(f, dst, expansions[r])
		case unicode.In(r, unicode.S, unicode.P, unicode.Z): // after those of ASCII, before digits
			dst = utf8.AppendRune(append(dst, asciiWeights['$']), r)
		default:
			dst = utf8.AppendRune(dst, r)
		}
	}
	return dst
}

// collationKey returns the key of a text under a collation.
func collationKey(e *Expr, c Collation) *Expr {
	if c == Binary {
		return e
	}
	return cast(e, Bytes, "key "+c.String(), func(f *Frame, v value.Value) value.Value {
		return value.NewString(value.Bytes, string(c.appendKey(f, nil, v.Str())))
	})
}
