package textsearch

import (
	"math"
	"slices"
	"strings"
)

// termsOf calls visit with the index of each query term that a token is an occurrence of.
func (q *Query) termsOf(t Token, visit func(term int)) {
	if i, ok := q.exact[t.Term]; ok {
		visit(i)
	}
	for _, i := range q.prefixes {
		if p := q.Terms[i].Text; strings.HasPrefix(t.Word(), p) || strings.HasPrefix(t.Term, p) {
			visit(i)
		}
	}
}

// Document holds the occurrences of a query's terms in one document. The zero value is ready for
// [Query.Read], and a Document may be reused.
type Document struct {
	Freqs  []uint32 // by term
	Length int      // in tokens

	phrases []bool // whether each phrase occurs
}

func zeroed[T any](s []T, n int) []T {
	s = slices.Grow(s[:0], n)[:n]
	clear(s)
	return s
}

// Read fills d from a document made of texts. A phrase must lie within one text.
func (q *Query) Read(d *Document, texts ...string) {
	d.Freqs, d.Length = zeroed(d.Freqs, len(q.Terms)), 0
	d.phrases = zeroed(d.phrases, len(q.phrases))
	for _, text := range texts {
		var progress phraseProgress
		for t := range q.analyzer.Tokens(text) {
			d.Length++
			var terms bitSet
			q.termsOf(t, func(term int) {
				d.Freqs[term]++
				terms.add(term)
			})
			if len(q.phrases) > 0 {
				progress.advance(q.phrases, &t, &terms, d.phrases)
			}
		}
	}
}

// Matches reports whether a document that [Query.Read] filled matches the query.
func (q *Query) Matches(d *Document) bool {
	e := evaluation{query: q, freqs: d.Freqs, phrases: d.phrases}
	_, ok := e.clause(&q.root, true)
	return ok
}

// MayMatch reports whether a document with these term frequencies can match. The answer is exact
// unless the query has phrases.
func (q *Query) MayMatch(freqs []uint32) bool {
	e := evaluation{query: q, freqs: freqs}
	_, ok := e.clause(&q.root, true)
	return ok
}

type evaluation struct {
	query   *Query
	scorer  *Scorer // nil if only the match is needed
	freqs   []uint32
	length  int
	phrases []bool // nil if unknown
}

func (e *evaluation) termScore(term int) float64 {
	if e.scorer == nil {
		return 0
	}
	return e.scorer.TermScore(term, e.freqs[term], e.length)
}

// clause returns a clause's score and whether it matches. If phrases are unknown, one whose words
// all occur is taken to match if assume is set, which is inverted under each exclusion.
func (e *evaluation) clause(c *clause, assume bool) (score float64, ok bool) {
	switch c.kind {
	case termClause:
		return e.termScore(c.index), e.freqs[c.index] > 0
	case phraseClause:
		p := &e.query.phrases[c.index]
		if !p.mayOccur(e.freqs) {
			return 0, false
		}
		for _, step := range p.steps {
			if step.term != anyTerm {
				score += e.termScore(step.term)
			}
		}
		if e.phrases != nil {
			return score, e.phrases[c.index]
		}
		return score, assume
	}
	for i := range c.children {
		child := &c.children[i]
		s, matched := e.clause(child, assume != (child.occurs == excluded))
		switch {
		case matched && child.occurs == excluded, !matched && child.occurs == required:
			return 0, false
		case matched:
			score, ok = score+s, true
		}
	}
	return score, ok
}

// The parameters of BM25, as in SQLite's FTS5 and Lucene.
const (
	saturation   = 1.2  // k1
	lengthEffect = 0.75 // b
)

// Stats describes the documents that a search covers.
type Stats struct {
	Docs     int64   // the number of documents
	Tokens   int64   // the sum of their lengths
	DocFreqs []int64 // the number of documents with each of Query.Terms
}

// Scorer computes BM25 scores for one query. It is immutable and safe for concurrent use.
type Scorer struct {
	query    *Query
	weights  []float64 // by term
	perToken float64
}

// Scorer returns the scorer of the query for a collection of documents.
func (q *Query) Scorer(stats Stats) *Scorer {
	s := &Scorer{query: q, weights: make([]float64, len(q.Terms))}
	if stats.Docs > 0 && stats.Tokens > 0 {
		s.perToken = saturation * lengthEffect * float64(stats.Docs) / float64(stats.Tokens)
	}
	for i := range s.weights {
		s.weights[i] = q.weights[i] * (saturation + 1) * idf(stats.Docs, stats.DocFreqs[i])
	}
	return s
}

// idf returns the weight of a term that n of the documents contain. The classic formula, which
// FTS5 uses, is not positive from half of the documents on. FTS5 then uses a constant. This uses a
// small share of Lucene's formula, so that rarer words still count for more in a tiny table.
func idf(docs, n int64) float64 {
	n = max(n, 0)
	odds := (float64(max(docs-n, 0)) + 0.5) / (float64(n) + 0.5)
	return max(math.Log(odds), 0.01*math.Log1p(odds))
}

// TermScore returns the score of a term that occurs freq times in a document of length tokens.
// It is positive unless freq is 0, grows with freq and falls with length.
func (s *Scorer) TermScore(term int, freq uint32, length int) float64 {
	f := float64(freq)
	// The conversion prevents a fused multiply-add, so that all processors round alike.
	return s.weights[term] * f /
		(f + saturation*(1-lengthEffect) + float64(s.perToken*float64(length)))
}

// MaxTermScore returns a number that no [Scorer.TermScore] of a term exceeds.
func (s *Scorer) MaxTermScore(term int) float64 { return s.weights[term] }

// Score returns the score of a document with these term frequencies: positive if it matches, and
// otherwise 0. For a query with phrases, use [Scorer.ScoreDocument] instead.
func (s *Scorer) Score(freqs []uint32, length int) float64 {
	return s.ScoreDocument(&Document{Freqs: freqs, Length: length})
}

// ScoreDocument is like [Scorer.Score] for a document that [Query.Read] filled. A phrase that
// occurs scores as the sum of its words.
func (s *Scorer) ScoreDocument(d *Document) float64 {
	e := evaluation{query: s.query, scorer: s, freqs: d.Freqs, length: d.Length, phrases: d.phrases}
	score, _ := e.clause(&s.query.root, true)
	return score
}
