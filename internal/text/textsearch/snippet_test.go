package textsearch_test

import (
	"html"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestSnippet(t *testing.T) {
	const story = "A fox came first. Then nothing happened for a long time. At last the brown fox was running home, and slept."
	for _, c := range []struct {
		text, query string
		length      int
		want        string
	}{
		{story, "runs fox", 30, "…brown <mark>fox</mark> was <mark>running</mark> home,…"},
		{story, "fox", 20, "A <mark>fox</mark> came first.…"},
		{story, "slept", 20, "…home, and <mark>slept</mark>."},
		{story, "absent", 14, "A fox came…"},
		{story, "happened", 4, "…<mark>happ</mark>…"},
		{"abcdefghij", "", 4, "abcd…"},
		{"", "a", 4, ""},
		{`<b onclick="x">Tom's</b> & <mark>`, "tom amp mark", 99,
			"&lt;b onclick=&#34;x&#34;&gt;<mark>Tom</mark>&#39;s&lt;/b&gt; &amp; &lt;<mark>mark</mark>&gt;"},
		{"Running to the CAFÉ", `+runn* +"cafe"`, 99, "<mark>Running</mark> to the <mark>CAFÉ</mark>"},
		{"私は東京都に住む猫です", "東京都 猫", 99, "私は<mark>東京都</mark>に住む<mark>猫</mark>です"},
		{"私は東京都に住む猫です", "東京都", 5, "…は<mark>東京都</mark>に…"},
		{"a\xffb", "b", 9, "a\ufffd<mark>b</mark>"},
	} {
		if got := analyzer(t, "").Highlight(c.query).Snippet(c.text, c.length); got != c.want {
			t.Errorf("%q for %q:\n got %s\nwant %s", c.text, c.query, got, c.want)
		}
	}
}

func FuzzSnippet(f *testing.F) {
	f.Add(message, "keys load*", uint8(30))
	f.Add("<a href='x'>東京\u0301都</a>   &amp; ", "東 amp", uint8(3))
	f.Fuzz(func(t *testing.T, text, query string, length uint8) {
		snippet := analyzer(t, "").Highlight(query).Snippet(text, int(length)+1)
		escaped := strings.NewReplacer("<mark>", "", "</mark>", "").Replace(snippet)
		if strings.ContainsAny(escaped, `<>"'`) || !utf8.ValidString(snippet) ||
			strings.Count(snippet, "<mark>") != strings.Count(snippet, "</mark>") {
			t.Fatalf("unsafe: %q", snippet)
		}
		plain := strings.Trim(html.UnescapeString(escaped), "…")
		if !strings.Contains(strings.ToValidUTF8(text, "\ufffd"), plain) || utf8.RuneCountInString(plain) > int(length)+1 {
			t.Fatalf("not an excerpt of %d characters: %q", int(length)+1, snippet)
		}
	})
}
