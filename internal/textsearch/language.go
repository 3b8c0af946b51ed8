package textsearch

import (
	"strings"
	"unicode/utf8"

	"github.com/blevesearch/snowballstem"
	"github.com/blevesearch/snowballstem/arabic"
	"github.com/blevesearch/snowballstem/danish"
	"github.com/blevesearch/snowballstem/dutch"
	"github.com/blevesearch/snowballstem/english"
	"github.com/blevesearch/snowballstem/finnish"
	"github.com/blevesearch/snowballstem/french"
	"github.com/blevesearch/snowballstem/german"
	"github.com/blevesearch/snowballstem/hungarian"
	"github.com/blevesearch/snowballstem/italian"
	"github.com/blevesearch/snowballstem/norwegian"
	"github.com/blevesearch/snowballstem/portuguese"
	"github.com/blevesearch/snowballstem/romanian"
	"github.com/blevesearch/snowballstem/russian"
	"github.com/blevesearch/snowballstem/spanish"
	"github.com/blevesearch/snowballstem/swedish"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// DefaultLanguage is the language of an index that names none.
const DefaultLanguage = "english"

type language struct {
	name    string
	stemmer func(*snowballstem.Env) bool // nil for no stemming
	english bool                         // enables the rules for apostrophes and questions
	// endings restores the accents of common endings, which the stemmer needs. Accents are folded
	// before stemming, so that a word has the same term with and without them.
	endings []ending
}

type ending struct{ folded, accented string }

var analyzers = []*Analyzer{
	newAnalyzer(language{name: "arabic", stemmer: arabic.Stem}),
	newAnalyzer(language{name: "danish", stemmer: danish.Stem}),
	newAnalyzer(language{name: "dutch", stemmer: dutch.Stem}),
	newAnalyzer(language{name: "english", stemmer: english.Stem, english: true}),
	newAnalyzer(language{name: "finnish", stemmer: finnish.Stem}),
	newAnalyzer(language{name: "french", stemmer: french.Stem, endings: []ending{
		{"ees", "ées"}, {"ee", "ée"}, {"ieres", "ières"}, {"iere", "ière"}, {"erent", "èrent"},
	}}),
	newAnalyzer(language{name: "german", stemmer: german.Stem}),
	newAnalyzer(language{name: "hungarian", stemmer: hungarian.Stem}),
	newAnalyzer(language{name: "italian", stemmer: italian.Stem}),
	newAnalyzer(language{name: "norwegian", stemmer: norwegian.Stem}),
	newAnalyzer(language{name: "portuguese", stemmer: portuguese.Stem, endings: []ending{
		{"coes", "ção"}, {"cao", "ção"}, {"encias", "ências"}, {"encia", "ência"},
	}}),
	newAnalyzer(language{name: "romanian", stemmer: romanian.Stem}),
	newAnalyzer(language{name: "russian", stemmer: russian.Stem}),
	newAnalyzer(language{name: "spanish", stemmer: spanish.Stem, endings: []ending{
		{"cion", "ción"}, {"ias", "ías"}, {"ian", "ían"}, {"ia", "ía"},
	}}),
	newAnalyzer(language{name: "swedish", stemmer: swedish.Stem}),
	newAnalyzer(language{name: "none"}),
}

// Languages returns the names that [For] accepts. The last is "none", which does not stem.
func Languages() []string {
	names := make([]string, len(analyzers))
	for i, a := range analyzers {
		names[i] = a.name
	}
	return names
}

// For returns the analyzer of a language, named in any case. "" means [DefaultLanguage].
func For(name string) (*Analyzer, error) {
	if name == "" {
		name = DefaultLanguage
	}
	for _, a := range analyzers {
		if strings.EqualFold(a.name, name) {
			return a, nil
		}
	}
	return nil, fault.New(fault.InvalidParameter,
		"the language %q is not supported for word search; use one of %s",
		truncate(name, MaxTermBytes), strings.Join(Languages(), ", "))
}

// stem returns the term of a folded word.
func (l *language) stem(word string) string {
	if l.stemmer == nil || len(word) < 3 {
		return word
	}
	input := word
	for _, e := range l.endings {
		if rest, ok := strings.CutSuffix(word, e.folded); ok {
			input = rest + e.accented
			break
		}
	}
	env := snowballstem.NewEnv(input)
	l.stemmer(env)
	stem := env.Current()
	if stem == input || stem == "" || !utf8.ValidString(stem) {
		return word
	}
	if stem = truncate(fold(stem), MaxTermBytes); stem == "" {
		return word
	}
	return stem
}

// isQuestionWord reports whether an English word makes a sentence a question. Such words are rare
// in answers, so BM25 alone would rank other questions above the answer.
func isQuestionWord(word string) bool {
	switch word {
	case "what", "when", "where", "which", "who", "whom", "whose", "why", "how", "did", "does", "do":
		return true
	}
	return false
}
