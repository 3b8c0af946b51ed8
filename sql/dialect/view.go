package dialect

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
)

const wordView = "VIEW"

// acceptViewStatement returns the function that parses a statement about views, or nil for other
// statements.
func (p *parser) acceptViewStatement() func() (Kind, Node, error) {
	switch {
	case p.accept(wordDrop, wordView):
		return p.dropView
	case p.accept(wordShow, wordCreate, wordView):
		return func() (Kind, Node, error) {
			ref, err := p.table(true)
			if err != nil {
				return 0, nil, err
			}
			return p.complete(ShowCreateView, &ast.ShowCreateView{TableRef: ref})
		}
	}
	ahead := *p
	if !ahead.accept(wordCreate) && !ahead.accept(wordAlter) {
		return nil
	}
	ahead.accept("OR", "REPLACE")
	ahead.acceptDefiner()
	if ahead.is(wordView) || ahead.is("ALGORITHM") || ahead.is("SQL", "SECURITY") {
		return p.createView
	}
	return nil
}

// acceptDefiner consumes DEFINER = account.
func (p *parser) acceptDefiner() bool {
	if !p.accept("DEFINER") {
		return false
	}
	const maxTokens = 4 // as in = 'root' @ '%'
	for n := 0; n < maxTokens && p.i < len(p.toks) && !p.is("SQL") && !p.is(wordView); n++ {
		p.i++
	}
	return true
}

var wordsBeforeDefiner = []string{
	wordCreate, wordAlter, "REPLACE", "UNDEFINED", "MERGE", "TEMPTABLE",
}

// followsDefiner reports whether the last tokens are DEFINER = name, so that an @ continues an
// account, as in `root`@`%`.
func (lx *lexer) followsDefiner() bool {
	n := len(lx.tokens)
	if n < 4 || !lx.tokens[n-3].Is(lx.src, "DEFINER") || lx.tokens[n-2].Text(lx.src) != "=" {
		return false
	}
	// In a query, definer is the name of a column.
	return slices.ContainsFunc(wordsBeforeDefiner, func(word string) bool {
		return lx.tokens[n-4].Is(lx.src, word)
	})
}

func (p *parser) createView() (Kind, Node, error) {
	n := &ast.CreateView{MustExist: p.next().Is(p.src, wordAlter)}
	n.Replace = n.MustExist || p.accept("OR", "REPLACE")
	err := p.viewOptions(n)
	if err == nil {
		err = p.expect(wordView)
	}
	if err == nil && p.is("IF", "NOT", "EXISTS") {
		err = p.unsupported("CREATE VIEW IF NOT EXISTS is not supported; use CREATE OR REPLACE VIEW")
	}
	if err == nil {
		n.TableRef, err = p.table(true)
	}
	if err == nil {
		n.Label = p.lastLabel()
	}
	if err == nil && p.acceptKind(LeftParen) {
		n.Columns, err = p.viewColumns()
	}
	if err == nil {
		err = p.expect("AS")
	}
	if err == nil {
		n.Query, err = p.viewQuery()
	}
	if err != nil {
		return 0, nil, err
	}
	return CreateView, n, nil
}

func (p *parser) viewOptions(n *ast.CreateView) error {
	if p.accept("ALGORITHM") {
		p.acceptOperator("=")
		switch word := p.word(); word {
		case "MERGE", "TEMPTABLE":
			n.Algorithm = word
		case "UNDEFINED":
		default:
			return p.failExpected("UNDEFINED, MERGE or TEMPTABLE")
		}
		p.i++
	}
	definer := p.acceptDefiner()
	if p.accept("SQL", "SECURITY") {
		if definer = p.accept("DEFINER"); !definer && !p.accept("INVOKER") {
			return p.failExpected("DEFINER or INVOKER")
		}
	}
	if definer {
		p.warn("DEFINER has no effect: a view always reads with the rights and the rows of its " +
			"caller; use a procedure to read with the definer's rights")
	}
	return nil
}

func (p *parser) viewColumns() (names []string, err error) {
	for more := true; more; more = p.acceptKind(Comma) {
		name, err := p.name("a column name")
		if err != nil {
			return nil, err
		}
		names = append(names, name)
	}
	return names, p.expectKind(RightParen)
}

// viewQuery consumes the rest of the statement. The query engine checks its grammar.
func (p *parser) viewQuery() (string, error) {
	if !p.is(wordSelect) && !p.is(wordWith) && p.peek().Kind != LeftParen {
		return "", p.failExpected("a SELECT")
	}
	first := p.i
	for ; p.i < len(p.toks); p.i++ {
		switch t := p.peek(); {
		case t.Kind == Parameter, t.Kind == Variable && p.toks[p.i-1].Kind != Dot:
			return "", p.unsupported("a view cannot contain parameters or variables; filter by " +
				"them in the query that reads the view")
		case p.is("CHECK", "OPTION"):
			return "", p.unsupported("WITH CHECK OPTION is not supported because views are " +
				"read-only; remove it")
		}
	}
	return joinTokens(p.src, p.toks[first:]), nil
}

// joinTokens returns the text of tokens, with one space wherever white space or a comment was.
func joinTokens(src string, toks []Token) string {
	var b strings.Builder
	for i, t := range toks {
		if i > 0 && toks[i-1].End < t.Start {
			b.WriteByte(' ')
		}
		b.WriteString(t.Text(src))
	}
	return b.String()
}

func (p *parser) dropView() (Kind, Node, error) {
	n := &ast.DropView{IfExists: p.ifExists()}
	for more := true; more; more = p.acceptKind(Comma) {
		ref, err := p.table(true)
		if err != nil {
			return 0, nil, err
		}
		n.Views = append(n.Views, ref)
	}
	if !p.accept("RESTRICT") {
		p.accept("CASCADE") // as in MySQL, both leave other views alone
	}
	return p.complete(DropView, n)
}

// RenameNamespaceIn returns the query of a view for a namespace that gets another name. The query
// contains the previous name only in names of three parts, such as ns.groups.t, and in the name
// of a table that a common table expression would otherwise hide.
func RenameNamespaceIn(query string, from, to ident.NamespaceID) (string, error) {
	toks, err := Lex(query, Limits{})
	if err != nil {
		return "", err
	}
	isDot := func(i int) bool { return i >= 0 && i < len(toks) && toks[i].Kind == Dot }
	var b strings.Builder
	copied := int32(0)
	for i, t := range toks {
		if i == 0 || !slices.Contains([]TokenKind{Identifier, QuotedIdentifier}, t.Kind) ||
			!isDot(i+1) || isDot(i-1) || strings.ToLower(t.Name(query)) != string(from) {
			continue
		}
		if isDot(i+3) || toks[i-1].Is(query, "FROM") || toks[i-1].Is(query, "JOIN") {
			b.WriteString(query[copied:t.Start] + quote.Ident(string(to)))
			copied = t.End
		}
	}
	return b.String() + query[copied:], nil
}
