package steps

import (
	"slices"
	"strings"
)

// beforeValue are the keywords that a value may follow. After any other word, a name is an alias,
// a type or a unit, as in INTERVAL n DAY.
var beforeValue = strings.Fields(`ALL AND BETWEEN BINARY BOTH BY CASE DISTINCT DIV ELSE ESCAPE FOR
	FROM HAVING ILIKE IN INTERVAL LEADING LIKE LIMIT MOD NOT OFFSET ON OR REGEXP RETURNING RLIKE SELECT
	THEN TRAILING WHEN WHERE XOR`)

// unitFunctions take a keyword such as DAY as their first argument.
var unitFunctions = strings.Fields(`EXTRACT GET_FORMAT TIMESTAMPADD TIMESTAMPDIFF`)

// otherReserved are the remaining words that have a meaning of their own where a value may stand.
var otherReserved = strings.Fields(`CURRENT_DATE CURRENT_TIME CURRENT_TIMESTAMP CURRENT_USER DEFAULT
	DELETE DUPLICATE CONFLICT EXISTS FALSE INSERT LOCALTIME LOCALTIMESTAMP NULL REPLACE SHARE STEP TRUE
	UPDATE UTC_DATE UTC_TIME UTC_TIMESTAMP WITH`)

// Reserved reports whether a word is a keyword that can't be the name of a parameter.
func Reserved(word string) bool {
	word = strings.ToUpper(word)
	return slices.Contains(beforeValue, word) || slices.Contains(otherReserved, word) ||
		slices.Contains(modifiers, word) || slices.Contains(afterTable, word) && word != "VALUE"
}

// isParameter reports whether token i is the name of a parameter in the place of a value.
func (s *scanner) isParameter(i int) bool {
	if len(s.params) == 0 || !slices.Contains(s.params, strings.ToLower(s.name(i))) ||
		s.is(i+1, Dot) || s.is(i+1, LeftParen) || s.is(i+1, String) { // such as DATE '2026-01-01'
		return false
	}
	if s.is(i-1, LeftParen) {
		return !slices.Contains(unitFunctions, s.word(i-2))
	}
	if s.is(i-1, Operator) {
		return s.toks[i-1].Value != "::"
	}
	return s.is(i-1, Comma) || slices.Contains(beforeValue, s.word(i-1))
}

// ShadowedParameter returns a parameter that is used where its name could also mean a column that
// the statement itself defines, such as one of a subquery in FROM. It returns "" if there is none.
func (t *Text) ShadowedParameter() string {
	uses := make(map[int]bool) // by offset
	for _, n := range t.Names {
		uses[n.Start] = len(n.Parts) == 1
	}
	for i := range t.Names {
		n := &t.Names[i]
		if uses[n.Start] && (n.inDerivedTable(uses) || t.mayMeanAlias(n)) {
			return strings.ToLower(n.Parts[0])
		}
	}
	return ""
}

// inDerivedTable reports whether a visible relation that is not stored declares a column named n.
func (n *Name) inDerivedTable(uses map[int]bool) bool {
	for sc := n.scope; sc != nil; sc = sc.parent {
		for _, r := range sc.relations {
			for i, t := range r.body {
				isName := t.Kind == Identifier || t.Kind == QuotedIdentifier
				isCall := i+1 < len(r.body) && r.body[i+1].Kind == LeftParen
				if isName && !isCall && !uses[t.Start] && strings.EqualFold(t.Value, n.Parts[0]) {
					return true
				}
			}
		}
	}
	return false
}

// mayMeanAlias reports whether n follows AS n and the start of a clause that sees aliases.
func (t *Text) mayMeanAlias(n *Name) bool {
	declared := false
	for i := 1; i < len(t.toks) && t.toks[i].Start < n.Start; i++ {
		tok := t.toks[i]
		if declared && (tok.is("ORDER") || tok.is("GROUP") || tok.is("HAVING")) {
			return true
		}
		declared = declared || t.toks[i-1].is("AS") && strings.EqualFold(tok.Value, n.Parts[0])
	}
	return false
}
