package collation_test

import (
	"hash/crc32"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/sql/internal/collation"
)

var caseInsensitive = []string{"utf8mb4_0900_ai_ci", "utf8mb4_0900_as_ci", "utf8mb4_unicode_ci",
	"utf8mb4_unicode_520_ci", "utf8mb4_general_ci"}

func mustParse(t testing.TB, name string, version uint8) collation.Rules {
	t.Helper()
	rules, ok := collation.Parse(name, version)
	if !ok {
		t.Fatalf("%s is unknown", name)
	}
	return rules
}

func TestKey_Orders(t *testing.T) {
	for _, c := range []struct {
		name    string
		version uint8
		order   string
	}{
		{"utf8mb4_0900_ai_ci", 0, "_<€<1<a=A=á=Á=a\u0301<a <ss=ß=ẞ<z=Ž<и=И<й=Й<कल<कुल"},
		{"utf8mb4_unicode_ci", 0, "a=A =á  <a b<b"},
		{"utf8mb4_0900_as_ci", 0, "a=A<á=Á"},
		{"utf8mb4_bin", 0, "A=A <a"},
		{"utf8mb4_0900_bin", 1, "A<A <a"},
		{"utf8mb4_0900_ai_ci", 1, "_<🍣<€<1=①<a=Ａ=á=a\u200b<a <i=İ<iz<ı<j<ss=ß<е=ё<є<ж<가<か=カ<中"},
		{"utf8mb4_0900_as_ci", 1, "a=A<á=Á=a\u0301<à<ab<áb<ac<ss<ß=ẞ<z"},
		{"utf8mb4_unicode_ci", 1, "a=A =á\u00a0<ae<az<æ<b<ss=ß<中<🍣<🍺"},
		{"utf8mb4_unicode_520_ci", 1, "ae=æ<o=ø<🍣<🍺"},
		{"utf8mb4_general_ci", 1, "1<a=Á <s=ß<ss<z<[<_<æ=Æ<€<🍣<🍺"},
	} {
		rules, previous := mustParse(t, c.name, c.version), ""
		for class := range strings.SplitSeq(c.order, "<") {
			equal := strings.Split(class, "=")
			key := rules.Key(equal[0])
			for _, s := range equal {
				if rules.Key(s) != key || key <= previous {
					t.Errorf("%s, version %d: %q is out of place in %s", c.name, c.version, s, c.order)
				}
			}
			previous = key
		}
	}
}

// Keys are stored, so a new version of Unicode in Go or in x/text must not change them. If this
// test fails after an upgrade, make approximateFold, isAccent and isSymbol treat the new characters
// as before.
func TestKey_IsStable(t *testing.T) {
	sum := crc32.NewIEEE()
	for _, rules := range []collation.Rules{collation.IgnoreCase, collation.Flags} {
		for c := rune(0); c < 0x30000; c++ {
			key := rules.Key(string(c))
			if sum.Write([]byte(key + "\xff")); rules.Key(rules.Text(key)) != key {
				t.Errorf("the key of %U does not survive Text", c)
			}
		}
	}
	if got := sum.Sum32(); got != 0x50415ffb {
		t.Errorf("the checksum of all keys is %#x", got)
	}
}

func TestKey_IsStableInVersion1(t *testing.T) {
	sum := crc32.NewIEEE()
	for _, name := range caseInsensitive {
		rules := mustParse(t, name, 1)
		for c := rune(0); c <= utf8.MaxRune; c++ {
			if !utf8.ValidRune(c) || c > 0x30000 && c%61 != 0 { // almost all of these are unassigned
				continue
			}
			key := rules.Key(string(c))
			sum.Write([]byte(key + "\xff"))
			if rules.Key(rules.Text(key)) != key || rules.Key(string(rules.Fold(c))) != key {
				t.Fatalf("%s: the key of %U does not survive Text or Fold", name, c)
			}
		}
	}
	if got := sum.Sum32(); got != 0xa2dadc1c {
		t.Errorf("the checksum of all keys is %#x", got)
	}
}

func TestPrefix_CountsCharacters(t *testing.T) {
	for _, name := range caseInsensitive {
		rules := mustParse(t, name, 1)
		for _, s := range []string{"€10€", "été à", "한국어다", "ıŋ🍣中𠀀x"} {
			for n, runes := 1, []rune(s); n <= len(runes); n++ {
				want := rules.Key(string(runes[:n]))
				if got := rules.Prefix(rules.Key(s), n); got != want {
					t.Errorf("%s: %d characters of %q give %q, want %q", name, n, s, got, want)
				}
			}
		}
	}
}

func FuzzKey(f *testing.F) {
	f.Add("$€ Straße \u0301", "Æ")
	f.Add("\u0301é한\t\u2028", "\u1100\U00017000")
	f.Add("a\tb", "a  c")
	f.Fuzz(func(t *testing.T, s, suffix string) {
		all := []collation.Rules{collation.Flags}
		for _, name := range caseInsensitive {
			all = append(all, mustParse(t, name, 1))
		}
		for _, rules := range all {
			key := rules.Key(s)
			if !utf8.ValidString(key) || rules.Key(rules.Text(key)) != key {
				t.Errorf("%v: %q has the key %q", rules, s, key)
			}
			weights := rules.Trim(string(rules.AppendWeights(nil, s)))
			if utf8.ValidString(s) && !strings.HasPrefix(rules.Key(s+suffix), weights) { // for LIKE
				t.Errorf("%v: the key of %q does not start with that of %q", rules, s+suffix, s)
			}
			low, high := min(key, rules.Key(suffix)), max(key, rules.Key(suffix))
			if prefix := rules.Prefix(high, 3); prefix < rules.LeastPrefix(low, 3) || prefix > high {
				t.Errorf("%v: the prefix %q is outside the range from %q to %q", rules, prefix, low, high)
			}
		}
	})
}
