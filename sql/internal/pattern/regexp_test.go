package pattern_test

import (
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/internal/pattern"
)

func mustCompile(t *testing.T, pat, matchType string) *pattern.Regexp {
	t.Helper()
	re, err := pattern.CompileRegexp(pat, matchType)
	if err != nil {
		t.Fatalf("%.60q: %v", pat, err)
	}
	return re
}

// checkRegexp compares all matches with those of package regexp.
func checkRegexp(t *testing.T, text, pat string) {
	t.Helper()
	re, err := pattern.CompileRegexp(pat, "")
	model, modelErr := regexp.Compile(pat)
	if err != nil || modelErr != nil {
		if err != nil && modelErr == nil && pat != "" && !strings.Contains(err.Error(), "too complex") {
			t.Fatalf("%q: %v", pat, err)
		}
		return
	}
	var got [][]int
	if err := re.Each(text, re.Groups(), nil, func(m []int) bool { got = append(got, slices.Clone(m)); return true }); err != nil {
		return // too many groups
	}
	want := model.FindAllStringSubmatchIndex(text, -1)
	if !reflect.DeepEqual(got, want) || re.Match(text, nil) != (want != nil) {
		t.Fatalf("%q in %q: got %v (Match: %v), want %v", pat, text, got, re.Match(text, nil), want)
	}
}

func TestRegexp_AgreesWithStandardLibrary(t *testing.T) {
	parts := strings.Fields(`a a b ab 1 → . * + ? *? | ( ) (a|b) (a*) (|a) (?:ab)+ {2} {0,2} ^ $ (?m) (?s) (?i) \b \B \w \W \d \s
		[ab] [^a] []a] [\d-] [\w-a] [^\D] [[:alpha:]] [[:^digit:]b] [[:xdigit:]] \Q[\w\E \\ \z`)
	r := rand.New(rand.NewPCG(3, 4))
	for range 4000 {
		pat := randomText(r, parts, 6)
		for range 4 { // the classes agree on these characters
			checkRegexp(t, randomText(r, []string{"a", "a", "b", "A", "1", " ", "\n", "→", "-", "]", "\xff"}, 8), pat)
		}
	}
}

func FuzzRegexp(f *testing.F) {
	f.Add("ab ab", `\b(a|ab)(b*)`)
	f.Add("x-1", `[^\W\d]+|[[:punct:]]`)
	f.Fuzz(func(t *testing.T, text, pat string) {
		// Outside ASCII, and for the vertical tab, the classes differ on purpose.
		if len(text) < 200 && len(pat) < 200 && !strings.ContainsFunc(text, func(r rune) bool { return r > '~' || r == '\v' }) {
			checkRegexp(t, text, pat)
		}
	})
}

func TestRegexp_KnowsUnicode(t *testing.T) {
	for _, c := range []struct {
		text, pattern, matchType string
		want                     bool
	}{
		{"Größe", `^[[:alpha:]]+$`, "", true}, {"Größe", `^\w+$`, "", true}, {"हिन्दी", `^\w+$`, "", true},
		{"é", `\bé\b`, "", true}, {"café", `caf\b`, "", false}, {"café", `caf\B`, "", true},
		{"٣", `\d`, "", true}, {"٣", `\D`, "", false}, {"\u00a0", `\s`, "", true}, {"é", `[\W]`, "", false},
		{"é", `[^\W\d]`, "", true}, {"É", `[[:upper:]]`, "", true}, {"É", `[[:lower:]]`, "", false},
		{"É", `é`, "i", true}, {"É", `é`, "ic", false}, {"a\nb", `^b`, "m", true}, {"a\nb", `a.b`, "n", true},
		{"a\nb", `a.b`, "", false}, {`\w`, `^\\w$`, "", true},
	} {
		if got := mustCompile(t, c.pattern, c.matchType).Match(c.text, nil); got != c.want {
			t.Errorf("%q in %q with %q = %v, want %v", c.pattern, c.text, c.matchType, got, c.want)
		}
	}
}

func TestCompileRegexp_Errors(t *testing.T) {
	for _, c := range []struct{ pattern, matchType, want string }{
		{"", "", "must not be empty"}, {"a", "ixi", "invalid match type"}, {"a(?=b)", "", "look-ahead"}, {`(a)\1`, "", "back-references"},
		{`(\w`, "i", `missing closing ): (\w`}, {strings.Repeat("a", 40_000), "", "must not be longer"},
		{strings.Repeat("a{1000}", 100), "", "too complex"}, {strings.Repeat(`\w`, 1000), "", "too complex"},
		{strings.Repeat(`[B-\x{1E942}]`, 100), "i", "too complex"},
	} {
		_, err := pattern.CompileRegexp(c.pattern, c.matchType)
		if err == nil || fault.CodeOf(err) != fault.InvalidSQL || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.40q: got %v, want INVALID_SQL with %q", c.pattern, err, c.want)
		}
	}
}

func TestRegexp_StopsWhenCancelled(t *testing.T) {
	text := strings.Repeat("ab", 2_000_000) + "c"
	tick, calls := stopAfter(1000)
	if mustCompile(t, strings.Repeat("(a|b)?", 500)+"c", "").Match(text, tick) || *calls != 1000 {
		t.Errorf("Match was not stopped at the 1000th tick: %d ticks", *calls)
	}
	for _, pat := range []string{"a", "a.*x|a", "x*"} { // many matches, which may each read the whole text
		tick, calls = stopAfter(1000)
		err := mustCompile(t, pat, "").Each(text, 0, tick, func([]int) bool { return true })
		if err != nil || *calls != 1000 {
			t.Errorf("%q: Each was not stopped at the 1000th tick: %d ticks, error %v", pat, *calls, err)
		}
	}
}

func TestRegexp_EachLimitsItsMemory(t *testing.T) {
	re := mustCompile(t, strings.Repeat("(a)?", 2000), "")
	if err := re.Each("a", re.Groups(), nil, func([]int) bool { return true }); fault.CodeOf(err) != fault.InvalidSQL {
		t.Errorf("got %v, want INVALID_SQL", err)
	}
}
