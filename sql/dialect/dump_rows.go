package dialect

import (
	"slices"
	"strings"
)

// constantRowTokens returns the number of tokens in the rows of an INSERT or REPLACE, if the rows
// end the statement, have the same width and hold only constants. Otherwise it returns 0.
//
// mysqldump fills such statements up to a megabyte, far beyond [Limits.MaxTokens]. They don't need
// that limit, because the query engine reads their rows in one pass, without its parser.
func constantRowTokens(src string, toks []Token) int {
	values := slices.IndexFunc(toks, func(t Token) bool { return t.Is(src, "VALUES") })
	if values < 0 || !toks[0].Is(src, "INSERT") && !toks[0].Is(src, "REPLACE") {
		return 0
	}
	rows := toks[values+1:]
	rest := rows
	accept := func(kind TokenKind) bool {
		ok := len(rest) > 0 && rest[0].Kind == kind
		if ok {
			rest = rest[1:]
		}
		return ok
	}
	for width := 0; accept(LeftParen); {
		cells := 0
		for more := true; more; more = accept(Comma) {
			n := constantTokens(src, rest)
			if n == 0 {
				return 0
			}
			rest, cells = rest[n:], cells+1
		}
		if !accept(RightParen) || width != 0 && cells != width {
			return 0
		}
		if width = cells; len(rest) == 0 {
			return len(rows)
		}
		if !accept(Comma) {
			return 0
		}
	}
	return 0
}

// constantTokens returns the number of tokens of the constant that toks start with, or 0.
func constantTokens(src string, toks []Token) int {
	if len(toks) < 2 { // a parenthesis must follow
		return 0
	}
	switch first, next := toks[0], toks[1]; {
	case first.Kind == Number, first.Kind == String, first.Kind == BitString, first.Is(src, "NULL"):
		return 1
	case first.Text(src) == "-" && next.Kind == Number && !strings.ContainsAny(next.Text(src), "xX"),
		first.Is(src, "_BINARY") && (next.Kind == String || next.Kind == BitString):
		return 2
	}
	return 0
}
