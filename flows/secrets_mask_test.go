package flows

import (
	"encoding/json"
	"html"
	"net/url"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestRedact_escapes(t *testing.T) {
	v := secretValues{used: map[string]string{"key": `a/b+c="é😀`}}
	for _, form := range []string{
		`a/b+c="é😀`, `a\/b\u002Bc\u003d\"\u00e9\ud83d\ude00`, `a\\/b\\u002bc=\\\"é😀`, `a/b+c=\"\u00c3\u00a9😀`,
		`a%2fb%2Bc%3D%22%C3%A9😀`, `a&#x2F;b&#43;c=&quot;é😀`,
	} {
		if got := v.redact(`a\ `+form+form+" a/b", 1); got != `a\ ${key}${key} a/b` {
			t.Errorf("%s: %s", form, got)
		}
	}
}

func FuzzRedact(f *testing.F) {
	f.Add(`s\/e c%41&amp;\\"\u0041<` + "\n")
	f.Fuzz(func(t *testing.T, secret string) {
		if secret == "" || len(secret) > 40 || !utf8.ValidString(secret) {
			return
		}
		v := secretValues{used: map[string]string{"key": secret}}
		quoted, _ := json.Marshal(secret)
		for _, form := range []string{secret, string(quoted[1 : len(quoted)-1]), url.QueryEscape(secret), html.EscapeString(secret)} {
			if got := v.redact(form, 1); !strings.HasPrefix(got, "${key}") {
				t.Errorf("%q as %q: %q", secret, form, got)
			}
		}
	})
}
