package syntax

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/storedsql/sqlsummary"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// Summary answers the questions of other modules about a SQL text. Only [Summary.Uses] needs the
// parser. The methods in this file are cheap, and also work on text that does not parse, such as a
// statement that still lacks the values of its parameters.
type Summary struct {
	// Err is set if the text can't be split into tokens. It then counts as empty.
	Err error

	tokenList
}

// Summarize returns the summary of a text.
func Summarize(sql string) *Summary {
	tokens, err := dialect.Lex(sql, dialect.Limits{MaxBytes: len(sql)})
	return &Summary{Err: err, tokenList: tokenList{sql, tokens}}
}

// Is reports whether the text is a single statement that starts with the words, in upper case.
func (s *Summary) Is(words ...string) bool {
	end := s.index(dialect.Semicolon)
	return s.startsWith(0, words...) && (end < 0 || end == len(s.tokens)-1)
}

// Defines reports whether the text creates an object of a kind such as MODEL, or sets its options,
// also inside EXECUTE or a flow.
func (s *Summary) Defines(kind string) bool {
	for i := range s.tokens {
		if s.startsWith(i, "CREATE", kind) || s.startsWith(i, "OR", "REPLACE", kind) ||
			s.startsWith(i, "ALTER", kind) && s.is(i+3, "SET") {
			return true
		}
	}
	return false
}

// HasPipes reports whether the text has the operator ||.
func (s *Summary) HasPipes() bool {
	return slices.ContainsFunc(s.tokens, func(t dialect.Token) bool { return t.Text(s.src) == "||" })
}

// Mentions reports whether the text has a name in any role, after the qualifier unless that is "".
func (s *Summary) Mentions(qualifier, name string) bool {
	for i, t := range s.tokens {
		if strings.EqualFold(t.Name(s.src), name) &&
			(qualifier == "" || s.kind(i-1) == dialect.Dot && s.lower(i-2) == qualifier) {
			return true
		}
	}
	return false
}

// Params returns the uses of parameters, in order.
func (s *Summary) Params() iter.Seq[sqlsummary.Param] {
	return func(yield func(sqlsummary.Param) bool) {
		before, body := 0, s.index(dialect.LeftParen)
		for i, t := range s.tokens {
			if t.Kind != dialect.Parameter {
				continue
			}
			p := sqlsummary.Param{Number: paramNumber(s.text(i), before)}
			p.InExecute = s.is(0, "EXECUTE") && i < body
			p.NamesUser = s.startsWith(i-2, "AS", "USER") || s.startsWith(i-2, "ADD", "MEMBER") ||
				s.startsWith(i-2, "TO", "USER") ||
				s.is(1, "INVITE") && s.is(i-2, "USER") && s.text(i-1) == "="
			if before++; !yield(p) {
				return
			}
		}
	}
}

// ExecutesAsExpression reports whether the user or group of an EXECUTE has parentheses.
func (s *Summary) ExecutesAsExpression() bool {
	depth, pairs := 0, 0
	for i, t := range s.tokens {
		if depth += s.nesting(i); depth == 1 && t.Kind == dialect.LeftParen {
			pairs++
		}
	}
	return s.is(0, "EXECUTE") && pairs > 1
}

// Normalized returns a text that is equal for texts that differ only in spacing, comments, the case
// of unquoted words, and the words that renamed maps to others.
func (s *Summary) Normalized(renamed map[string]string) string {
	if s.Err != nil {
		return s.src
	}
	words := make([]string, len(s.tokens))
	for i, t := range s.tokens {
		if words[i] = s.text(i); t.Kind == dialect.Identifier {
			words[i] = cmp.Or(renamed[s.lower(i)], s.lower(i))
		}
	}
	return strings.Join(words, " ")
}

// index returns the first token of a kind, or -1.
func (l *tokenList) index(kind dialect.TokenKind) int {
	return slices.IndexFunc(l.tokens, func(t dialect.Token) bool { return t.Kind == kind })
}

// lower returns a string as written, and any other token in lower case and without quotes.
func (l *tokenList) lower(i int) string {
	if l.kind(i) == dialect.String || l.kind(i) == noToken {
		return l.text(i)
	}
	return strings.ToLower(cmp.Or(l.tokens[i].Name(l.src), l.text(i)))
}
