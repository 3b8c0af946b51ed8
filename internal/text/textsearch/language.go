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
	version int
	stemmer func(*snowballstem.Env) bool // nil for no stemming
	english bool                         // enables the rules for apostrophes and questions
	// endings restores the accents of common endings, which the stemmer needs. Accents are folded
	// before stemming, so that a word has the same term with and without them.
	endings []ending
}

type ending struct{ folded, accented string }

var languages = []language{
	{name: "arabic", stemmer: arabic.Stem},
	{name: "danish", stemmer: danish.Stem},
	{name: "dutch", stemmer: dutch.Stem},
	{name: "english", stemmer: english.Stem, english: true},
	{name: "finnish", stemmer: finnish.Stem},
	{name: "french", stemmer: french.Stem, endings: []ending{
		{"ees", "ées"}, {"ee", "ée"}, {"ieres", "ières"}, {"iere", "ière"}, {"erent", "èrent"},
	}},
	{name: "german", stemmer: german.Stem},
	{name: "hungarian", stemmer: hungarian.Stem},
	{name: "italian", stemmer: italian.Stem},
	{name: "norwegian", stemmer: norwegian.Stem},
	{name: "portuguese", stemmer: portuguese.Stem, endings: []ending{
		{"coes", "ção"}, {"cao", "ção"}, {"encias", "ências"}, {"encia", "ência"},
	}},
	{name: "romanian", stemmer: romanian.Stem},
	{name: "russian", stemmer: russian.Stem},
	{name: "spanish", stemmer: spanish.Stem, endings: []ending{
		{"cion", "ción"}, {"ias", "ías"}, {"ian", "ían"}, {"ia", "ía"},
	}},
	{name: "swedish", stemmer: swedish.Stem},
	{name: "none"},
}

// analyzers has the analyzer of each language, by version minus 1.
var analyzers = func() (all [LatestVersion][]*Analyzer) {
	for i := range all {
		for _, l := range languages {
			l.version = i + 1
			all[i] = append(all[i], newAnalyzer(l))
		}
	}
	return all
}()

// Languages returns the names that [For] accepts. The last is "none", which does not stem.
func Languages() []string {
	names := make([]string, len(languages))
	for i, l := range languages {
		names[i] = l.name
	}
	return names
}

// For returns the latest analyzer of a language, named in any case. "" means [DefaultLanguage].
func For(name string) (*Analyzer, error) { return ForVersion(name, LatestVersion) }

// ForVersion is like [For] for the rules of a version. 0 means 1, as in the definition of an index.
func ForVersion(name string, version int) (*Analyzer, error) {
	if version < 0 || version > LatestVersion {
		return nil, fault.New(fault.Unsupported,
			"this server does not have version %d of the tokenizer; upgrade it", version)
	}
	if name == "" {
		name = DefaultLanguage
	}
	for _, a := range analyzers[max(version, 1)-1] {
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
	if stem = truncate(l.fold(stem), MaxTermBytes); stem == "" {
		return word
	}
	return stem
}

// stemWithAccents stems a word before it folds it, since stemmers recognize many endings only by
// their accents. It returns "" if that can't differ from [language.stem].
func (l *language) stemWithAccents(word string) string {
	if l.version == 1 || l.stemmer == nil || isASCII(word) {
		return ""
	}
	env := snowballstem.NewEnv(spelling(word))
	l.stemmer(env)
	if !utf8.ValidString(env.Current()) {
		return ""
	}
	return truncate(l.fold(env.Current()), MaxTermBytes)
}

// fold returns the form in which all spellings of a word are equal.
func (l *language) fold(word string) string {
	if word = fold(word); l.version == 1 || isASCII(word) {
		return word
	}
	return strings.Map(commonLetter, word)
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
