package signup

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// equivalence says which ids count as spellings of one id.
type equivalence struct {
	fold    func(string) string // returns the same string for all spellings
	changed func() []foldedRune // returns the runes that fold changes
}

// equivalences are searched one after the other. A single fold for both would make too many ids
// equal: ᾳ is αι by its form, and α under a collation.
var equivalences = []equivalence{
	newEquivalence(fold),
	newEquivalence(collator(ddl.DefaultCollation, 0)),
	newEquivalence(collator(ddl.DefaultCollation, ddl.LatestCollationVersion)),
	newEquivalence(collator("utf8mb4_unicode_ci", ddl.LatestCollationVersion)),
	newEquivalence(collator("utf8mb4_unicode_520_ci", ddl.LatestCollationVersion)),
	newEquivalence(collator("utf8mb4_general_ci", ddl.LatestCollationVersion)),
}

// endsInBlank reports whether a collation takes an id for nothing, or for one that ends in a space.
func endsInBlank(id string) bool {
	return slices.ContainsFunc(equivalences, func(e equivalence) bool {
		folded := e.fold(id)
		return folded == "" || strings.HasSuffix(folded, " ")
	})
}

// collator returns a function with the same result for all texts that are equal under a collation,
// apart from trailing spaces. An app may keep ids in such a column, and compare them with
// parameters or JSON, which the server can't recognize as ids.
func collator(name string, version uint8) func(string) string {
	column := ddl.Type{Kind: value.Text, Collated: true, Collation: name, CollationVersion: version}
	return func(s string) string {
		// The final dot keeps spaces, so that a text's result is that of its characters in turn.
		text, _, _ := column.CutKey(column.AppendKey(nil, value.NewText(s+"."))) // just encoded
		return strings.TrimSuffix(text.Str(), ".")
	}
}

// fold returns the same string for all spellings that differ only in case or Unicode form: "Ana"
// and the fullwidth "ａｎａ", or "é" as one code point and as two. Accents remain significant.
func fold(s string) string {
	lower := strings.ToLower(strings.ToUpper(norm.NFKD.String(s)))
	return norm.NFKD.String(strings.ReplaceAll(lower, "ß", "ss"))
}

// foldedParts is a folded string, split into combining marks and all other runes. Normalization
// reorders only marks, so the bases of a string are the bases of its runes in order, and its marks
// are their marks in some order.
type foldedParts struct{ bases, marks string }

func splitMarks(folded string) (p foldedParts) {
	for _, r := range folded {
		if s := string(r); norm.NFKD.PropertiesString(s).CCC() == 0 {
			p.bases += s
		} else {
			p.marks += s
		}
	}
	return p
}

// consume returns what remains of p after a rune that folds to next, or false if no spelling of p
// starts with such a rune.
func (p foldedParts) consume(next foldedParts) (rest foldedParts, ok bool) {
	if p.bases, ok = strings.CutPrefix(p.bases, next.bases); !ok {
		return p, false
	}
	for _, mark := range next.marks {
		before, after, found := strings.Cut(p.marks, string(mark))
		if !found {
			return p, false
		}
		p.marks = before + after
	}
	return p, true
}

type foldedRune struct {
	r rune
	foldedParts
}

// foldedRanges are the parts of Unicode with cases, decompositions, symbols or invisible marks.
var foldedRanges = [][2]rune{{0, 0x33FF}, {0xA000, 0x1FFFF}, {0x2F800, 0x2FA1F}, {0xE0000, 0xE01FF}}

func newEquivalence(fold func(string) string) equivalence {
	return equivalence{fold, sync.OnceValue(func() (list []foldedRune) {
		for _, bounds := range foldedRanges {
			for r := bounds[0]; r <= bounds[1]; r++ {
				if folded := fold(string(r)); folded != string(r) && utf8.ValidRune(r) {
					list = append(list, foldedRune{r, splitMarks(folded)})
				}
			}
		}
		return list
	})}
}

// spellings enumerates, in byte order, the strings that may fold to the same string as an id.
//
// An id of n letters has at least 2^n spellings, so they can't be looked up one by one. Instead, a
// search leapfrogs between the spellings and a sorted set of keys: it seeks to the first possible
// prefix, reads the key that is there, and asks for the next possible prefix after that key. The
// number of seeks depends on how many keys begin like the id, not on the size of the set.
type spellings struct {
	fold     func(string) string
	folded   string
	parts    foldedParts
	alphabet []foldedRune // the runes that can occur in a spelling, in ascending order
}

// spellingsOf returns the spellings of an id under each equivalence.
func spellingsOf(id string) (all []*spellings) {
	for _, e := range equivalences {
		all = append(all, e.spellingsOf(id))
	}
	return all
}

func (e equivalence) spellingsOf(id string) *spellings {
	s := &spellings{fold: e.fold, folded: e.fold(id)}
	s.parts = splitMarks(s.folded)
	for _, r := range s.folded {
		s.alphabet = append(s.alphabet, foldedRune{r, splitMarks(e.fold(string(r)))})
	}
	for _, c := range e.changed() {
		if at := strings.Index(s.parts.bases, c.bases); at >= 0 && c.r != 0 { // NUL ends an id's key
			if _, ok := (foldedParts{s.parts.bases[at:], s.parts.marks}).consume(c.foldedParts); ok {
				s.alphabet = append(s.alphabet, c)
			}
		}
	}
	slices.SortFunc(s.alphabet, func(a, b foldedRune) int { return cmp.Compare(a.r, b.r) })
	s.alphabet = slices.Compact(s.alphabet)
	return s
}

func (s *spellings) include(id string) bool { return s.fold(id) == s.folded }

// after returns a string that is greater than id, and not greater than any spelling that is greater
// than id. It returns false if there is no such spelling.
func (s *spellings) after(id string) (string, bool) {
	if !utf8.ValidString(id) {
		return id + "\x01", true
	}
	return s.afterWithin(s.parts, id)
}

func (s *spellings) afterWithin(remaining foldedParts, id string) (string, bool) {
	first, size := utf8.DecodeRuneInString(id)
	if id == "" {
		first = -1
	}
	for _, c := range s.alphabet {
		if c.r < first {
			continue
		}
		rest, ok := remaining.consume(c.foldedParts)
		if !ok {
			continue
		}
		if c.r > first {
			return string(c.r), true
		}
		if suffix, ok := s.afterWithin(rest, id[size:]); ok {
			return id[:size] + suffix, true
		}
	}
	return "", false
}
