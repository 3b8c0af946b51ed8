package dialect

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// MySQLTraits is what a MySQL session needs to know about a statement before it is planned.
type MySQLTraits struct {
	// Source is the statement's complete text, from which [ParseMySQL] returns the same statement.
	Source string
	// Variables lists the variables that the statement reads, in lower case: "@a", "@@global.b".
	Variables []string
	// Into lists the user variables of SELECT ... INTO, without the @. The clause is removed from
	// Statement.Text.
	Into []string

	UsesTables     bool // false for a SELECT without FROM
	UsesNamedLocks bool // it calls GET_LOCK or a related function
	ReleasesLocks  bool // it calls RELEASE_LOCK or RELEASE_ALL_LOCKS, and no related function
	HasLimit       bool // outside parentheses

	// LocksRows is set if there is a locking clause, which Statement.Text has as plain FOR UPDATE,
	// followed by its OF list. Exclusive is false for FOR SHARE.
	LocksRows, Exclusive, NoWait, SkipLocked bool
}

var namedLockFunctions = []string{
	"GET_LOCK", "RELEASE_LOCK", "RELEASE_ALL_LOCKS", "IS_FREE_LOCK", "IS_USED_LOCK",
}

// inspect sets st.MySQL, and removes from st.Text what only the session understands. p has the
// tokens of st.Text.
func (p *parser) inspect(st *Statement, source string) error {
	if strings.HasSuffix(source, "--") { // another node would read that as a comment
		return p.at(len(p.toks)-1, fault.New(fault.InvalidSQL,
			"the statement ends with a minus sign; add an operand, or a space after -- for a comment"))
	}
	traits := &MySQLTraits{Source: source, UsesTables: st.Kind != Select}
	st.MySQL = traits
	var text strings.Builder
	copied, depth := p.toks[0].Start, 0
	replace := func(first int, with string) {
		text.WriteString(p.src[copied:p.toks[first].Start])
		text.WriteString(with)
		copied = p.toks[p.i-1].End
	}
	for p.i = 0; p.i < len(p.toks); {
		first := p.i
		t := p.next()
		switch {
		case t.Kind == LeftParen:
			depth++
		case t.Kind == RightParen:
			depth--
		case t.Kind != Variable && t.Kind != Identifier, first > 0 && p.toks[first-1].Kind == Dot:
		case t.Kind == Variable && st.Node == nil && p.acceptOperator(":="):
			return p.at(first, fault.New(fault.Unsupported, "assigning a variable inside an "+
				"expression is not supported; use SET or SELECT ... INTO"))
		case t.Kind == Variable:
			traits.Variables = append(traits.Variables, strings.ToLower(t.Text(p.src)))
		case st.Node != nil:
		case t.Is(p.src, "FROM"):
			traits.UsesTables = traits.UsesTables || !p.is("DUAL")
		case t.Is(p.src, "LIMIT"):
			traits.HasLimit = traits.HasLimit || depth == 0
		case t.Is(p.src, "INTO") && st.Kind == Select && depth == 0 && p.peek().Kind == Variable:
			if err := p.intoVariables(traits); err != nil {
				return err
			}
			replace(first, "")
		case p.lockingClause(t, traits):
			replace(first, "FOR UPDATE"+p.lockingOptions(traits))
		case p.peek().Kind == LeftParen:
			p.noteCall(t, traits)
		}
	}
	if text.Len() > 0 {
		st.Text = text.String() + p.src[copied:p.toks[len(p.toks)-1].End]
	}
	slices.Sort(traits.Variables)
	traits.Variables = slices.Compact(traits.Variables)
	return nil
}

// noteCall updates traits for a call of the given function.
func (p *parser) noteCall(function Token, traits *MySQLTraits) {
	for _, name := range namedLockFunctions {
		if function.Is(p.src, name) {
			traits.ReleasesLocks = strings.HasPrefix(name, "RELEASE_") &&
				(traits.ReleasesLocks || !traits.UsesNamedLocks)
			traits.UsesNamedLocks = true
		}
	}
}

func (p *parser) intoVariables(traits *MySQLTraits) error {
	for more := true; more; more = p.acceptKind(Comma) {
		name := p.peek().Text(p.src)
		if p.peek().Kind != Variable || strings.HasPrefix(name, "@@") {
			return p.failExpected("a user variable, such as @total")
		}
		traits.Into = append(traits.Into, strings.ToLower(name[1:]))
		p.i++
	}
	return nil
}

// lockingClause consumes the mode of a locking clause that starts with first, and reports whether
// there is one.
func (p *parser) lockingClause(first Token, traits *MySQLTraits) bool {
	switch {
	case first.Is(p.src, "LOCK") && p.accept("IN", "SHARE", "MODE"):
	case !first.Is(p.src, "FOR"):
		return false
	case p.accept("UPDATE"):
		traits.Exclusive = true
	case !p.accept("SHARE"):
		return false
	}
	traits.LocksRows = true
	return true
}

// lockingOptions consumes the rest of a locking clause, and returns its OF list after a space.
func (p *parser) lockingOptions(traits *MySQLTraits) (tables string) {
	if first := p.i; p.accept("OF") {
		for p.acceptKind(Identifier) || p.acceptKind(QuotedIdentifier) {
			if !p.acceptKind(Comma) && !p.acceptKind(Dot) {
				break
			}
		}
		tables = " " + p.src[p.toks[first].Start:p.toks[p.i-1].End]
	}
	if p.accept("NOWAIT") {
		traits.NoWait = true
	} else if p.accept("SKIP", "LOCKED") {
		traits.SkipLocked = true
	}
	return tables
}
