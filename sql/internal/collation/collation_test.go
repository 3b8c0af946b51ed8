package collation_test

import (
	"hash/crc32"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/sql/internal/collation"
)

func TestKey_Orders(t *testing.T) {
	for name, order := range map[string]string{
		"utf8mb4_0900_ai_ci": "_<€<1<a=A=á=Á=a\u0301<a <ss=ß=ẞ<z=Ž<и=И<й=Й<कल<कुल",
		"utf8mb4_unicode_ci": "a=A =á  <a b<b",
		"utf8mb4_0900_as_ci": "a=A<á=Á",
		"utf8mb4_bin":        "A=A <a",
		"utf8mb4_0900_bin":   "A<A <a",
	} {
		rules, ok := collation.Parse(name)
		previous := ""
		for class := range strings.SplitSeq(order, "<") {
			equal := strings.Split(class, "=")
			key := rules.Key(equal[0])
			for _, s := range equal {
				if !ok || rules.Key(s) != key || key <= previous {
					t.Errorf("%s: %q is out of place in %s", name, s, order)
				}
			}
			previous = key
		}
	}
}

// Keys are stored, so a new version of Unicode in Go or in x/text must not change them. If this
// test fails after an upgrade, make Fold, isAccent and isSymbol treat the new characters as before.
func TestKey_IsStable(t *testing.T) {
	sum := crc32.NewIEEE()
	for _, rules := range []collation.Rules{collation.IgnoreCase, collation.All} {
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

func FuzzKey(f *testing.F) {
	f.Add("$€ Straße \u0301", "Æ")
	f.Fuzz(func(t *testing.T, s, suffix string) {
		rules := collation.All
		key := rules.Key(s)
		if !utf8.ValidString(key) || rules.Key(rules.Text(key)) != key {
			t.Errorf("%q has the key %q", s, key)
		}
		if utf8.ValidString(s) && !strings.HasPrefix(rules.Key(s+suffix), key) { // LIKE relies on it
			t.Errorf("the key of %q does not start with that of %q", s+suffix, s)
		}
	})
}
