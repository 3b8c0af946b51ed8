package textsearch_test

import (
	"html"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/text/textsearch"
)

func latest(t testing.TB, language string) *textsearch.Analyzer {
	t.Helper()
	a, err := textsearch.For(language)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

const scotland = "🏴\U000e0067\U000e0062\U000e0073\U000e0063\U000e0074\U000e007f"

// These terms are stored in indexes. If one of them changes, it needs a new version.
func TestTokens_TermsOfVersion2(t *testing.T) {
	for _, c := range []struct{ language, text, want string }{
		{"", "The runners weren't RUNNING to Ann's", "the runner werent run to ann"},
		{"hungarian", "városból varosbol", "varosbol varos varosbol"},
		{"none", "getUserName max_rows __init__ a__b", "getusername get user name maxrows max rows init a b"},
		{"none", "HTTPServer URLs IPv6 utf8Decode 3D", "httpserver http server urls ipv6 utf8decode utf8 decode 3d"},
		{"", "JavaScript's ÉtéChaud", "javascript java script etechaud ete chaud"},
		{"none", strings.Repeat("aB", 40), strings.Repeat("ab", 32)},
		{"none", "C++17, c#; F# C+ c#m abc++ ASP.NET .network", "c++ 17 c# f# c c m abc asp .net net network"},
		{"", "lunch🍕? 👍🏽👍 ❤\ufe0f 🏽 ©", "lunch 🍕 👍 👍 ❤"},
		{"", "👩🏿\u200d💻 🇩🇪🇫🇷 🎉\u200d " + scotland, "👩💻 🇩🇪 🇫🇷 🎉 " + scotland},
		{"none", "\u06a9ت\u0640اب عل\u06cc ۱۲ ٣", "\u0643تاب عل\u064a 12 3"},
		{"none", "م\u06cc\u200cروم", "م\u064aروم م\u064a روم"},
		{"", "ガス ｶﾞｽ がす カス", "がす す がす す がす す かす す"},
	} {
		if got := terms(latest(t, c.language), c.text); got != c.want {
			t.Errorf("%s, %q: got %q, want %q", c.language, c.text, got, c.want)
		}
	}
	if _, err := textsearch.ForVersion("", textsearch.LatestVersion+1); !fault.Is(err, fault.Unsupported) {
		t.Errorf("a later version: %v", err)
	}
}

// queriesOf returns text as a query in each mode that accepts it.
func queriesOf(a *textsearch.Analyzer, text string) map[string]*textsearch.Query {
	all := map[string]*textsearch.Query{"natural": a.Natural(text), "typeahead": a.Typeahead(text)}
	if q, err := a.Boolean(text); err == nil {
		all["boolean"] = q
	}
	return all
}

func TestVersion2_WordsFindEachOther(t *testing.T) {
	for language, pairs := range map[string][]string{
		"hungarian": {"házban ház", "városból város", "könyvről könyv", "embertől ember", "városból varosbol", "városból varos"},
		"french":    {"café cafe", "mangées manger", "mangee mangé", "activités activite"},
		"spanish":   {"comió comer", "comió comio", "hablarán hablar", "informacion informaciones"},
		"italian":   {"parlerò parlare", "città citta"},
		"romanian":  {"lucrează lucrați", "lucrați lucrati"},
		"arabic":    {"المدرسة مدرسة", "\u06a9تاب ال\u0643تاب"},
		"english":   {"CAFÉ cafe", "résumés resume", "JavaScript javascript", "max_rows maxRows", "👍🏽 👍"},
		"none":      {"\u06a9تاب \u0643تاب", "عل\u064a عل\u06cc", "ねこ ネコ", "۱۴۰۳ 1403"},
	} {
		a := latest(t, language)
		for _, pair := range pairs {
			words := strings.Fields(pair)
			for i, word := range words {
				for mode, q := range queriesOf(a, word) {
					if !matches(t, a, q, words[1-i]) {
						t.Errorf("%s, %s: %s does not find %s", language, mode, word, words[1-i])
					}
				}
			}
		}
	}
}

func TestVersion2_Matches(t *testing.T) {
	a := latest(t, "")
	for _, c := range []struct {
		mode, query, text string
		want              bool
	}{
		{"natural", "user", "getUserName()", true},
		{"natural", "iPhone", "I think so", false},
		{"natural", "C++", "vitamin C and C#", false},
		{"natural", ".net", "a fishing net", false},
		{"natural", "net", "ASP.NET", true},
		{"natural", "🇩🇪", "🇸🇩🇪🇸", false},
		{"natural", "がす", "カス", false},
		{"boolean", "+C++ -C#", "C++ and C", true},
		{"boolean", "+YouTube", "you need a tube", false},
		{"boolean", "+userName", "get_user_name", true},
		{"boolean", `"learn JavaScript today"`, "learn javascript today", true},
		{"boolean", `"learn javascript today"`, "learn JavaScript today", true},
		{"boolean", `"learn java today"`, "learn JavaScript today", false},
		{"boolean", `"set max rows to"`, "set max_rows to 5", true},
		{"boolean", `"maxrows minrows now"`, "maxRows min_rows now", true},
		{"boolean", `"a b" -"b c" +"東京 c"`, "a b 東京 c", true},
		{"boolean", "getUs*", "getUserName", true},
		{"boolean", "http.net*", "http.network", true},
		{"typeahead", "lisbon fli", "flights to Lisbon", true},
		{"typeahead", "lis flight", "flights to Lisbon", false},
		{"typeahead", "porto fli", "flights to Lisbon", false},
		{"typeahead", "running", "she runs", true},
		{"typeahead", `-"(lisbon ~ +fl `, "flights to Lisbon", true},
		{"typeahead", `"(*`, "flights", false},
	} {
		if got := matches(t, a, queriesOf(a, c.query)[c.mode], c.text); got != c.want {
			t.Errorf("%s, %s in %q: got %v", c.mode, c.query, c.text, got)
		}
	}
}

func TestTypeahead_FindsATextAfterEachKey(t *testing.T) {
	const text = "We'll port Ann's getUserName and max_rows from C++ to ASP.NET; don't (ever) e-mail http.network 東京都 cafés 🎉"
	for _, a := range []*textsearch.Analyzer{analyzer(t, ""), latest(t, "")} {
		for end := range text + " " {
			if end > 0 && !matches(t, a, a.Typeahead(text[:end]), text) {
				t.Errorf("version %d: %q does not find the text", a.Version(), text[:end])
			}
		}
		long := manyWords(300) + strings.Repeat(" aB_cé", 300)
		for _, text := range []string{long, long[len(long)-1400:]} {
			if q := a.Typeahead(text); len(q.Terms) > textsearch.MaxQueryTerms || !matches(t, a, q, text) {
				t.Errorf("version %d: a long query has %d terms, or finds nothing", a.Version(), len(q.Terms))
			}
		}
	}
}

func TestSnippet_Version2(t *testing.T) {
	for _, c := range []struct{ text, query, want string }{
		{"call getUserName now", "user", "call get<mark>User</mark>Name now"},
		{"set max_rows now", "maxRows", "set <mark>max_rows</mark> now"},
		{"C, C++ and .NET 👍🏽", "c++ .net 👍", "C, <mark>C++</mark> and <mark>.NET</mark> <mark>👍🏽</mark>"},
		{"runs a runningmate", "running*", "<mark>runs</mark> a <mark>runningmate</mark>"},
	} {
		if got := latest(t, "").Highlight(c.query).Snippet(c.text, 99); got != c.want {
			t.Errorf("%s in %q: got %s", c.query, c.text, got)
		}
	}
}

func FuzzVersion2(f *testing.F) {
	for i, text := range []string{
		message, "aB_c.NET c++1 f#", "👩🏿\u200d💻\u200d🇩🇪🇩", "\u0640_\u0640\u200cم_a", "városbólÉs ﷺ", "東京ﾃﾞｰﾀ x_\xff",
	} {
		f.Add(text, text[:len(text)/2]+"*", uint8(i*3))
	}
	languages := textsearch.Languages()
	f.Fuzz(func(t *testing.T, text, query string, n uint8) {
		a := latest(t, languages[int(n)%len(languages)])
		pos, start, count := 0, 0, 0
		for token := range a.Tokens(text) {
			if token.Pos < pos || token.Pos > pos+1 || token.Start < start || token.End <= token.Start {
				t.Fatalf("the token after position %d is %+v", pos, token)
			}
			for _, s := range []string{token.Term, token.Word()} {
				if s == "" || len(s) > textsearch.MaxTermBytes || !utf8.ValidString(s) || strings.ContainsAny(s, "\x00\x01 ") {
					t.Fatalf("the token after position %d is %+v", pos, token)
				}
			}
			pos, start, count = token.Pos, token.Start, count+1
		}
		if len(text) <= textsearch.MaxQueryBytes && matches(t, a, a.Natural(text), text) != (count > 0) {
			t.Fatal("the text does not find itself")
		}
		if q, err := a.Boolean(`"` + text + `"`); err == nil && !strings.Contains(text, `"`) && matches(t, a, q, text) != (count > 0) {
			t.Fatal("the text does not find itself as a phrase")
		}
		for _, q := range queriesOf(a, query) {
			matches(t, a, q, text) // compares the index with the text
		}
		snippet := a.Highlight(query).Snippet(text, 1+int(n))
		plain := html.UnescapeString(strings.NewReplacer("<mark>", "", "</mark>", "").Replace(snippet))
		if !strings.Contains(strings.ToValidUTF8(text, "\ufffd"), strings.Trim(plain, "…")) {
			t.Fatalf("the snippet is %q", snippet)
		}
	})
}
