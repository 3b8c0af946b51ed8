package apply

import "testing"

func FuzzRank(f *testing.F) {
	edges := []string{"", "\x00", "/", "0", "09", "9", "9f", "9g", ":", "`", "a", "a0", "f", "ff", "g", "\xff",
		"0123456789abcdef", "0123456789abcdeg0"}
	for _, a := range edges {
		f.Add(a, "9"+a)
	}
	f.Fuzz(func(t *testing.T, x, y string) {
		for _, other := range append([]string{y}, edges...) {
			if a, b := min(x, other), max(x, other); rank(a) > rank(b) {
				t.Errorf("%q is before %q, but their ranks are %x and %x", a, b, rank(a), rank(b))
			}
		}
	})
}
