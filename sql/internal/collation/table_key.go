package collation

// This file encodes weights as the characters of a key, so that their order is that of the bytes.
//
// The code of a weight is a leading character, and sometimes a continuation. Every continuation is
// greater than every leading character, so a code with one sorts after all keys that start with
// the same code without it. That leaves single bytes for ASCII, although thousands of weights lie
// between those of its characters.
//
// Accents are a second part of the key, after a separator. It has a space for each weight, followed
// by that weight's accents, and no trailing spaces.

import (
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	accentSeparator = "\x01"
	noAccent        = ' '

	afterASCII       = 0x80    // plus the distance from the weight of z
	beforeHan        = 0x5000  // plus the upper bits of an implicit weight
	hanOffset        = 0x1000  // plus the code point of a common Han character
	afterHan         = 0xB000  // plus the upper bits of an implicit weight
	listedSuffix     = 0xE000  // a continuation: plus a weight below that of z
	implicitSuffix   = 0x10000 // a continuation: plus the lower 15 bits of an implicit weight
	firstCommonHan   = 0x4E00
	lastCommonHan    = 0x9FFF
	commonHanWeights = 0xFB40 << 15 // plus the code point
)

// assignCodes numbers the weights of ASCII so that a space remains a space.
func (t *table) assignCodes() {
	var room [maxWeights]weight
	if t.general {
		for c := range rune(utf8.RuneSelf) {
			t.asciiCodes[c] = byte(t.lookup(&room, c)[0])
		}
		return
	}
	for c := range rune(utf8.RuneSelf) {
		t.asciiWeights = append(t.asciiWeights, t.lookup(&room, c)...)
	}
	slices.Sort(t.asciiWeights)
	t.asciiWeights = slices.Compact(t.asciiWeights)
	t.asciiBase = ' ' - byte(slices.Index(t.asciiWeights, t.lookup(&room, ' ')[0]))
	for c := range rune(utf8.RuneSelf) {
		for _, w := range t.lookup(&room, c) {
			t.asciiCodes[c] = t.appendCode(nil, w)[0]
		}
	}
	if len(t.lookup(&room, '가')) > 1 {
		t.firstJamo, _ = utf8.DecodeRuneInString(t.characterKey('\u1161', false))
		t.lastJamo, _ = utf8.DecodeRuneInString(t.characterKey('\u11C2', false))
	}
}

func (t *table) appendCode(dst []byte, w weight) []byte {
	switch z := t.asciiWeights[len(t.asciiWeights)-1]; {
	case w <= z:
		i, isASCII := slices.BinarySearch(t.asciiWeights, w)
		if isASCII {
			return append(dst, t.asciiBase+byte(i))
		}
		return utf8.AppendRune(append(dst, t.asciiBase+byte(i)-1), listedSuffix+rune(w))
	case w < firstImplicit:
		return utf8.AppendRune(dst, afterASCII+rune(w-z))
	case w < commonHanWeights+firstCommonHan:
		dst = utf8.AppendRune(dst, beforeHan+rune((w-firstImplicit)>>15))
	case w <= commonHanWeights+lastCommonHan:
		return utf8.AppendRune(dst, hanOffset+rune(w-commonHanWeights))
	default:
		dst = utf8.AppendRune(dst, afterHan+rune((w-firstImplicit)>>15))
	}
	return utf8.AppendRune(dst, implicitSuffix+rune(w&0x7FFF))
}

// decodeImplicit returns the implicit weight that code stands for, or 0.
func decodeImplicit(code string) weight {
	lead, size := utf8.DecodeRuneInString(code)
	suffix, _ := utf8.DecodeRuneInString(code[size:])
	switch {
	case lead >= hanOffset+firstCommonHan && lead <= hanOffset+lastCommonHan:
		return commonHanWeights + weight(lead-hanOffset)
	case suffix < implicitSuffix:
		return 0
	case lead >= afterHan:
		lead -= afterHan
	default:
		lead -= beforeHan
	}
	return firstImplicit + weight(lead)<<15 + weight(suffix-implicitSuffix)
}

func (t *table) appendWeights(dst []byte, s string) []byte {
	for s != "" {
		if dst, s = t.appendASCII(dst, s); s != "" {
			c, size := utf8.DecodeRuneInString(s)
			dst, s = t.appendCodes(dst, c), s[size:]
		}
	}
	return dst
}

// appendASCII appends the codes of the leading bytes of s that have one, and returns the rest.
func (t *table) appendASCII(dst []byte, s string) (_ []byte, rest string) {
	start := len(dst)
	dst = slices.Grow(dst, len(s))
	codes := dst[start : start+len(s)]
	for i := range codes {
		if codes[i] = t.asciiCodes[s[i]]; codes[i] == 0 {
			return dst[:start+i], s[i:]
		}
	}
	return dst[:start+len(s)], ""
}

func (t *table) appendCodes(dst []byte, c rune) []byte {
	var room [maxWeights]weight
	for _, w := range t.lookup(&room, c) {
		if t.general {
			dst = utf8.AppendRune(dst, rune(w))
		} else if w >= firstListed {
			dst = t.appendCode(dst, w)
		}
	}
	return dst
}

func (t *table) appendAccents(dst []byte, s string) []byte {
	var room [maxWeights]weight
	for _, c := range s {
		if c < utf8.RuneSelf && t.asciiCodes[c] != 0 {
			dst = append(dst, noAccent)
			continue
		}
		for _, w := range t.lookup(&room, c) {
			if w >= firstListed {
				w = noAccent
			}
			dst = utf8.AppendRune(dst, rune(w))
		}
	}
	return dst
}

func withAccents(weights, accents string) string {
	if accents = strings.TrimRight(accents, string(noAccent)); accents == "" {
		return weights
	}
	return weights + accentSeparator + accents
}

// cutCode removes the code of one weight from the first part of a key, which is not empty.
func cutCode(weights string) (code, rest string) {
	_, size := utf8.DecodeRuneInString(weights)
	if next, more := utf8.DecodeRuneInString(weights[size:]); next >= listedSuffix {
		size += more
	}
	return weights[:size], weights[size:]
}

func (t *table) text(key string, accented bool) string {
	if t.general {
		return strings.Map(func(c rune) rune { return t.fold(c, false) }, key)
	}
	var text strings.Builder
	weights, accents, _ := strings.Cut(key, accentSeparator)
	for weights != "" || accents != "" {
		accent, size := utf8.DecodeRuneInString(accents)
		if size > 0 && accent != noAccent {
			text.WriteRune(t.representative(accentSeparator+accents[:size], accented))
		} else if weights != "" {
			var code string
			code, weights = cutCode(weights)
			text.WriteRune(t.representative(code, accented))
		}
		accents = accents[size:]
	}
	return text.String()
}

func (t *table) prefix(key string, n int) string {
	weights, accents, _ := strings.Cut(key, accentSeparator)
	rest, count := weights, 0
	for ; rest != ""; count++ {
		if c, _ := utf8.DecodeRuneInString(rest); c < t.firstJamo || c > t.lastJamo {
			if n--; n < 0 {
				break
			}
		}
		_, rest = cutCode(rest)
	}
	for i, accent := range accents {
		if accent != noAccent {
			continue
		}
		if count--; count < 0 {
			accents = accents[:i]
			break
		}
	}
	return withAccents(weights[:len(weights)-len(rest)], accents)
}
