package syntax

import (
	"slices"
	"strings"

	ast "github.com/dolthub/vitess/go/vt/sqlparser"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// This file has the forms of PostgreSQL and SQLite that are accepted since release 0.6, because
// each has exactly one meaning here. The rewriter gives them to Vitess as follows:
//
//	INTERVAL '7 days', '7 days'::interval    k
//	x IS [NOT] DISTINCT FROM y               x <=> :mk | y
//	COUNT(x) FILTER (WHERE c)                COUNT(x, :mk, (c))
//	x [ASC] NULLS FIRST, x DESC NULLS LAST   x ASC, x DESC
//
// Each is recognised by its tokens alone, so that SyntaxOf06 finds it in any kind of definition.
// All other foreign forms fail, and package foreignsql adds the advice.

// SyntaxOf06 describes a construct in the text that release 0.5 refuses, or returns "". The text
// can be a whole definition, such as CREATE FLOW.
func (s *Summary) SyntaxOf06() string {
	l := tokenList{s.src, normalize(s.src, slices.Clone(s.tokens))}
	return l.syntaxOf06()
}

func (l *tokenList) syntaxOf06() string {
	var calls []string // the word before each open parenthesis
	for i := range l.tokens {
		if l.nesting(i) > 0 {
			calls = append(calls, l.word(i-1))
		} else if l.nesting(i) < 0 && len(calls) > 0 {
			calls = calls[:len(calls)-1]
		}
		_, isMySQLType := castTypes[l.word(i+1)]
		switch text := l.intervalText(i); {
		case text >= 0 && parseInterval(stringContent(l.text(text))) != nil:
			return "an interval with its unit in the string"
		case l.distinctFromEnd(i) > i:
			return "IS DISTINCT FROM"
		case l.startsFilter(i):
			return "FILTER"
		case l.startsCopyFile(i):
			return "COPY FILE"
		case l.functionOf06(i) != "":
			return "the function " + l.functionOf06(i)
		case l.setsGroupPayer(i):
			return "the group option payer"
		case l.isDefaultNullOrder(i):
			return "NULLS " + l.word(i+1)
		case l.is(i, "AS") && len(calls) > 0 && calls[len(calls)-1] == "CAST" && !isMySQLType,
			l.text(i) == "::" && operatorTypes[l.lower(i+1)] == value.Bool:
			return "a cast to " + strings.ToUpper(l.lower(i+1))
		}
	}
	return ""
}

// startsCopyFile reports whether COPY FILE starts at token i, and not a column copy with the alias
// file. The id is a string, a parameter or a value such as NEW.attachment.
func (l *tokenList) startsCopyFile(i int) bool {
	return l.startsWith(i, "COPY", "FILE") && (l.is(i+3, "IN") && l.is(i+5, "FROM") ||
		l.kind(i+2) == dialect.Identifier && l.kind(i+3) == dialect.Dot)
}

// setsGroupPayer reports whether an ALTER GROUP with the option payer starts at token i.
func (l *tokenList) setsGroupPayer(i int) bool {
	if !l.startsWith(i, "ALTER", "GROUP") {
		return false
	}
	const maxTokens = 64 // more than the statement can have
	for end := i + maxTokens; i < end && l.kind(i) != dialect.Semicolon && l.nesting(i) >= 0; i++ {
		if strings.EqualFold(strings.Trim(l.text(i), "`\""), "payer") && l.text(i+1) == "=" {
			return true
		}
	}
	return false
}

// borrowedForm rewrites the form that starts at token i, if there is one.
func (r *rewriter) borrowedForm(i int) (last int, ok bool) {
	switch text := r.intervalText(i); {
	case text >= 0:
		if last = i + 1; text == i {
			last++
		}
		if !r.isShift(i, last) {
			return i, false
		}
		if r.intervals[i] = parseInterval(r.content(text)); r.intervals[i] != nil {
			r.operand(i, reference(i))
			return last, true
		}
	case r.distinctFromEnd(i) > i:
		last = r.distinctFromEnd(i)
		r.isName[last] = true // this FROM does not end a select list
		r.operator(i, "<=> "+marker(i)+" |")
		r.hasDistinctFrom = true
		return last, true
	case r.isDefaultNullOrder(i) && r.afterOperand:
		if !r.isKeyword(i-1, "ASC", "DESC") {
			r.operand(i, "ASC")
		}
		return i + 1, true
	case r.filters[i]:
		r.out[i-1], r.after[r.closing[i+1]] = ",", ")"
		r.operator(i, marker(i)+" ,")
		r.open(i + 1)
		return i + 2, true
	}
	return i, false
}

// intervalText returns the string of INTERVAL 'text' without a unit, or of 'text'::interval, if one
// of these starts at token i. Otherwise it returns -1.
func (l *tokenList) intervalText(i int) int {
	switch {
	case l.kind(i+1) == dialect.String && l.is(i, "INTERVAL") && !units[l.word(i+2)]:
		return i + 1
	case l.kind(i) == dialect.String && l.text(i+1) == "::" && l.is(i+2, "INTERVAL"):
		return i
	}
	return -1
}

// isShift reports whether the interval from token first to last is added to or subtracted from
// something. Intervals are not values here, so they can't be multiplied or compared.
func (r *rewriter) isShift(first, last int) bool {
	before, after := r.text(first-1), r.text(last+1)
	return after != "*" && after != "/" && before != "*" && (before == "+" || before == "-" ||
		after == "+" || r.group().frame || before == "," && r.group().function != "")
}

// distinctFromEnd returns the last token of the IS [NOT] DISTINCT FROM at i, or i if there is none.
func (l *tokenList) distinctFromEnd(i int) int {
	switch {
	case l.kind(i-1) == dialect.Dot:
	case l.startsWith(i, "IS", "DISTINCT", "FROM"):
		return i + 2
	case l.startsWith(i, "IS", "NOT", "DISTINCT", "FROM"):
		return i + 3
	}
	return i
}

// distinctFrom converts IS [NOT] DISTINCT FROM, which starts at token i. The double negation makes
// <=> a condition, so that it is never the distance of two embeddings.
func (c *converter) distinctFrom(i int, left, right Expr) Expr {
	return negateIf(c.is(i+1, "NOT"), operator("NOT", operator("<=>", left, right)))
}

// isDefaultNullOrder reports whether token i starts a NULLS FIRST or NULLS LAST that asks for the
// order which NULL has anyway.
func (l *tokenList) isDefaultNullOrder(i int) bool {
	if !l.is(i, "NULLS") || l.kind(i-1) == dialect.Dot || l.canStartName(i) {
		return false
	}
	if l.is(i-1, "DESC") {
		return l.is(i+1, "LAST")
	}
	return l.is(i+1, "FIRST")
}

// startsFilter reports whether token i is the FILTER of f(...) FILTER (WHERE.
func (l *tokenList) startsFilter(i int) bool {
	return l.is(i, "FILTER") && l.kind(i-1) == dialect.RightParen &&
		l.kind(i+1) == dialect.LeftParen && l.is(i+2, "WHERE")
}

// filterable are the aggregates that accept FILTER. They skip NULL, so a row can be left out by
// making its argument NULL.
var filterable = []string{"COUNT", "SUM", "AVG", "MIN", "MAX"}

// callEnd returns the last token of the call of a function at i, including its FILTER.
func (r *rewriter) callEnd(i int, function string) int {
	closing := r.closing[i+1]
	if !r.startsFilter(closing+1) || !slices.Contains(filterable, function) {
		return closing
	}
	r.filters[closing+1] = true
	return r.closing[closing+2]
}

// cutFilter removes the condition of FILTER from the arguments of a call, if it has one.
func (c *converter) cutFilter(args ast.SelectExprs) (rest ast.SelectExprs, condition ast.Expr) {
	if n := len(args); n > 2 {
		mark, isMark := args[n-2].(*ast.AliasedExpr)
		last, isExpr := args[n-1].(*ast.AliasedExpr)
		if isMark && isExpr && c.filters[c.markerToken(mark.Expr)] {
			return args[:n-2], last.Expr
		}
	}
	return args, nil
}

// applyFilter makes the first argument of an aggregate NULL unless the condition is true.
func applyFilter(call *Call, condition Expr) {
	if call.Star {
		call.Star, call.Args = false, []Expr{&Const{Value: value.NewBigInt(1)}}
	}
	if len(call.Args) > 0 {
		call.Args[0] = &Case{When: []Expr{condition}, Then: []Expr{call.Args[0]}}
	}
}

// The names of the calls that stand for a cast to BOOLEAN, and for CAST(x AS INTEGER), which
// PostgreSQL rounds and SQLite truncates.
const (
	BooleanCast = "cast as boolean"
	IntegerCast = "cast as integer"
)

// cast returns the cast of e whose :: or name is at token i.
func (c *converter) cast(e Expr, i int) Expr {
	switch {
	case c.casts[i].Kind == value.Bool:
		return &Call{Name: BooleanCast, Args: []Expr{e}, Pos: Pos(i + 1)}
	case c.is(i, "CAST") && c.is(c.closing[i+1]-1, "INTEGER", "INT") && c.is(c.closing[i+1]-2, "AS"):
		return &Call{Name: IntegerCast, Args: []Expr{e}, Pos: Pos(i + 1)}
	}
	return &Cast{Expr: e, Type: c.casts[i]}
}
