package syntax

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

func wordSet(words string) map[string]bool {
	set := map[string]bool{}
	for _, w := range strings.Fields(words) {
		set[w] = true
	}
	return set
}

var (
	// reserved are the words that are keywords unless reservedNames says otherwise. All other
	// words are names, except in the contexts that the rewriter knows.
	reserved = wordSet(`ALL AND AS ASC BETWEEN BINARY BY CASE COLLATE CROSS DEFAULT DELETE DESC
		DISTINCT DISTINCTROW DIV DUAL ELSE EXCEPT EXISTS FALSE FOR FROM GROUP HAVING
		HIGH_PRIORITY IGNORE IN INNER INSERT INTERSECT INTERVAL INTO IS JOIN LATERAL LEFT LIKE
		LIMIT LOW_PRIORITY MOD NATURAL NOT NULL ON OR ORDER OUTER OVER PARTITION RECURSIVE REGEXP
		REPLACE RETURNING RIGHT RLIKE SELECT SET SQL_BIG_RESULT SQL_CACHE SQL_CALC_FOUND_ROWS
		SQL_NO_CACHE SQL_SMALL_RESULT STRAIGHT_JOIN TABLE THEN TRUE UNION UPDATE USING VALUES
		WHEN WHERE WINDOW WITH XOR`)
	// constants are the reserved words that are values.
	constants = wordSet(`NULL TRUE FALSE DEFAULT`)
	// niladic are the functions that can be called without parentheses.
	niladic = wordSet(`CURRENT_DATE CURRENT_TIME CURRENT_TIMESTAMP CURRENT_USER LOCALTIME
		LOCALTIMESTAMP UTC_DATE UTC_TIME UTC_TIMESTAMP`)
	// units are the units of INTERVAL, EXTRACT, TIMESTAMPADD and TIMESTAMPDIFF.
	units = wordSet(`MICROSECOND SECOND MINUTE HOUR DAY WEEK MONTH QUARTER YEAR YEAR_MONTH DAY_HOUR
		DAY_MINUTE DAY_SECOND DAY_MICROSECOND HOUR_MINUTE HOUR_SECOND HOUR_MICROSECOND
		MINUTE_SECOND MINUTE_MICROSECOND SECOND_MICROSECOND`)

	// beforeName are the keywords that a name can follow.
	beforeName = wordSet(`SELECT DISTINCT ALL WHERE AND OR XOR NOT ON HAVING BY WHEN THEN ELSE CASE
		BETWEEN LIKE ILIKE REGEXP RLIKE SET DIV MOD RETURNING FROM JOIN STRAIGHT_JOIN INTO UPDATE
		AS WITH RECURSIVE WINDOW OVER BINARY ESCAPE INTERVAL`)
	// afterName are the keywords that can follow a name.
	afterName = wordSet(`FROM AS IS IN AND OR XOR NOT LIKE ILIKE REGEXP RLIKE BETWEEN ASC DESC WHERE
		GROUP HAVING ORDER LIMIT UNION INTERSECT EXCEPT WHEN THEN ELSE END DIV MOD SET VALUES
		SELECT JOIN LEFT RIGHT INNER CROSS NATURAL STRAIGHT_JOIN ON USING COLLATE RETURNING
		SEPARATOR WINDOW FOR OFFSET`)
	// prefixes are the keywords that start a term, so that a sign or a star can follow them.
	prefixes = wordSet(`SELECT DISTINCT ALL NOT CASE INTERVAL BINARY WHEN`)
)

// reservedNames marks the reserved words that are where only a name or a value can be. Tables
// may have columns such as order or group, so a statement that does not parse is tried again
// with these words as names. Before a minus sign, as in NOT - 1, a prefix can be either; it is
// marked if subtract is true.
func (l *tokenList) reservedNames(subtract bool) []bool {
	names := make([]bool, len(l.tokens))
	for i := 1; i < len(l.tokens); i++ {
		word := l.word(i)
		names[i] = reserved[word] && !constants[word] && !names[i-1] && l.canStartName(i) &&
			l.isUsedAsName(i, subtract)
	}
	return names
}

// canStartName reports whether a name can follow the token before i.
func (l *tokenList) canStartName(i int) bool {
	switch l.kind(i - 1) {
	case dialect.Comma:
		return true
	case dialect.LeftParen:
		return !l.is(i-2, "OVER")
	case dialect.Operator:
		return l.text(i-1) != "*" || !l.isStar(i-1)
	}
	return beforeName[l.word(i-1)] && l.kind(i-2) != dialect.Dot &&
		!l.startsWith(i-2, "DO", "UPDATE")
}

// isUsedAsName decides from the following tokens whether the reserved word at i is a name.
func (l *tokenList) isUsedAsName(i int, subtract bool) bool {
	switch {
	case l.is(i-1, "INTO") && l.kind(i+1) == dialect.LeftParen:
		return true
	case !l.canFollowName(i + 1):
		return false
	case !prefixes[l.word(i)], l.is(i-1, "FROM", "JOIN", "INTO", "UPDATE", "AS"),
		l.is(i+1, "IS", "HAVING", "WHERE", "LIMIT"):
		return true
	case l.kind(i+1) == dialect.Identifier: // SELECT distinct FROM t, SELECT DISTINCT from FROM t
		return !l.canFollowName(i+2) && !l.is(i+1, "WHEN")
	}
	switch l.text(i + 1) {
	case "*": // all * 2, SELECT ALL * FROM t
		return !l.canFollowName(i + 2)
	case "-":
		return subtract
	case "!", "~":
		return false
	}
	return true
}

func (l *tokenList) canFollowName(i int) bool {
	switch l.kind(i) {
	case noToken, dialect.Comma, dialect.RightParen, dialect.Dot, dialect.Operator:
		return true
	}
	return afterName[l.word(i)]
}

// isStar reports whether the * at i stands for all columns, rather than for multiplication.
func (l *tokenList) isStar(i int) bool {
	switch l.kind(i - 1) {
	case dialect.Comma, dialect.Dot, dialect.LeftParen:
		return true
	}
	return l.is(i-1, "SELECT", "DISTINCT", "ALL")
}
