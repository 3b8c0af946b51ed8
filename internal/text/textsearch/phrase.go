package textsearch

// A word can have several tokens, and one token can cover several positions, in a phrase as in a
// document. "use JavaScript" is both use, javascript and use, java, script. So a phrase is a graph
// whose nodes are the gaps between positions. It occurs if a path from its first node to its last
// has the terms of consecutive tokens of a document.

// phrase is such a graph. The phrases of a query number their nodes consecutively.
type phrase struct {
	first, last int          // nodes
	steps       []phraseStep // ordered by from
}

type phraseStep struct{ term, from, to int }

// anyTerm is the term of a step that any token takes.
const anyTerm = -1

// bitSet holds terms or nodes. Each word of a query adds at most two nodes.
type bitSet [2*MaxQueryTerms/64 + 1]uint64

func (s *bitSet) add(i int)      { s[i/64] |= 1 << (i % 64) }
func (s *bitSet) has(i int) bool { return s[i/64]&(1<<(i%64)) != 0 }

// addPhrase returns the clause for consecutive words, of which the last may be a prefix.
func (q *Query) addPhrase(words []queryWord, prefix bool) clause {
	if len(words) == 0 {
		return clause{}
	}
	var p phrase
	if len(q.phrases) > 0 {
		p.first = q.phrases[len(q.phrases)-1].last
	}
	end, reached := words[len(words)-1].nextPos(), 0
	p.last = p.first + end
	for _, w := range words {
		for ; reached < w.Pos; reached++ { // a character that is part of the pair before it
			p.steps = append(p.steps, phraseStep{anyTerm, p.first + reached, p.first + reached + 1})
		}
		reached = w.Pos + 1
		if prefix && w.nextPos() == end {
			if w.role == accentStem {
				continue
			}
			w.term = prefixOf(w.Token)
		}
		p.steps = append(p.steps, phraseStep{q.add(w.term), p.first + w.Pos, p.first + w.nextPos()})
	}
	switch {
	case len(p.steps) == 1:
		return clause{kind: termClause, index: p.steps[0].term}
	case end == 1: // one word with two stems, which the index can answer alone
		var either clause
		for _, step := range p.steps {
			either.children = append(either.children, clause{kind: termClause, index: step.term})
		}
		return either
	}
	q.phrases = append(q.phrases, p)
	return clause{kind: phraseClause, index: len(q.phrases) - 1}
}

// mayOccur reports whether a document with these term frequencies has all terms of some path.
func (p *phrase) mayOccur(freqs []uint32) bool {
	var reached bitSet
	reached.add(p.first)
	for _, step := range p.steps {
		if reached.has(step.from) && (step.term == anyTerm || freqs[step.term] > 0) {
			reached.add(step.to)
		}
	}
	return reached.has(p.last)
}

// phraseProgress holds the nodes that the tokens of a text have led to so far.
type phraseProgress struct {
	pos           int
	current, next bitSet // the nodes at pos and pos+1
	// afterWhole has the nodes at wholeEnd, the position after the latest word with several parts.
	afterWhole bitSet
	wholeEnd   int
}

// advance takes the steps that a token with the given terms allows, and sets found for each phrase
// that it completes.
func (g *phraseProgress) advance(phrases []phrase, t *Token, terms *bitSet, found []bool) {
	if t.Pos > g.pos {
		g.pos, g.current, g.next = t.Pos, g.next, bitSet{}
		if g.pos == g.wholeEnd {
			for i, nodes := range g.afterWhole {
				g.current[i] |= nodes
			}
			g.afterWhole = bitSet{}
		}
	}
	target := &g.next
	if t.span > 1 {
		target, g.wholeEnd = &g.afterWhole, t.Pos+t.span
	}
	if *terms == (bitSet{}) && g.current == (bitSet{}) {
		return
	}
	for i, p := range phrases {
		for _, step := range p.steps {
			switch {
			case step.from != p.first && !g.current.has(step.from):
			case step.term != anyTerm && !terms.has(step.term):
			case step.to == p.last:
				found[i] = true
			default:
				target.add(step.to)
			}
		}
	}
}
