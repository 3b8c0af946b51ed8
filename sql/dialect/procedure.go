package dialect

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/steps"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

const (
	wordProcedure = "PROCEDURE"
	wordCall      = "CALL"
)

// isProcedure reports whether tokens begin CREATE [OR REPLACE] PROCEDURE.
func isProcedure(src string, toks []Token) bool {
	p := parser{src: src, toks: toks}
	return p.is(wordCreate, wordProcedure) || p.is(wordCreate, "OR", "REPLACE", wordProcedure)
}

// acceptProcedureStatement consumes the first words of a statement about procedures, and returns
// the function that parses the rest. It returns nil for other statements.
func (p *parser) acceptProcedureStatement() func() (Kind, Node, error) {
	switch {
	case p.accept(wordCall):
		return p.callProcedure
	case p.accept(wordCreate, wordProcedure):
		return func() (Kind, Node, error) { return p.createProcedure(false) }
	case p.accept(wordCreate, "OR", "REPLACE", wordProcedure):
		return func() (Kind, Node, error) { return p.createProcedure(true) }
	case p.accept(wordDrop, wordProcedure):
		return p.dropProcedure
	case p.accept("GRANT", wordExecute):
		return func() (Kind, Node, error) { return p.executeGrant(GrantExecute, "TO") }
	case p.accept("REVOKE", wordExecute):
		return func() (Kind, Node, error) { return p.executeGrant(RevokeExecute, "FROM") }
	case p.accept(wordShow, "PROCEDURES"):
		return p.showProcedures
	case p.accept(wordShow, wordCreate, wordProcedure):
		return func() (Kind, Node, error) { return p.showProcedure(ShowCreateProcedure) }
	case len(p.toks) > 4 && p.toks[4].Kind != Dot && // else a table or namespace has that name
		p.accept(wordShow, "GRANTS", "ON", wordProcedure):
		return func() (Kind, Node, error) { return p.showProcedure(ShowProcedureGrants) }
	}
	return nil
}

// procedureRef consumes [ns.]name.
func (p *parser) procedureRef() (r ast.ProcedureRef, err error) {
	if p.i+1 < len(p.toks) && p.toks[p.i+1].Kind == Dot {
		if r.Namespace, err = p.ownNamespace(); err != nil {
			return r, err
		}
		p.i++
	}
	r.Name, err = p.plainName("procedure")
	return r, err
}

// plainName consumes a name without special characters, and returns it in lower case.
func (p *parser) plainName(of string) (string, error) {
	at := p.i
	name, err := p.name("a " + of + " name")
	if err != nil {
		return "", err
	}
	if !ident.IsPlainName(name) {
		return "", p.at(at, fault.New(fault.InvalidParameter, "%s name %q must start with a letter, "+
			"and have at most %d letters, digits and underscores", of, fault.Excerpt(name, maxExcerpt),
			ident.MaxName))
	}
	return strings.ToLower(name), nil
}

// textFrom returns the text from token first up to the next token. There must be at least one.
func (p *parser) textFrom(first int) string { return p.src[p.toks[first].Start:p.toks[p.i-1].End] }

// eachInParens consumes ([item, ...]), and calls item to consume each one.
func (p *parser) eachInParens(item func() error) error {
	if err := p.expectKind(LeftParen); err != nil || p.acceptKind(RightParen) {
		return err
	}
	for {
		if err := item(); err != nil {
			return err
		}
		if !p.acceptKind(Comma) {
			return p.expectKind(RightParen)
		}
	}
}

// mysqlProcedureWords start a procedure's characteristics or body in MySQL.
var mysqlProcedureWords = strings.Fields(
	"BEGIN CONTAINS DETERMINISTIC LANGUAGE MODIFIES NO NOT READS")

// createProcedure reads p (name type, ...) [SQL SECURITY DEFINER | INVOKER] [COMMIT ON RETURN]
// [COMMENT 'text'] DO (step; ...).
func (p *parser) createProcedure(replace bool) (Kind, Node, error) {
	n := &ast.CreateProcedure{Replace: replace}
	var err error
	if n.ProcedureRef, err = p.procedureRef(); err != nil {
		return 0, nil, err
	}
	if i := slices.IndexFunc(p.toks, func(t Token) bool { return t.Kind == Parameter }); i >= 0 {
		p.i = i
		return 0, nil, p.unsupported("%s has no value here; refer to a procedure's parameters by name",
			fault.Excerpt(p.peek().Text(p.src), maxExcerpt))
	}
	first := p.i
	if err := p.eachInParens(func() error { return p.procedureParam(n) }); err != nil {
		return 0, nil, err
	}
	if err := p.procedureOptions(n); err != nil {
		return 0, nil, err
	}
	if slices.Contains(mysqlProcedureWords, p.word()) {
		return 0, nil, p.unsupported("MySQL's syntax for a procedure's body is not supported; list " +
			"the statements as DO (statement; ...)")
	}
	if err := p.expect("DO"); err != nil {
		return 0, nil, err
	}
	if n.Steps, err = parseSteps(p, "procedure", (*parser).procedureStep); err != nil {
		return 0, nil, err
	}
	for i := range n.Steps {
		n.Steps[i].Offset -= int(p.toks[0].Start)
	}
	n.Definition = p.textFrom(first)
	return p.complete(CreateProcedure, n)
}

// procedureOptions reads the options of a procedure, which may come in any order.
func (p *parser) procedureOptions(n *ast.CreateProcedure) error {
	for hasSecurity := false; ; {
		switch {
		case !n.CommitOnReturn && p.accept("COMMIT", "ON", "RETURN"):
			n.CommitOnReturn = true
		case n.Comment == nil && p.accept("COMMENT"):
			comment, err := p.text("a comment")
			if err != nil {
				return err
			}
			n.Comment = &comment
		case !hasSecurity && p.accept("SQL", "SECURITY"):
			if n.Invoker, hasSecurity = p.accept("INVOKER"), true; !n.Invoker && !p.accept("DEFINER") {
				return p.failExpected("DEFINER or INVOKER")
			}
		default:
			return nil
		}
	}
}

// procedureParam reads [IN] name type [DEFAULT literal], and adds it to n.
func (p *parser) procedureParam(n *ast.CreateProcedure) error {
	if p.is("OUT") || p.is("INOUT") {
		return p.unsupported("%s parameters are not supported; return values with the last step",
			p.word())
	}
	p.accept("IN")
	at := p.i
	name, err := p.plainName("parameter")
	switch {
	case err != nil:
		return err
	case steps.Reserved(name):
		return p.at(at, fault.New(fault.InvalidSQL,
			"parameter %s is named like a keyword; rename it, for example to p_%[1]s", name))
	case slices.ContainsFunc(n.Params, func(o ast.ProcedureParam) bool { return o.Name == name }):
		return p.at(at, fault.New(fault.InvalidSQL, "two parameters are named %s; rename one", name))
	case len(n.Params) == maxProcedureParams:
		return p.at(at, fault.New(fault.InvalidSQL,
			"a procedure can have at most %d parameters; pass more values as JSON", maxProcedureParams))
	}
	first := p.i
	t, err := (&tableBuilder{parser: p}).columnType()
	if err != nil {
		return err
	}
	param := ast.ProcedureParam{Name: name, Type: t, TypeText: p.textFrom(first)}
	if p.accept("DEFAULT") {
		if param.Default, err = p.paramDefault(&param); err != nil {
			return err
		}
	}
	n.Params = append(n.Params, param)
	return nil
}

// paramDefault reads a literal or NULL. A function is refused, because a call must have the same
// arguments when it is approved, run and repeated.
func (p *parser) paramDefault(param *ast.ProcedureParam) (*ddl.Default, error) {
	at := p.i
	d, err := (&tableBuilder{parser: p}).defaultValue(param.Type)
	if fault.Is(err, fault.Unsupported) && p.toks[at].Kind != BitString ||
		err == nil && d.Func != "" {
		return nil, p.at(at, fault.New(fault.Unsupported, "the DEFAULT of parameter %s must be a "+
			"literal or NULL; for a computed value, use DEFAULT NULL and COALESCE(%[1]s, ...) in the "+
			"steps", param.Name))
	}
	return d, err
}

const maxProcedureParams = 64

// procedureStep reads one step, whose tokens are all that the parser has.
func (p *parser) procedureStep() (s ast.ProcedureStep, err error) {
	s.Offset = int(p.toks[0].Start)
	if p.accept("RAISE") {
		return s, p.raise(&s)
	}
	if p.accept(wordStep) {
		if s.Name, err = p.plainName("step"); err != nil {
			return s, err
		}
	}
	_, isEngines := engineKinds[p.word()]
	switch {
	case p.i == len(p.toks):
		return s, p.failExpected("a statement")
	case !isEngines && !p.is(wordWith) && p.peek().Kind != LeftParen:
		return s, p.unsupported("a step of a procedure must be SELECT, INSERT, UPDATE, DELETE, "+
			"REPLACE or an unnamed RAISE, not %s", fault.Excerpt(p.peek().Text(p.src), maxExcerpt))
	}
	first := p.i
	p.i = len(p.toks)
	s.SQL = p.textFrom(first)
	return s, nil
}

// raise reads message [WHEN condition].
func (p *parser) raise(s *ast.ProcedureStep) error {
	first := p.i
	for depth := 0; p.i < len(p.toks) && (depth > 0 || !p.is(wordWhen)); p.i++ {
		switch k := p.peek().Kind; {
		case k == LeftParen, p.is("CASE"):
			depth++
		case k == RightParen, p.is("END"):
			depth--
		}
	}
	if p.i == first {
		return p.failExpected("a message, such as 'not enough credit'")
	}
	s.Raise = p.textFrom(first)
	if !p.accept(wordWhen) {
		return nil
	}
	if first = p.i; first == len(p.toks) {
		return p.failExpected("a condition")
	}
	p.i = len(p.toks)
	s.When = p.textFrom(first)
	return nil
}

func (p *parser) dropProcedure() (Kind, Node, error) {
	n := &ast.DropProcedure{IfExists: p.ifExists()}
	var err error
	if n.ProcedureRef, err = p.procedureRef(); err != nil {
		return 0, nil, err
	}
	return p.complete(DropProcedure, n)
}

// callProcedure reads p [(value, ...) | USING (object)].
func (p *parser) callProcedure() (Kind, Node, error) {
	n := new(ast.Call)
	var err error
	if n.ProcedureRef, err = p.procedureRef(); err == nil && p.i < len(p.toks) {
		n.ByName = p.accept("USING")
		err = p.eachInParens(func() error {
			arg, err := p.argument()
			n.Args = append(n.Args, arg)
			return err
		})
	}
	if err == nil && n.ByName && len(n.Args) != 1 {
		err = fault.New(fault.InvalidSQL, "USING takes one value: a JSON object with the arguments")
	}
	if err == nil {
		err = p.end()
	}
	if err != nil {
		return 0, nil, err
	}
	return Call, n, nil
}

// executeGrant reads ON PROCEDURE p TO | FROM grantee, ....
func (p *parser) executeGrant(k Kind, preposition string) (Kind, Node, error) {
	n := &ast.ExecuteGrant{Revoke: k == RevokeExecute}
	err := p.expect("ON", wordProcedure)
	if err == nil {
		n.ProcedureRef, err = p.procedureRef()
	}
	if err == nil {
		n.Grantees, err = p.executeGrantees(preposition)
	}
	if err != nil {
		return 0, nil, err
	}
	return p.complete(k, n)
}

// executeGrantees reads TO | FROM grantee, ....
func (p *parser) executeGrantees(preposition string) (list []string, err error) {
	if err := p.expect(preposition); err != nil {
		return nil, err
	}
	for more := true; more; more = p.acceptKind(Comma) {
		switch word := p.word(); word {
		case "USER", "READER", "WRITER", "ADMIN", "VISITOR":
			p.next()
			list = append(list, strings.ToLower(word))
		default:
			return nil, p.failExpected("user, reader, writer, admin or visitor")
		}
	}
	return list, nil
}

// showProcedures reads [IN ns].
func (p *parser) showProcedures() (Kind, Node, error) {
	n := new(ast.ShowProcedures)
	if p.accept("IN") || p.accept("FROM") {
		var err error
		if n.Namespace, err = p.anyNamespace(); err != nil {
			return 0, nil, err
		}
	}
	if err := p.end(); err != nil {
		return 0, nil, err
	}
	return ShowProcedures, n, nil
}

func (p *parser) showProcedure(k Kind) (Kind, Node, error) {
	ref, err := p.procedureRef()
	if err != nil {
		return 0, nil, err
	}
	return p.complete(k, &ast.ShowProcedure{ProcedureRef: ref})
}
