package dialect

import (
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// maxAssignments bounds the assignments of one SET.
const maxAssignments = 1000

var variableScopes = map[string]ast.VariableScope{
	"SESSION": ast.ScopeSession, "LOCAL": ast.ScopeLocal,
}

// setVariables parses MySQL's SET. It returns nil for KalamDB's own forms.
func (p *parser) setVariables() (Node, error) {
	p.next()
	if p.is("SEARCH_PATH") || p.is("READ", "STALENESS") || p.is("PASSWORD") || p.is("ROLE") ||
		p.is("DEFAULT", "ROLE") {
		return nil, nil
	}
	n, scope := &ast.SetVariables{}, ast.ScopeUnspecified
	for more := true; more; more = p.acceptKind(Comma) {
		// A dump of all databases sets this variable, which has no effect in any scope.
		if p.is("GLOBAL", "INNODB_STATS_AUTO_RECALC") {
			p.i++
		} else if isGlobalScope(p.word()) {
			return nil, p.at(p.i, errSetGlobal)
		}
		if named, ok := variableScopes[p.word()]; ok { // it also applies to the later assignments
			scope = named
			p.i++
		}
		var err error
		switch {
		case len(n.Assignments) >= maxAssignments:
			err = p.fail(fault.PayloadTooLarge, "a SET can have at most %d assignments; split it",
				maxAssignments)
		case len(n.Assignments) == 0 && p.accept("TRANSACTION"):
			return n, p.transactionCharacteristics(n, scope)
		case p.accept("NAMES"), p.accept("CHARACTER", wordSet), p.accept("CHARSET"):
			err = p.connectionCharset(n)
		default:
			err = p.variableAssignment(n, scope)
		}
		if err != nil {
			return nil, err
		}
	}
	return n, nil
}

func isGlobalScope(word string) bool {
	return word == "GLOBAL" || word == "PERSIST" || word == "PERSIST_ONLY"
}

var errSetGlobal = fault.New(fault.Unsupported, "global variables cannot be set; use SET SESSION, "+
	"or change the server's configuration file")

func (p *parser) transactionCharacteristics(n *ast.SetVariables, scope ast.VariableScope) error {
	if scope == ast.ScopeUnspecified {
		scope = ast.ScopeTransaction
	}
	// Drizzle separates the characteristics with spaces.
	for more := true; more; more = p.acceptKind(Comma) || p.i < len(p.toks) {
		a := ast.VariableAssignment{Name: "transaction_read_only", Scope: scope, Form: ast.ValueText}
		switch {
		case p.accept("READ", "ONLY"):
			a.Value = "ON"
		case p.accept("READ", "WRITE"):
			a.Value = "OFF"
		case !p.accept("ISOLATION", "LEVEL"):
			return p.failExpected("ISOLATION LEVEL, READ ONLY or READ WRITE")
		default:
			a.Name = "transaction_isolation"
			for _, level := range [...]string{
				"READ-UNCOMMITTED", "READ-COMMITTED", "REPEATABLE-READ", "SERIALIZABLE",
			} {
				if a.Value == "" && p.accept(strings.Split(level, "-")...) {
					a.Value = level
				}
			}
			if a.Value == "" {
				return p.failExpected("an isolation level, such as READ COMMITTED")
			}
		}
		n.Assignments = append(n.Assignments, a)
	}
	return nil
}

// connectionCharset parses the rest of SET NAMES charset [COLLATE collation].
func (p *parser) connectionCharset(n *ast.SetVariables) error {
	assign := func(what string, variables ...string) error {
		a := ast.VariableAssignment{Scope: ast.ScopeSession}
		if !p.simpleValue(&a) {
			return p.failExpected(what)
		}
		for _, a.Name = range variables {
			n.Assignments = append(n.Assignments, a)
		}
		return nil
	}
	err := assign("a character set",
		"character_set_client", "character_set_results", "character_set_connection")
	if err == nil && p.accept("COLLATE") {
		err = assign("a collation", "collation_connection")
	}
	return err
}

func (p *parser) variableAssignment(n *ast.SetVariables, scope ast.VariableScope) error {
	a := ast.VariableAssignment{Scope: scope}
	if err := p.variableName(&a); err != nil {
		return err
	}
	if !p.acceptOperator("=") && !p.acceptOperator(":=") {
		return p.failExpected("=")
	}
	first, end := p.i, p.i
	for ; end < len(p.toks) && p.toks[end].Kind != Comma; end++ {
		if p.toks[end].Kind == LeftParen {
			end = matching(p.toks, end)
		}
	}
	if end == first {
		return p.failExpected("a value")
	}
	if end > first+1 || !p.simpleValue(&a) {
		p.i = end
		a.Value = p.consumedSince(first)
	}
	n.Assignments = append(n.Assignments, a)
	return nil
}

func (p *parser) variableName(a *ast.VariableAssignment) error {
	if p.peek().Kind != Variable {
		name, err := p.name("a variable")
		a.Name = strings.ToLower(name)
		return err
	}
	name, system := strings.CutPrefix(strings.ToLower(p.next().Text(p.src)), "@@")
	if !system {
		a.Name, a.Scope = name[1:], ast.ScopeUser
		return nil
	}
	a.Name, a.Scope = name, ast.ScopeTransaction
	prefix, rest, _ := strings.Cut(name, ".")
	if prefix = strings.ToUpper(prefix); isGlobalScope(prefix) {
		return p.at(p.i-1, errSetGlobal)
	}
	if scope, ok := variableScopes[prefix]; ok {
		a.Name, a.Scope = rest, scope
	}
	return nil
}

// simpleValue consumes a value that needs no evaluation, and reports whether there is one.
func (p *parser) simpleValue(a *ast.VariableAssignment) bool {
	t := p.peek()
	switch text := t.Text(p.src); {
	case t.Kind == String:
		a.Form, a.Value = ast.ValueText, UnquoteString(text)
	case t.Kind == Number:
		if _, err := strconv.ParseInt(text, 10, 64); err != nil {
			return false
		}
		a.Form, a.Value = ast.ValueInteger, text
	case a.Scope == ast.ScopeUser, t.Kind != Identifier && t.Kind != QuotedIdentifier,
		p.is("NULL"), p.is("CURRENT_USER"):
		return false
	case p.is("DEFAULT"):
		a.Form = ast.ValueDefault
	default:
		a.Form, a.Value = ast.ValueText, t.Name(p.src)
	}
	p.i++
	return true
}
