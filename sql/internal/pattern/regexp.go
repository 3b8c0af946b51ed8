package pattern

import (
	"errors"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/textcache"
)

// Limits on the size of a regular expression.
const (
	maxPatternBytes = 32 << 10
	maxInstructions = 50_000
	// maxPositions limits the positions of groups that all threads of a search hold together.
	maxPositions = 1 << 19
)

// Package regexp is faster than machine but cannot be cancelled, so it is used only for small
// programs, and only if the size of the program times the length of the text is small.
const (
	maxStandardInstructions = 500
	maxStandardWork         = 1 << 18
)

// Regexp is a compiled regular expression. Its syntax and its choice among matches are those of
// package regexp, but character classes and word boundaries cover all of Unicode.
type Regexp struct {
	prog      *syntax.Prog
	groups    int
	classCost int            // see translate
	prefix    string         // literal text with which every match starts
	anchored  bool           // a match can start only at the start of the text
	standard  *regexp.Regexp // nil if package regexp cannot be used
	machines  sync.Pool      // of *machine
}

// cache holds small compiled expressions, because a query may name one in every row.
var cache = textcache.New[cacheKey](textcache.Options[*Regexp]{Bytes: 4 << 20})

type cacheKey struct{ pattern, matchType string }

// CompileRegexp compiles a regular expression. The letters in matchType are those of MySQL:
// i ignores case and c does not, m makes ^ and $ match at line breaks, n makes . match a line
// break, and u has no effect. Errors have the code fault.InvalidSQL.
func CompileRegexp(pattern, matchType string) (*Regexp, error) {
	return cache.Load("", cacheKey{pattern, matchType}, func(key cacheKey) (*Regexp, error) {
		return compile(key.pattern, key.matchType)
	})
}

func compile(pattern, matchType string) (*Regexp, error) {
	if pattern == "" {
		return nil, fault.New(fault.InvalidSQL, "a regular expression must not be empty")
	}
	if len(pattern) > maxPatternBytes {
		return nil, fault.New(fault.InvalidSQL,
			"a regular expression must not be longer than %d bytes", maxPatternBytes)
	}
	flags, err := inlineFlags(matchType)
	if err != nil {
		return nil, err
	}
	source, classCost, err := translate(flags + pattern)
	if err != nil {
		return nil, err
	}
	tree, err := syntax.Parse(source, syntax.Perl)
	if err != nil {
		return nil, syntaxError(pattern, err)
	}
	if estimateSize(tree) > maxInstructions {
		return nil, tooComplex()
	}
	re := &Regexp{groups: tree.MaxCap(), classCost: classCost}
	if re.prog, err = syntax.Compile(tree.Simplify()); err != nil {
		return nil, syntaxError(pattern, err)
	}
	re.prefix, _ = re.prog.Prefix()
	re.anchored = re.prog.StartCond()&syntax.EmptyBeginText != 0
	if len(re.prog.Inst) <= maxStandardInstructions &&
		!slices.ContainsFunc(re.prog.Inst, isWordBoundary) {
		if re.standard, err = regexp.Compile(source); err != nil {
			return nil, syntaxError(pattern, err)
		}
	}
	return re, nil
}

func isWordBoundary(inst syntax.Inst) bool {
	const either = syntax.EmptyWordBoundary | syntax.EmptyNoWordBoundary
	return inst.Op == syntax.InstEmptyWidth && syntax.EmptyOp(inst.Arg)&either != 0
}

// inlineFlags translates a match type into a prefix for the pattern, such as (?i).
func inlineFlags(matchType string) (string, error) {
	if strings.Trim(matchType, "cimnu") != "" {
		return "", fault.New(fault.InvalidSQL,
			"invalid match type %q; use only the letters c, i, m, n and u", matchType)
	}
	flags := ""
	if strings.LastIndexByte(matchType, 'i') > strings.LastIndexByte(matchType, 'c') {
		flags += "(?i)"
	}
	if strings.Contains(matchType, "m") {
		flags += "(?m)"
	}
	if strings.Contains(matchType, "n") {
		flags += "(?s)"
	}
	return flags, nil
}

// estimateSize returns roughly how many instructions tree compiles to. The parser has already
// limited the depth of the tree and the product of nested repetitions.
func estimateSize(tree *syntax.Regexp) int {
	n := 1
	if tree.Op == syntax.OpLiteral {
		n = len(tree.Rune)
	}
	for _, sub := range tree.Sub {
		n += estimateSize(sub)
	}
	if tree.Op == syntax.OpRepeat {
		n *= max(tree.Min, tree.Max, 1)
	}
	return n
}

func tooComplex() error {
	return fault.New(fault.InvalidSQL,
		"the regular expression is too complex; split it into several smaller conditions")
}

func syntaxError(pattern string, err error) error {
	var s *syntax.Error
	if !errors.As(err, &s) {
		return fault.New(fault.InvalidSQL, "invalid regular expression: %v", err)
	}
	if s.Code == syntax.ErrInvalidPerlOp || s.Code == syntax.ErrInvalidEscape ||
		s.Code == syntax.ErrMissingRepeatArgument && strings.Contains(pattern, "(?") {
		return fault.New(fault.InvalidSQL, "the regular expression contains %s; look-ahead, "+
			"look-behind, back-references and possessive quantifiers are not supported, so use a "+
			"broader pattern and add another condition", s.Expr)
	}
	part := s.Expr
	if !strings.Contains(pattern, part) { // it quotes the translation
		part = pattern
	}
	return fault.New(fault.InvalidSQL, "invalid regular expression: %s: %s", s.Code, part)
}

// Groups returns the number of capturing groups.
func (re *Regexp) Groups() int { return re.groups }

// Size estimates the bytes of memory that re holds.
func (re *Regexp) Size() int {
	const perInstruction, perClass = 96, 8 << 10
	return perInstruction*len(re.prog.Inst) + perClass*re.classCost
}

// Match reports whether s contains a match.
func (re *Regexp) Match(s string, tick func() bool) bool {
	if work := len(s) * len(re.prog.Inst); re.standard != nil && work <= maxStandardWork {
		m := meter{tick: tick}
		return m.spend(work) && re.standard.MatchString(s)
	}
	m := re.acquire(0, tick)
	defer re.release(m)
	return m.search(s, 0)
}

// Each calls yield for the successive matches in s until it returns false. As in package regexp,
// matches do not overlap, and an empty match directly after another match is skipped.
//
// The argument of yield is valid only during the call. It holds pairs of byte offsets: those of
// the match, and then those of groups 1 to groups, which are -1 if a group did not take part.
// Each fails if tracking that many groups would need too much memory.
func (re *Regexp) Each(s string, groups int, tick func() bool, yield func([]int) bool) error {
	slots := 2 * (groups + 1)
	if slots*len(re.prog.Inst) > maxPositions {
		return tooComplex()
	}
	m := re.acquire(slots, tick)
	defer re.release(m)
	for at, previousEnd := 0, -1; at <= len(s) && m.search(s, at); {
		start, end := m.found[0], m.found[1]
		if (end > start || start != previousEnd) && !yield(m.found) {
			break
		}
		at, previousEnd = end, end
		if end == start {
			_, n := utf8.DecodeRuneInString(s[end:])
			at += max(n, 1)
		}
	}
	return nil
}
