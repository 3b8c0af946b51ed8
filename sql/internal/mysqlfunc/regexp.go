package mysqlfunc

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/pattern"
)

// patterns are the functions on regular expressions.
var patterns = []Function{
	limited("regexp_like", 2, 3, value.Bool, regexpLike),
	limited("regexp_instr", 2, 6, value.Int32, regexpInstr),
	limited("regexp_substr", 2, 5, value.Text, regexpSubstr),
	limited("regexp_replace", 3, 6, value.Text, regexpReplace),
}

func limited(
	name string, least, most int, k value.Kind, f func([]value.Value, Limits) (value.Value, error),
) Function {
	return Function{Name: name, Least: least, Most: most, Kind: always(k), Limited: f,
		Call: func(a []value.Value) (value.Value, error) { return f(a, unlimited{}) }}
}

// compile compiles the pattern in a[1], with the match type in a[matchType] if there is one.
func compile(a []value.Value, matchType int) (*pattern.Regexp, error) {
	flags := ""
	if len(a) > matchType {
		flags = Text(a[matchType])
	}
	return pattern.CompileRegexp(Text(a[1]), flags)
}

// search holds the arguments that the functions on regular expressions share.
type search struct {
	re *pattern.Regexp
	// The text is split at the start position. For ^, it begins there.
	skipped, text string
	occurrence    int64 // from 1; 0 for all
}

// newSearch reads the text, the pattern, and the optional arguments: the start position in
// a[position], the occurrence after it, and the match type.
func newSearch(name string, a []value.Value, position, matchType int) (s search, err error) {
	s.text = Text(a[0])
	if s.re, err = compile(a, matchType); err != nil {
		return s, err
	}
	if len(a) > position {
		n := Integer(a[position])
		if n < 1 || n > length(a[0], s.text)+1 {
			return s, invalid("%s: start position %d is outside the text", name, n)
		}
		start := offset(a[0], s.text, n-1)
		s.skipped, s.text = s.text[:start], s.text[start:]
	}
	if len(a) > position+1 {
		s.occurrence = max(Integer(a[position+1]), 0)
	}
	return s, nil
}

// find returns the offsets in s.text of the wanted occurrence, or -1 if there is none.
func (s search) find(limits Limits) (start, end int, err error) {
	start, end = -1, -1
	seen := int64(0)
	err = s.re.Each(s.text, 0, limits.Tick, func(match []int) bool {
		if seen++; seen >= s.occurrence {
			start, end = match[0], match[1]
		}
		return start < 0
	})
	return start, end, err
}

func regexpLike(a []value.Value, limits Limits) (value.Value, error) {
	re, err := compile(a, 2)
	if err != nil {
		return value.NullValue, err
	}
	return value.NewBool(re.Match(Text(a[0]), limits.Tick)), nil
}

func regexpInstr(a []value.Value, limits Limits) (value.Value, error) {
	s, err := newSearch("REGEXP_INSTR", a, 2, 5)
	if err != nil {
		return value.NullValue, err
	}
	at, end, err := s.find(limits)
	if at < 0 {
		return value.NewInt(value.Int32, 0), err
	}
	if len(a) > 4 && Integer(a[4]) == 1 {
		at = end
	}
	return value.NewInt(value.Int32, length(a[0], s.skipped)+length(a[0], s.text[:at])+1), nil
}

func regexpSubstr(a []value.Value, limits Limits) (value.Value, error) {
	s, err := newSearch("REGEXP_SUBSTR", a, 2, 4)
	if err != nil {
		return value.NullValue, err
	}
	start, end, err := s.find(limits)
	if start < 0 {
		return value.NullValue, err
	}
	return value.NewText(s.text[start:end]), nil
}

// regexpReplace replaces all occurrences, or one.
func regexpReplace(a []value.Value, limits Limits) (value.Value, error) {
	s, err := newSearch("REGEXP_REPLACE", a, 3, 5)
	if err != nil {
		return value.NullValue, err
	}
	by := replacement{template: Text(a[2]), groups: s.re.Groups()}
	highest, err := by.highestGroup()
	if err != nil {
		return value.NullValue, err
	}
	out := boundedText{limits: limits}
	out.write(s.skipped)
	end, seen := 0, int64(0)
	err = s.re.Each(s.text, highest, limits.Tick, func(match []int) bool {
		if seen++; seen < s.occurrence {
			return true
		}
		out.write(s.text[end:match[0]])
		by.expand(&out, s.text, match)
		end = match[1]
		return s.occurrence == 0 && !out.stopped
	})
	out.write(s.text[end:])
	return value.NewText(out.text.String()), err
}

// boundedText builds a result within limits.
type boundedText struct {
	text    strings.Builder
	limits  Limits
	stopped bool
}

func (b *boundedText) write(s string) {
	b.stopped = b.stopped || !b.limits.Tick() || !b.limits.Fits(int64(b.text.Len()+len(s)))
	if !b.stopped {
		b.text.WriteString(s)
	}
}

// replacement is the third argument of REGEXP_REPLACE. In it, $1 stands for the first group, and
// a backslash makes the next character literal.
type replacement struct {
	template string
	groups   int // of the pattern
}

// Results of replacement.cut that are not the number of a group.
const (
	noGroup      = -1
	invalidGroup = -2
)

// cut removes literal text or a reference to a group from the start of s. As in MySQL, a
// reference takes as many digits as still name a group.
func (r replacement) cut(s string) (literal string, group int, rest string) {
	switch {
	case s[0] == '\\' && len(s) > 1:
		return s[1:2], noGroup, s[2:]
	case s[0] != '$':
		if n := strings.IndexAny(s[1:], `\$`); n >= 0 {
			return s[:n+1], noGroup, s[n+1:]
		}
		return s, noGroup, ""
	}
	n := 1
	for ; n < len(s) && s[n] >= '0' && s[n] <= '9'; n++ {
		next := group*10 + int(s[n]-'0')
		if next > r.groups {
			break
		}
		group = next
	}
	if n == 1 {
		group = invalidGroup
	}
	return "", group, s[n:]
}

// highestGroup checks the references to groups, and returns the highest.
func (r replacement) highestGroup() (highest int, err error) {
	for s := r.template; s != ""; {
		var group int
		if _, group, s = r.cut(s); group == invalidGroup {
			return 0, invalid("$ in the replacement of REGEXP_REPLACE must be followed by a "+
				"group number from 0 to %d; use \\\\$ for a literal dollar sign", r.groups)
		}
		highest = max(highest, group)
	}
	return highest, nil
}

// expand writes the replacement for a match in text.
func (r replacement) expand(out *boundedText, text string, match []int) {
	for s := r.template; s != "" && !out.stopped; {
		var part string
		var group int
		if part, group, s = r.cut(s); group >= 0 && match[2*group] >= 0 {
			part = text[match[2*group]:match[2*group+1]]
		}
		out.write(part)
	}
}
