package textsearch

import (
	"slices"
	"strings"
)

// Typeahead returns the query for text that is still being typed. It matches documents with all
// words in any order, where the last may also be the start of a word. Punctuation has no meaning.
// Words past the limits are ignored, and a query without words matches nothing.
func (a *Analyzer) Typeahead(text string) *Query {
	const prefixes = 2 // of the last word and of its last part
	q := a.newQuery()
	text = truncate(text, MaxQueryBytes)
	if a.english {
		text = trimOpenContraction(text)
	}
	if words := a.queryWords(text, MaxQueryTerms-prefixes); len(words) > 0 {
		q.root = q.allWords(words, words[len(words)-1].nextPos())
	}
	return q
}

// trimOpenContraction cuts the start of 'll, 're or 've from the end of text, since documents have
// no token for them.
func trimOpenContraction(text string) string {
	if n := len(text) - 1; n > 0 && strings.IndexByte("lrvLRV", text[n]) >= 0 {
		if rest := strings.TrimRight(text[:n], "'\u2019\u02bc"); len(rest) < n {
			return rest
		}
	}
	return text
}

// allWords returns the clause that requires each word, by one of its stems or by all of its parts.
// A word that reaches the position end is also a prefix.
func (q *Query) allWords(words []queryWord, end int) (all clause) {
	for len(words) > 0 {
		first, either := words[0], clause{occurs: required}
		add := func(t Term) {
			either.children = append(either.children, clause{kind: termClause, index: q.add(t)})
		}
		if first.nextPos() == end && !first.term.Prefix {
			add(prefixOf(first.Token))
		}
		for len(words) > 0 && words[0].Pos == first.Pos && words[0].span == first.span {
			add(words[0].term)
			words = words[1:]
		}
		parts := slices.IndexFunc(words, func(w queryWord) bool { return w.Pos >= first.nextPos() })
		if parts < 0 {
			parts = len(words)
		}
		if parts > 0 {
			either.children = append(either.children, q.allWords(words[:parts], end))
		}
		all.children, words = append(all.children, either), words[parts:]
	}
	return all
}
