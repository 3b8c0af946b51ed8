// Package textsearch turns text into search terms, parses search queries, and matches, scores and
// excerpts documents. It does no I/O, and its results depend only on its input.
//
// An index stores what [Analyzer.Count] returns for each document. A search reads the entries that
// [Query.Terms] select, and passes their frequencies to a [Scorer].
package textsearch

import (
	"hash/maphash"
	"iter"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"unicode/utf8"
)

// LatestVersion identifies the newest rules that turn text into terms. Stored terms are valid only
// for the version that produced them, so any change to the terms of any text needs a new version.
// See ADR 0092.
const LatestVersion = 2

// MaxTermBytes limits the length of a term. Longer words are cut, in documents and queries alike.
const MaxTermBytes = 64

// formMark starts the index key of an unstemmed word. No term contains it.
const formMark = "\x01"

// Analyzer splits text into the terms of one language. It is safe for concurrent use.
type Analyzer struct {
	language
	// cache maps recent words to their terms, because stemming costs far more than a lookup.
	cache func() *wordCache
	meter Meter // nil if the work is not limited
}

// Meter is called every few hundred words while a text is analyzed, and reports whether to
// continue. keys is the number of index keys that [Analyzer.Count] has just merged, or else 0.
type Meter = func(keys int) bool

// meterSteps is the number of tokens and separators between two calls of a Meter.
const meterSteps = 256

// Metered returns an analyzer that takes a text to end where m returns false, as do its queries.
// The caller must then discard the results. It is only as safe for concurrent use as m is.
func (a *Analyzer) Metered(m Meter) *Analyzer {
	if m == nil {
		return a
	}
	metered := *a
	metered.meter = m
	return &metered
}

func (a *Analyzer) mayContinue(keys int) bool { return a.meter == nil || a.meter(keys) }

type wordCache [1 << 14]atomic.Pointer[cachedWord]

type cachedWord struct {
	raw, form, term string
	// accentForm is formMark and the stem of the word with its accents, or "" if that stem is term.
	accentForm string
}

var cacheSeed = maphash.MakeSeed()

func newAnalyzer(l language) *Analyzer {
	return &Analyzer{language: l, cache: sync.OnceValue(func() *wordCache { return new(wordCache) })}
}

// Language returns the name of the analyzer's language, in lower case.
func (a *Analyzer) Language() string { return a.name }

// Version returns the version of the analyzer's rules, from 1 to [LatestVersion].
func (a *Analyzer) Version() int { return a.version }

// Token is one word of a text. Its strings do not share memory with the text.
//
// In scripts written without spaces, such as Chinese, each character starts a token that also
// includes the next character, if there is one: 東京都 gives 東京, 京都 and 都.
//
// From version 2, several tokens can start at one position. maxRows gives maxrow, which spans two
// positions, and then max and row. Neither Pos nor Start ever decreases.
type Token struct {
	Term       string // folded and stemmed
	Pos        int    // the number of positions before this one
	Start, End int    // byte offsets in the text

	form string // formMark and the folded word
	// charEnd is the end of the first character in a script without spaces, and otherwise 0.
	charEnd int
	span    int // the number of positions that it covers
	role    tokenRole
}

// tokenRole restricts the use of a token in queries. Documents treat all tokens alike.
type tokenRole uint8

const (
	anyUse       tokenRole = iota
	accentStem             // a second stem of the token before it, so never a prefix
	singleLetter           // the i of iPhone, which is too common to be searched for on its own
	documentOnly           // the net of .NET
)

// Word returns the token's word with case and accents folded, but not stemmed.
func (t Token) Word() string { return t.form[len(formMark):] }

// Tokens returns the tokens of text in order. Invalid UTF-8 separates words.
func (a *Analyzer) Tokens(text string) iter.Seq[Token] {
	return func(yield func(Token) bool) {
		s := scanner{Analyzer: a, words: a.cache(), text: text}
		for step := 1; s.at < len(text); step++ {
			if step%meterSteps == 0 && !a.mayContinue(0) || !s.scan(yield) {
				return
			}
		}
	}
}

func (a *Analyzer) lookup(cache *wordCache, raw string, class charClass) *cachedWord {
	if len(raw) > MaxTermBytes {
		// Folding shrinks a character to a quarter at most, unless it drops it.
		return a.analyze(truncate(raw, 4*MaxTermBytes), class)
	}
	slot := &cache[maphash.String(cacheSeed, raw)%uint64(len(cache))]
	w := slot.Load()
	if w == nil || w.raw != raw {
		w = a.analyze(raw, class)
		if w.raw = w.form[len(formMark):]; w.raw != raw {
			w.raw = strings.Clone(raw)
		}
		slot.Store(w)
	}
	return w
}

func (a *Analyzer) analyze(raw string, class charClass) *cachedWord {
	folder := a.fold
	if class == symbol {
		folder = foldSymbol
	}
	w := &cachedWord{form: formMark + truncate(folder(raw), MaxTermBytes)}
	w.term = w.form[len(formMark):]
	if class == letter {
		w.term = a.stem(w.term)
		if stem := a.stemWithAccents(raw); stem != "" && stem != w.term {
			w.accentForm = formMark + stem
		}
	}
	return w
}

// truncate cuts s to at most n bytes, between characters.
func truncate(s string, n int) string {
	if len(s) <= n {
		return s
	}
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

// KeyCount is an index key and the number of times it occurs in a document.
type KeyCount struct {
	Key   string // at most MaxTermBytes+1 bytes of UTF-8, without a zero byte
	Count uint32
}

// Count returns the sorted, distinct index keys of a document made of texts, appended to buf[:0],
// and the document's length in tokens.
//
// The keys are the terms, and also each word that differs from its term, after a byte 0x01.
// Prefix searches need those words: runn* must find "running", whose term is "run".
func (a *Analyzer) Count(buf []KeyCount, texts ...string) (keys []KeyCount, length int) {
	keys = buf[:0]
	mergeAt := 4096 // keeps memory proportional to the number of distinct keys
	for _, text := range texts {
		for t := range a.Tokens(text) {
			length++
			keys = append(keys, KeyCount{t.Term, 1})
			if t.Word() != t.Term {
				keys = append(keys, KeyCount{t.form, 1})
			}
			if len(keys) >= mergeAt {
				if keys = mergeCounts(keys); !a.mayContinue(len(keys)) {
					return nil, 0
				}
				mergeAt = max(mergeAt, 2*len(keys))
			}
		}
	}
	return mergeCounts(keys), length
}

func mergeCounts(keys []KeyCount) []KeyCount {
	slices.SortFunc(keys, func(a, b KeyCount) int { return strings.Compare(a.Key, b.Key) })
	merged := keys[:0]
	for _, k := range keys {
		if n := len(merged); n > 0 && merged[n-1].Key == k.Key {
			merged[n-1].Count += k.Count
		} else {
			merged = append(merged, k)
		}
	}
	return merged
}
