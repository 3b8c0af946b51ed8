package httpcall

// This test is in the package so that it can check URLs without connecting.

import (
	"net/url"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// FuzzBuildURL checks that a value stays one path segment and one query value.
func FuzzBuildURL(f *testing.F) {
	for _, seed := range []string{"a b", "a/b", "..", "../x", "%2e%2e", "", "?x=1&y#z", "@other.test", "${key}", "é\x00\\"} {
		f.Add(seed)
	}
	call := &ast.FlowCall{URL: "https://example.com/a b/", URLRest: []ast.URLPart{{Value: "v"}, {Text: "/end?key=${key}&q="}, {Value: "v"}}}
	f.Fuzz(func(t *testing.T, v string) {
		address, err := buildURL(call, func(string) (string, error) { return v, nil }, func(string) (string, error) { return "k&=", nil })
		if err != nil {
			return
		}
		u, err := url.Parse(address)
		if err != nil {
			t.Fatal(err)
		}
		if u.Host != "example.com" || u.Path != "/a b/"+v+"/end" || strings.Count(u.EscapedPath(), "/") != 3 ||
			strings.Contains(u.Path, "/../") || v == "" || len(u.Query()) != 2 || u.Query().Get("q") != v || u.Query().Get("key") != "k&=" {
			t.Errorf("%q gives %s", v, u)
		}
	})
}
