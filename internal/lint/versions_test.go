package lint_test

import (
	"regexp"
	"testing"
)

func TestClients_haveTheVersionOfTheChangelog(t *testing.T) {
	first := func(name, pattern string) string {
		m := regexp.MustCompile(pattern).FindStringSubmatch(read(t, name))
		if m == nil {
			t.Fatalf("%s has no version", name)
		}
		return m[1]
	}
	want := first("CHANGELOG.md", `(?m)^## (\d+\.\d+\.\d+)`)
	for _, name := range []string{
		"sdk/typescript/package.json", "sdk/typescript/package-lock.json", "sdk/python/pyproject.toml",
		"sdk/dart/pubspec.yaml",
	} {
		if got := first(name, `\bversion"?(?::| =) "?(\d+\.\d+\.\d+)`); got != want {
			t.Errorf("%s has version %s; set it to %s, as in CHANGELOG.md", name, got, want)
		}
	}
}
