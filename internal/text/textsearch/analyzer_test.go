package textsearch_test

import (
	"hash/crc32"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/text/textsearch"
)

// analyzer returns an analyzer of version 1.
func analyzer(t testing.TB, language string) *textsearch.Analyzer {
	t.Helper()
	a, err := textsearch.ForVersion(language, 1)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func terms(a *textsearch.Analyzer, text string) string {
	var list []string
	for token := range a.Tokens(text) {
		list = append(list, token.Term)
	}
	return strings.Join(list, " ")
}

// These terms are stored in indexes. If one of them changes, it needs a new version.
func TestTokens_Terms(t *testing.T) {
	for _, c := range []struct{ language, text, want string }{
		{"", "The runners were RUNNING, happily!", "the runner were run happili"},
		{"", "Caroline's dog, James’ cats and CAROLINE’S", "carolin dog jame cat and carolin"},
		{"", "I'm sure we'll go; don't, DON’T, dont", "i sure we go dont dont dont"},
		{"", "O'Brien said 'stop' 'twas", "o brien said stop twas"},
		{"", "e-mail max_rows v1.25 a@b.c", "e mail max row v1 25 a b c"},
		{"none", "Running l'été", "running l ete"},
		{"none", "Café cafe\u0301 Straße Łódź ÆØ İstanbul ﬁn ＡＢＣ１ co\u00adop", "cafe cafe strasse lodz aeo istanbul fin abc1 coop"},
		{"none", "ΟΔΌΣ οδός Ёлка мой", "οδοσ οδοσ елка мой"},
		{"none", "हिन्दी كَتَبَ", "हिन्दी كتب"},
		{"", "東京都 in 猫", "東京 京都 都 in 猫"},
		{"", "Go言語でデータ", "go 言語 語で でデ デー ータ タ"},
		{"", "ﾃﾞｰﾀ 한국어 " + norm.NFD.String("한국"), "デー ータ タ 한국 국어 어 한국 국"},
		{"", "a\xffb\x00c 😀 \u0301", "a b c"},
		{"none", strings.Repeat("я", 500) + " x", strings.Repeat("я", 32) + " x"},
	} {
		if got := terms(analyzer(t, c.language), c.text); got != c.want {
			t.Errorf("%s, %q: got %q, want %q", c.language, c.text, got, c.want)
		}
	}
}

// Terms are stored, so a new edition of Unicode must not change them. The checksums are those under Unicode 15.0.
func TestTokens_AreStable(t *testing.T) {
	t.Parallel()
	want := map[int]uint32{1: 0x7bd2590, 2: 0x89c3a49c}
	for version := 1; version <= textsearch.LatestVersion; version++ {
		sum := crc32.NewIEEE()
		a, err := textsearch.ForVersion("english", version)
		if err != nil {
			t.Fatal(err)
		}
		for c := rune(0); c < 0x34000; c++ {
			sum.Write([]byte(terms(a, strings.ReplaceAll("x a\u0301xB ABxx яx\u0301 x\u200cب", "x", string(c))) + "\xff"))
		}
		if got := sum.Sum32(); got != want[version] {
			t.Errorf("the checksum of version %d is %#x; see package unicode15", version, got)
		}
	}
}

func TestTokens_InflectionsShareATerm(t *testing.T) {
	inflections := map[string][]string{
		"arabic": {"الكتاب كتاب"}, "danish": {"hund hunden hundene"}, "dutch": {"boek boeken"},
		"english": {"connect connected connections"}, "finnish": {"talo talossa", "kylä kylässä"},
		"french": {"mangé mangées manger mangee", "première premier"}, "german": {"Haus Häuser Hauses"},
		"hungarian": {"ház házban"}, "italian": {"gatto gatti"}, "norwegian": {"bil bilen bilene"},
		"portuguese": {"informação informações informacao"}, "romanian": {"copac copacul"}, "russian": {"книга книги книгой"},
		"spanish": {"información informaciones informacion", "canción canciones", "comía comer"},
		"swedish": {"bil bilen bilarna"}, "none": {"É e"},
	}
	for _, language := range textsearch.Languages() {
		if inflections[language] == nil {
			t.Errorf("no example for %s", language)
		}
		for _, words := range inflections[language] {
			if got := terms(analyzer(t, strings.ToUpper(language)), words); len(slices.Compact(strings.Fields(got))) != 1 {
				t.Errorf("%s: %s gives %s", language, words, got)
			}
		}
	}
	if _, err := textsearch.For("klingon"); !fault.Is(err, fault.InvalidParameter) {
		t.Errorf("an unknown language: %v", err)
	}
}

func TestCount(t *testing.T) {
	keys, length := analyzer(t, "").Count(nil, "run running", strings.Repeat("a b ", 5000))
	want := []textsearch.KeyCount{{Key: "\x01running", Count: 1}, {Key: "a", Count: 5000}, {Key: "b", Count: 5000}, {Key: "run", Count: 2}}
	if length != 10002 || !slices.Equal(keys, want) {
		t.Errorf("got %v, length %d", keys, length)
	}
}

const message = "Fixed a crash when the replica reconnects while it is loading the snapshot, and added tests " +
	"for the handling of expired keys in Ann's scripts."

func BenchmarkCount(b *testing.B) {
	for name, a := range map[string]*textsearch.Analyzer{"1": analyzer(b, ""), "2": latest(b, "")} {
		b.Run(name, func(b *testing.B) {
			var keys []textsearch.KeyCount
			b.SetBytes(int64(len(message)))
			b.ReportAllocs()
			for b.Loop() {
				keys, _ = a.Count(keys, message)
			}
		})
	}
}

func FuzzTokens(f *testing.F) {
	for i, text := range []string{message, "東京ﾃﾞｰﾀ\u0301", "don't\u02bc'", "ﷺ ½ Ⅷ \u037a ǅ", "книгой الكتاب", "\xf0\x28ʼt"} {
		f.Add(text, uint8(i*3))
	}
	languages := textsearch.Languages()
	f.Fuzz(func(t *testing.T, text string, language uint8) {
		a := analyzer(t, languages[int(language)%len(languages)])
		pos, start := 0, -1
		for token := range a.Tokens(text) {
			if token.Pos != pos || token.Start <= start || token.End <= token.Start || !utf8.ValidString(text[token.Start:token.End]) {
				t.Fatalf("token %d is %+v", pos, token)
			}
			for _, s := range []string{token.Term, token.Word()} {
				if s == "" || len(s) > textsearch.MaxTermBytes || !utf8.ValidString(s) || strings.ContainsAny(s, "\x00\x01 ") {
					t.Fatalf("token %d is %+v", pos, token)
				}
			}
			pos, start = pos+1, token.Start
		}
		var d textsearch.Document
		q := a.Natural(text)
		if q.Read(&d, text); q.Matches(&d) != (pos > 0) && len(text) <= textsearch.MaxQueryBytes || !q.AnyTerm() {
			t.Fatalf("a text of %d tokens as its own query: %v", pos, q.Terms)
		}
	})
}
