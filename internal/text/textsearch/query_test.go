package textsearch_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/text/textsearch"
)

// matches reports whether a document matches, and checks that an index would agree.
func matches(t *testing.T, a *textsearch.Analyzer, q *textsearch.Query, texts ...string) bool {
	t.Helper()
	var d textsearch.Document
	q.Read(&d, texts...)
	keys, length := a.Count(nil, texts...)
	freqs := make([]uint32, len(q.Terms))
	for i, term := range q.Terms {
		starts := term.KeyPrefixes()
		for _, k := range keys {
			if (strings.HasPrefix(k.Key, starts[0]) || strings.HasPrefix(k.Key, starts[1])) && q.Counts(i, k.Key) {
				freqs[i] += k.Count
			}
		}
	}
	if length != d.Length || !slices.Equal(freqs, d.Freqs) {
		t.Fatalf("%v in %q: the index has %v of %d, the text %v of %d", q.Terms, texts, freqs, length, d.Freqs, d.Length)
	}
	match := q.Matches(&d)
	if may := q.MayMatch(freqs); may != match && (match || !q.HasPhrases()) {
		t.Fatalf("%v in %q: Matches = %v, MayMatch = %v", q.Terms, texts, match, may)
	}
	scorer := q.Scorer(textsearch.Stats{Docs: 1, Tokens: int64(length), DocFreqs: slices.Repeat([]int64{1}, len(freqs))})
	if score := scorer.ScoreDocument(&d); score > 0 != match || math.IsNaN(score) || score < 0 {
		t.Fatalf("%v in %q: Matches = %v, score %v", q.Terms, texts, match, score)
	}
	return match
}

func TestBoolean_Matches(t *testing.T) {
	a := analyzer(t, "")
	docs := []string{"The quick brown fox is running", "brown dogs run; quick!", "an e-mail of the organization", "東京都の猫 cat", "京都 東 fox"}
	for query, want := range map[string]string{
		"fox dog": "014", "+fox +brown": "0", "+brown -fox": "1", "brown - fox": "1", "-fox": "", "": "", "+... fox": "04", "()": "",
		"+quick fox": "01", `"quick brown"`: "0", `"brown quick"`: "", `quick -"quick brown"`: "1", `"dog runs"`: "1",
		"runn*": "0", "running*": "0", "run*": "01", "organizat*": "2", "ORG*": "2", `"quick bro*"`: "0", `"quick bro"*`: "0", "*": "",
		"+(fox dog) +(is mail)": "0", "+brown -(+fox +dog)": "01", `+quick -(brown -"brown fox")`: "0", "e-mail": "2", "mail-e": "",
		"東京": "3", "京都": "34", "東京都": "3", "猫": "3", "東": "34", "都": "34", "京東": "", `"の猫 cat"`: "3", "東京*": "3",
	} {
		q, err := a.Boolean(query)
		if err != nil {
			t.Fatalf("%s: %v", query, err)
		}
		got := ""
		for i, doc := range docs {
			if matches(t, a, q, doc) {
				got += fmt.Sprint(i)
			}
		}
		if got != want {
			t.Errorf("%s matches %q, want %q", query, got, want)
		}
	}
	if q, _ := a.Boolean(`"brown fox"`); matches(t, a, q, "brown", "fox") || matches(t, a, q, "x brown", "y z fox") {
		t.Error("a phrase matches across two columns")
	}
}

func manyWords(n int) string {
	var text strings.Builder
	for i := range n {
		fmt.Fprintf(&text, "w%d ", i)
	}
	return text.String()
}

func TestBoolean_RefusesWhatNaturalAccepts(t *testing.T) {
	a := analyzer(t, "")
	for _, query := range []string{
		"(a", "a)", `"a`, "a +", "+-a", "(a -)", ">a", "~a", `"a b" @3`, strings.Repeat("(", 17) + "a" + strings.Repeat(")", 17),
		manyWords(textsearch.MaxQueryTerms + 1), strings.Repeat("a", textsearch.MaxQueryBytes+1),
	} {
		if _, err := a.Boolean(query); !fault.Is(err, fault.InvalidParameter) {
			t.Errorf("%.30s: %v", query, err)
		}
		if q := a.Natural(query); len(q.Terms) > textsearch.MaxQueryTerms || !matches(t, a, q, query) {
			t.Errorf("%.30s does not match itself in natural mode", query)
		}
	}
	longest := manyWords(textsearch.MaxQueryTerms)
	if q, err := a.Boolean(`"` + longest + `"`); err != nil || !matches(t, a, q, "x "+longest) {
		t.Errorf("the longest phrase: %v", err)
	}
}

// randomClause returns a boolean query over single letters, and its result for a document.
func randomClause(r *rand.Rand, doc string, depth int) (query string, match bool) {
	if depth == 0 {
		words := randomLetters(r, 1+r.IntN(3))
		return `"` + words + `"`, strings.Contains(doc, words)
	}
	refused := false
	for range 1 + r.IntN(3) {
		sign := []string{"", "", "+", "-"}[r.IntN(4)]
		child, ok := randomClause(r, doc, r.IntN(depth))
		query += " " + sign + child
		refused = refused || sign == "+" && !ok || sign == "-" && ok
		match = match || ok
	}
	return "(" + query + ")", match && !refused
}

func randomLetters(r *rand.Rand, n int) (text string) {
	for range n {
		text += string(rune('a'+r.IntN(4))) + " "
	}
	return text
}

func TestBoolean_AgreesWithAModel(t *testing.T) {
	a, r := analyzer(t, ""), rand.New(rand.NewPCG(1, 2))
	for range 3000 {
		doc := randomLetters(r, r.IntN(12))
		query, want := randomClause(r, doc, 3)
		if q, err := a.Boolean(query); err != nil || matches(t, a, q, doc) != want {
			t.Fatalf("%s in %q: want %v; %v", query, doc, want, err)
		}
	}
}

func TestScorer(t *testing.T) {
	a := analyzer(t, "")
	stats := textsearch.Stats{Docs: 100, Tokens: 1000, DocFreqs: []int64{5, 60}}
	s := a.Natural("fox the").Scorer(stats)
	want := math.Log(95.5/5.5) * 2 * 2.2 / (2 + 1.2*(0.25+0.75*20/10))
	if got := s.Score([]uint32{2, 0}, 20); math.Abs(got-want) > 1e-12 {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := s.TermScore(1, 1, 10); got <= 0 || got > 0.01 {
		t.Errorf("a word in most documents scores %v", got)
	}
	stats.DocFreqs[1] = 5
	for query, reduced := range map[string]bool{"when fox": true, "fox when?": true, "fox when": false} {
		if s := a.Natural(query).Scorer(stats); (s.TermScore(0, 1, 10) != s.TermScore(1, 1, 10)) != reduced {
			t.Errorf("%s: want the question word reduced = %v", query, reduced)
		}
	}
}

func FuzzBoolean(f *testing.F) {
	f.Add(`+runn* -(dog "brown fox"*) 東`, "running brown foxes 東京")
	f.Add(`e-mail don't* "猫 x"`, "E-mail: don't")
	f.Fuzz(func(t *testing.T, query, doc string) {
		a := analyzer(t, "")
		matches(t, a, a.Natural(query), doc)
		if q, err := a.Boolean(query); err == nil {
			matches(t, a, q, doc, query)
		} else if !fault.Is(err, fault.InvalidParameter) {
			t.Fatal(err)
		}
	})
}
