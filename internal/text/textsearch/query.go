package textsearch

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// The limits of a query. A natural query is cut at them, and a boolean query is refused.
const (
	MaxQueryBytes = 64 << 10
	MaxQueryTerms = 256 // distinct words of a natural query; all words of a boolean query
	MaxQueryDepth = 16  // nested parentheses
)

// questionWeight scales the score of words such as "what" and "did" in a natural query that has
// a question mark or starts with such a word.
const questionWeight = 0.25

// Term is a word or prefix that a query looks for.
type Term struct {
	// Text is a term, which is also its index key, or the start of a word if Prefix is set.
	Text   string
	Prefix bool
}

// Query is a parsed search query. It is immutable and safe for concurrent use.
type Query struct {
	// Terms lists the distinct terms, including excluded ones. Slices of frequencies follow its
	// order. Every matching document contains at least one of them.
	Terms []Term

	analyzer *Analyzer
	root     clause
	weights  []float64      // by term
	exact    map[string]int // the indexes in Terms of whole terms
	prefixes []int          // and of prefixes
	phrases  []phrase
}

type occurrence uint8

const (
	optional occurrence = iota
	required
	excluded
)

type clauseKind uint8

const (
	groupClause clauseKind = iota
	termClause
	phraseClause
)

type clause struct {
	kind     clauseKind
	occurs   occurrence
	index    int // in Query.Terms or Query.phrases
	children []clause
}

func (a *Analyzer) newQuery() *Query { return &Query{analyzer: a, exact: map[string]int{}} }

// add returns the index of a term, which it adds if it is new.
func (q *Query) add(t Term) int {
	i := slices.Index(q.Terms, t)
	if i >= 0 {
		return i
	}
	i = len(q.Terms)
	q.Terms, q.weights = append(q.Terms, t), append(q.weights, 1)
	if t.Prefix {
		q.prefixes = append(q.prefixes, i)
	} else {
		q.exact[t.Text] = i
	}
	return i
}

// eachTerm calls visit with the terms of a query's text, until it returns false.
func (a *Analyzer) eachTerm(text string, visit func(Term, Token) bool) {
	covered := 0
	for t := range a.Tokens(text) {
		if t.role == documentOnly {
			continue
		}
		// The last character of a run without spaces is already part of the pair before it. A
		// character on its own is the prefix of any pair that starts with it.
		isNew := t.charEnd == 0 || t.End > covered
		if isNew && !visit(Term{Text: t.Term, Prefix: t.charEnd == t.End}, t) {
			return
		}
		covered = t.End
	}
}

// prefixOf returns the term for a token that may be the start of a longer word. The dot of .net
// may be the one in http.network.
func prefixOf(t Token) Term { return Term{Text: strings.TrimPrefix(t.Word(), "."), Prefix: true} }

// Natural returns the query that matches documents with any word of text. Punctuation has no
// meaning. Words past the limits are ignored, and a query without words matches nothing.
func (a *Analyzer) Natural(text string) *Query { return a.anyWord(text, false) }

func (a *Analyzer) anyWord(text string, prefixes bool) *Query {
	q := a.newQuery()
	text = truncate(text, MaxQueryBytes)
	question := strings.Contains(text, "?")
	add := func(term Term, t Token) bool {
		asks := a.english && isQuestionWord(t.Word())
		question = question || asks && t.Pos == 0
		if i := q.add(term); i == len(q.root.children) {
			q.root.children = append(q.root.children, clause{kind: termClause, index: i})
			if asks && question {
				q.weights[i] = questionWeight
			}
		}
		return len(q.Terms) < MaxQueryTerms
	}
	a.eachTerm(text, func(term Term, t Token) bool {
		switch {
		case prefixes && t.role != accentStem && strings.HasPrefix(text[t.End:], "*"):
			// The whole term too, since Typeahead finds both.
			return add(prefixOf(t), t) && (a.version == 1 || add(term, t))
		case t.role == singleLetter:
			return true
		}
		return add(term, t)
	})
	return q
}

// Boolean parses a query in MySQL's boolean mode: +required, -excluded, "a phrase", prefix* and
// (groups). A word with punctuation inside, such as e-mail, is a phrase.
func (a *Analyzer) Boolean(text string) (*Query, error) {
	if len(text) > MaxQueryBytes {
		return nil, fault.New(fault.InvalidParameter,
			"the search query has %d bytes, but the limit is %d; shorten it", len(text), MaxQueryBytes)
	}
	p := parser{query: a.newQuery(), rest: text}
	root, err := p.group(0)
	if err != nil {
		return nil, err
	}
	p.query.root = root
	return p.query, nil
}

type parser struct {
	query *Query
	rest  string
	words int
}

func syntaxError(problem string) error {
	return fault.New(fault.InvalidParameter, "the search query is not valid in boolean mode: %s; "+
		"correct it, or remove IN BOOLEAN MODE to search for any of its words", problem)
}

// group parses clauses up to the closing parenthesis, or the end of the query at depth 0.
func (p *parser) group(depth int) (clause, error) {
	var group clause
	if depth > MaxQueryDepth {
		return group, syntaxError("its parentheses are nested too deeply")
	}
	for {
		p.rest = strings.TrimLeftFunc(p.rest, unicode.IsSpace)
		switch {
		case p.rest == "" && depth > 0:
			return group, syntaxError("a parenthesis is not closed")
		case p.rest == "":
			return group, nil
		case p.rest[0] == ')' && depth == 0:
			return group, syntaxError("a closing parenthesis has no opening one")
		case p.rest[0] == ')':
			p.rest = p.rest[1:]
			return group, nil
		}
		c, err := p.clause(depth)
		if err != nil {
			return group, err
		}
		if c.kind != groupClause || len(c.children) > 0 { // else it has no words
			group.children = append(group.children, c)
		}
	}
}

func (p *parser) clause(depth int) (c clause, err error) {
	occurs := optional
	if sign := p.rest[0]; sign == '+' || sign == '-' {
		if occurs = required; sign == '-' {
			occurs = excluded
		}
		p.rest = strings.TrimLeftFunc(p.rest[1:], unicode.IsSpace)
		if p.rest == "" || strings.IndexByte("+-)", p.rest[0]) >= 0 {
			return c, syntaxError(string(sign) + " must be followed by a word, a phrase or a group")
		}
	}
	switch first := p.rest[0]; first {
	case '<', '>', '~', '@':
		return c, syntaxError("the operator " + string(first) + " is not supported")
	case '(':
		p.rest = p.rest[1:]
		c, err = p.group(depth + 1)
	case '"':
		text, rest, closed := strings.Cut(p.rest[1:], `"`)
		if !closed {
			return c, syntaxError("a quotation mark is not closed")
		}
		var prefix bool
		p.rest, prefix = strings.CutPrefix(rest, "*")
		c, err = p.phrase(text, prefix || strings.HasSuffix(text, "*"))
	default:
		text := p.word()
		c, err = p.phrase(text, strings.HasSuffix(text, "*"))
	}
	c.occurs = occurs
	return c, err
}

// word consumes text up to a space, a parenthesis or a quotation mark, or through an asterisk.
func (p *parser) word() string {
	end := 0
	for end < len(p.rest) {
		r, size := utf8.DecodeRuneInString(p.rest[end:])
		if unicode.IsSpace(r) || r == '(' || r == ')' || r == '"' {
			break
		}
		if end += size; r == '*' {
			break
		}
	}
	word := p.rest[:end]
	p.rest = p.rest[end:]
	return word
}

// phrase returns the clause for consecutive words, of which the last may be a prefix.
func (p *parser) phrase(text string, prefix bool) (clause, error) {
	words := p.query.analyzer.queryWords(text, MaxQueryTerms+1-p.words)
	if p.words += len(words); p.words > MaxQueryTerms {
		return clause{}, fault.New(fault.InvalidParameter,
			"the search query has more than %d words; shorten it", MaxQueryTerms)
	}
	return p.query.addPhrase(words, prefix), nil
}

// queryWord is a token of a query, and the term that it looks for.
type queryWord struct {
	Token
	term Term
}

// nextPos returns the position after the word.
func (w *queryWord) nextPos() int { return w.Pos + w.span }

// queryWords returns the first words of text, at most limit, which must be positive.
func (a *Analyzer) queryWords(text string, limit int) (words []queryWord) {
	a.eachTerm(text, func(term Term, t Token) bool {
		words = append(words, queryWord{t, term})
		return len(words) < limit
	})
	return words
}

// KeyPrefixes returns the starts of the index keys to read for a term with Prefix set. Of those
// keys, the ones that [Query.Counts] accepts add up to the term's frequency in a document.
func (t Term) KeyPrefixes() [2]string { return [2]string{t.Text, formMark + t.Text} }

// Counts reports whether the occurrences of an index key are occurrences of Terms[term].
func (q *Query) Counts(term int, key string) bool {
	t := q.Terms[term]
	if !t.Prefix {
		return key == t.Text
	}
	word, unstemmed := strings.CutPrefix(key, formMark)
	if !strings.HasPrefix(word, t.Text) {
		return false
	}
	// A word whose term also has the prefix is counted under the term.
	return !unstemmed || !strings.HasPrefix(q.analyzer.stem(word), t.Text)
}

// AnyTerm reports whether every document with one of the terms matches, and has the sum of
// [Scorer.TermScore] over its terms as its score. This holds for all natural queries.
func (q *Query) AnyTerm() bool {
	return len(q.root.children) == len(q.Terms) && !slices.ContainsFunc(q.root.children,
		func(c clause) bool { return c.kind != termClause || c.occurs != optional })
}

// HasPhrases reports whether matching needs a document's text, and not just its frequencies.
func (q *Query) HasPhrases() bool { return len(q.phrases) > 0 }
