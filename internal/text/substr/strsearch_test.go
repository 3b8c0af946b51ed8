package substr_test

import (
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/text/substr"
)

func FuzzSearch_agreesWithStrings(f *testing.F) {
	for _, seed := range [][2]string{
		{"abcabc", "bc"}, {"aaaaa", "aa"}, {"ab", "ab"}, {"a", "ab"}, {"abc", "d"}, {"\xff\x00\xff", "\xff"}, {"ab", ""},
	} {
		f.Add(seed[0], seed[1])
	}
	stretch := func(s string) string {
		var out []byte
		for i := range len(s) {
			out = append(out, strings.Repeat(s[i:i+1], 300)...)
		}
		return string(out)
	}
	f.Fuzz(func(t *testing.T, text, part string) {
		for _, pair := range [][2]string{{text, part}, {stretch(text), stretch(part)}} {
			s, sub := pair[0], pair[1]
			n := strings.Count(s, sub)
			got := [...]int{substr.Index(s, sub), substr.LastIndex(s, sub), substr.Count(s, sub)}
			if want := [...]int{strings.Index(s, sub), strings.LastIndex(s, sub), n}; got != want {
				t.Errorf("the first, last and number of %q in %q are %v, want %v", part, text, got, want)
			}
			if substr.Replace(s, sub, "x", n) != strings.ReplaceAll(s, sub, "x") {
				t.Errorf("replacing %q in %q gives another text", part, text)
			}
		}
	})
}

// A Thue-Morse word and its complement have the same hash modulo 2^32 for every odd base.
func TestSearch_isLinearForCollidingHashes(t *testing.T) {
	a, b := "a", "b"
	for range 7 {
		a, b = a+b, b+a
	}
	half := strings.Repeat(a, 1<<15)
	text, sub := strings.Repeat(half, 4), half+b
	began := time.Now()
	if first, last := substr.Index(text, sub), substr.LastIndex(text, sub); first != -1 || last != -1 {
		t.Errorf("found at %d and %d", first, last)
	}
	if took := time.Since(began); took > 10*time.Second {
		t.Errorf("the searches took %v", took)
	}
}
