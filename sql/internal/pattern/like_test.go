package pattern_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/sql/internal/pattern"
)

// naiveLike is LIKE by its definition, on lists of characters or bytes.
func naiveLike(text, pat []string, escape string) bool {
	if len(pat) == 0 {
		return len(text) == 0
	}
	switch {
	case pat[0] == escape:
		if len(pat) > 1 {
			pat = pat[1:]
		}
	case pat[0] == "%":
		return naiveLike(text, pat[1:], escape) || len(text) > 0 && naiveLike(text[1:], pat, escape)
	case pat[0] == "_":
		return len(text) > 0 && naiveLike(text[1:], pat[1:], escape)
	}
	return len(text) > 0 && text[0] == pat[0] && naiveLike(text[1:], pat[1:], escape)
}

func split(s string, bytes bool) []string {
	if !bytes {
		return strings.Split(s, "")
	}
	out := make([]string, len(s))
	for i := range out {
		out[i] = s[i : i+1]
	}
	return out
}

func checkLike(t *testing.T, text, pat string, escape rune, bytes bool) {
	t.Helper()
	got := pattern.CompileLike(pat, escape, bytes).Match(text, nil)
	if !bytes && (!utf8.ValidString(text) || !utf8.ValidString(pat)) {
		return // the answer is unspecified
	}
	if want := naiveLike(split(text, bytes), split(pat, bytes), string(escape)); got != want {
		t.Fatalf("%q LIKE %q ESCAPE %q (bytes: %v) = %v, want %v", text, pat, escape, bytes, got, want)
	}
	if prefix := pattern.LikePrefix(pat, escape); got && !strings.HasPrefix(text, prefix) {
		t.Fatalf("%q matches %q but does not start with its prefix %q", text, pat, prefix)
	}
}

func randomText(r *rand.Rand, parts []string, most int) string {
	var b strings.Builder
	for range r.IntN(most + 1) {
		b.WriteString(parts[r.IntN(len(parts))])
	}
	return b.String()
}

func TestLike_AgreesWithDefinition(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for i := range 200_000 {
		letters := []string{"a", "a", "a", "b", "é", "日", "%", "_", `\`}
		if i%3 == 0 {
			letters = []string{"a", "a", "\xfd", "\xfe", "\xff", "\xc3"}
		}
		pat := randomText(r, append(letters, "%", "%", "%", "_", "_"), 6)
		checkLike(t, randomText(r, letters, 6), pat, []rune{'\\', '\\', '%', 'b', pattern.NoEscape}[r.IntN(5)], i%2 == 0)
	}
}

func FuzzLike(f *testing.F) {
	f.Add("größe", `%r_ß\e%`, false)
	f.Add("a\xfe\xff", "_\xfe%\xff", true)
	f.Fuzz(func(t *testing.T, text, pat string, bytes bool) {
		if len(text) <= 20 && len(pat) <= 10 { // the model takes exponential time
			checkLike(t, text, pat, pattern.DefaultEscape, bytes)
		}
	})
}

func TestLikePrefix(t *testing.T) {
	for pat, want := range map[string]string{"": "", "abc": "abc", "ab%c": "ab", "é_": "é", "%a": "", `a\%b%`: "a%b", `a\`: `a\`} {
		if got := pattern.LikePrefix(pat, pattern.DefaultEscape); got != want {
			t.Errorf("LikePrefix(%q) = %q, want %q", pat, got, want)
		}
	}
}

// stopAfter returns a tick function that returns false from its nth call on, and its count of calls.
func stopAfter(n int) (tick func() bool, calls *int) {
	calls = new(int)
	return func() bool { *calls++; return *calls < n }, calls
}

func TestLike_StopsWhenCancelled(t *testing.T) {
	like := pattern.CompileLike("%"+strings.Repeat("a_", 10_000)+"b%", pattern.DefaultEscape, false)
	tick, calls := stopAfter(1000)
	if like.Match(strings.Repeat("a", 1_000_000)+"b", tick) || *calls != 1000 {
		t.Errorf("the match was not stopped at the 1000th tick: %d ticks", *calls)
	}
}

func TestLike_DoesNotAllocate(t *testing.T) {
	for _, pat := range []string{"%refund%", "a%", "%d", "%r_fund%", "a refund"} {
		like := pattern.CompileLike(pat, pattern.DefaultEscape, false)
		matched := false
		if n := testing.AllocsPerRun(10, func() { matched = like.Match("a refund", nil) }); n > 0 || !matched {
			t.Errorf("%q: matched = %v with %v allocations", pat, matched, n)
		}
	}
}
