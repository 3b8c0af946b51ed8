// Package substr searches strings in linear time, for any input. It has no state.
//
// For a long substring, package strings compares hashes with a fixed base. A caller can choose a
// substring whose hash matches at every position, and one search then takes hours and can't be
// cancelled. This package uses the same method (Rabin-Karp) with a random base.
package substr

import (
	"math/bits"
	"math/rand/v2"
	"strings"
)

// short is the length up to which a comparison at every position is cheap enough.
const short = 256

// Index is like strings.Index.
func Index(s, sub string) int {
	if len(sub) <= short {
		return strings.Index(s, sub)
	}
	return search(s, sub, false)
}

// LastIndex is like strings.LastIndex.
func LastIndex(s, sub string) int {
	if len(sub) <= short {
		return strings.LastIndex(s, sub)
	}
	return search(s, sub, true)
}

// Count is like strings.Count.
func Count(s, sub string) (n int) {
	if len(sub) <= short {
		return strings.Count(s, sub)
	}
	for at := Index(s, sub); at >= 0; at = Index(s, sub) {
		s, n = s[at+len(sub):], n+1
	}
	return n
}

// Replace replaces the first n occurrences of old in s. There must be at least that many.
func Replace(s, old, replacement string, n int) string {
	if len(old) <= short {
		return strings.Replace(s, old, replacement, n)
	}
	var out strings.Builder
	out.Grow(len(s) + n*(len(replacement)-len(old)))
	for range n {
		at := Index(s, old)
		out.WriteString(s[:at])
		out.WriteString(replacement)
		s = s[at+len(old):]
	}
	out.WriteString(s)
	return out.String()
}

const prime = 1<<61 - 1

// mulAdd returns a*b + c modulo prime. All three must be at most prime.
func mulAdd(a, b, c uint64) uint64 {
	hi, lo := bits.Mul64(a, b)
	return (hi<<3 + lo>>61 + lo&prime + c) % prime
}

func search(s, sub string, backward bool) int {
	n := len(sub)
	if n > len(s) {
		return -1
	}
	byteAt := func(text string, i int) uint64 {
		if backward {
			i = len(text) - 1 - i
		}
		return uint64(text[i])
	}
	base := rand.Uint64N(prime)
	want, hash, power := uint64(0), uint64(0), uint64(1)
	for i := range n {
		want, hash = mulAdd(want, base, byteAt(sub, i)), mulAdd(hash, base, byteAt(s, i))
		power = mulAdd(power, base, 0)
	}
	for i := 0; ; i++ {
		start := i
		if backward {
			start = len(s) - n - i
		}
		if hash == want && s[start:start+n] == sub {
			return start
		}
		if i+n == len(s) {
			return -1
		}
		hash = mulAdd(hash, base, mulAdd(prime-power, byteAt(s, i), byteAt(s, i+n)))
	}
}
