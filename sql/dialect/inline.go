package dialect

import (
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
)

// Inline replaces the parameters of a statement with quoted literals. It applies to a
// single statement that manages users or groups, and to those of topics: these often
// carry user input, but [Parse] needs their values. For any other text, ok is false.
func Inline(text string, params []value.Value, lim Limits) (whole string, ok bool, err error) {
	toks, err := Lex(text, lim.WithDefaults())
	if err != nil {
		return "", false, err
	}
	toks, rest := cut(text, toks)
	if len(rest) > 0 || !inlines(text, toks) {
		return "", false, nil
	}
	var b strings.Builder
	last, marks, used := int32(0), 0, 0
	for i, t := range toks {
		if t.Kind != Parameter {
			continue
		}
		marks++
		n := marks
		if digits, numbered := strings.CutPrefix(t.Text(text), "$"); numbered {
			n, err = strconv.Atoi(digits)
		}
		if err != nil || n < 1 || n > len(params) {
			return "", true, fault.New(fault.InvalidParameter,
				"missing value for parameter %s; the number of parameters in the request is %d",
				fault.Excerpt(t.Text(text), maxExcerpt), len(params))
		}
		counts := slices.ContainsFunc([]string{"OFFSET", "FROM", "LIMIT", "PARTITION", "PARTITIONS"},
			func(word string) bool { return toks[i-1].Is(text, word) }) ||
			toks[0].Is(text, wordReset) && toks[i-1].Is(text, "TO")
		literal, err := literalOf(params[n-1], n, counts)
		if err != nil {
			return "", true, err
		}
		// The spaces keep it apart from a literal next to it.
		b.WriteString(text[last:t.Start] + " " + literal + " ")
		last, used = t.End, max(used, n)
	}
	if marks > 0 && used < len(params) {
		return "", true, fault.New(fault.InvalidParameter,
			"wrong number of parameters: expected %d, got %d", used, len(params))
	}
	return b.String() + text[last:], marks > 0, nil
}

// inlines reports whether tokens are a statement that Inline is for.
func inlines(text string, toks []Token) bool {
	is := func(i int, words ...string) bool {
		return i < len(toks) &&
			slices.ContainsFunc(words, func(w string) bool { return toks[i].Is(text, w) })
	}
	if is(0, "GRANT", "REVOKE") ||
		is(0, wordCreate) && (is(1, "POLICY") || is(1, "OR") && is(3, "POLICY")) {
		return true
	}
	if is(0, wordExtend, wordNack) || is(0, wordReset, wordDrop) && is(1, wordConsumer) ||
		is(0, wordCreate, wordRetry) && is(1, wordTopic) {
		return true
	}
	if isProcedure(text, toks) || isFilteredShow(text, toks) {
		return true
	}
	return is(0, "ACK", "CONSUME") || is(0, "SHOW") && is(1, "MEMBERS") ||
		is(0, wordJoin, wordOpen, wordBlock, wordUnblock) ||
		is(0, wordCreate, wordDrop) && is(1, wordInvite) ||
		is(0, wordCreate, "ALTER", "DROP") && is(1, wordUser, "GROUP") && !is(2, "TABLE")
}

// literalOf returns parameter number n as a literal. counts says that a number stands there, which
// clients send as text where it is a BIGINT.
func literalOf(v value.Value, n int, counts bool) (string, error) {
	if v.IsNull() {
		return "", fault.New(fault.InvalidParameter,
			"parameter %d must be a string or a number, not NULL", n)
	}
	if _, err := strconv.ParseUint(v.Text(), 10, 63); counts && err == nil {
		return v.Text(), nil
	}
	return quote.String(v.Text()), nil
}
