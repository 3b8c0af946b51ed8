package dialect

import (
	"strconv"

	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// MySQLControl is the kind of the statements that only [ParseMySQL] returns and that a MySQL
// session answers by itself, such as SET and LOCK TABLES. It is not among the [Kinds].
const MySQLControl Kind = 254

// sessionStatement parses the statements about a MySQL session. It returns a nil node for any
// other statement, and then leaves the parser where it was.
func (p *parser) sessionStatement(word string) (kind Kind, n Node, err error) {
	kind = MySQLControl
	switch word {
	case wordBegin, wordStart:
		kind = Begin
		n, err = p.beginWithModes()
	case wordCommit, wordRollback:
		kind, n, err = p.endWithChain()
	case wordSet:
		n, err = p.setVariables()
	case wordShow:
		n, err = p.showSessionState()
	case "LOCK":
		n, err = p.lockTables()
	case "UNLOCK":
		if p.next(); p.acceptTables() {
			n = &ast.UnlockTables{}
		}
	case "DO":
		p.next()
		do := &ast.Do{}
		do.Expressions, err = p.restOfStatement("an expression")
		n = do
	case wordFlush, wordAlter:
		n, err = p.maintenanceHint()
	}
	switch {
	case err != nil:
		return 0, nil, err
	case n == nil:
		p.i = 0
		return 0, nil, nil
	}
	return kind, n, p.end()
}

// consumedSince returns the text from token first to the last one that was consumed.
func (p *parser) consumedSince(first int) string {
	return p.src[p.toks[first].Start:p.toks[p.i-1].End]
}

// restOfStatement consumes all tokens, of which there must be at least one, and returns their text.
func (p *parser) restOfStatement(what string) (string, error) {
	first := p.i
	if first >= len(p.toks) {
		return "", p.failExpected(what)
	}
	p.i = len(p.toks)
	return p.consumedSince(first), nil
}

func (p *parser) beginWithModes() (Node, error) {
	if !p.accept(wordStart, "TRANSACTION") {
		return nil, nil
	}
	n := &ast.Begin{}
	// Drizzle separates the modes with spaces.
	for ; p.i < len(p.toks); p.acceptKind(Comma) {
		switch {
		case p.accept("WITH", "CONSISTENT", "SNAPSHOT"):
			n.ConsistentSnapshot = true
		case !n.ReadWrite && p.accept("READ", "ONLY"):
			n.ReadOnly = true
		case !n.ReadOnly && p.accept("READ", "WRITE"):
			n.ReadWrite = true
		default:
			return nil, p.failExpected("WITH CONSISTENT SNAPSHOT, READ ONLY or READ WRITE")
		}
	}
	return n, nil
}

func (p *parser) endWithChain() (Kind, Node, error) {
	commits := p.next().Is(p.src, wordCommit)
	if !p.accept("WORK") {
		p.accept("TRANSACTION")
	}
	chain := p.accept("AND", "CHAIN")
	p.accept("AND", "NO", "CHAIN")
	p.accept("NO", wordRelease)
	switch {
	case p.is(wordRelease):
		return 0, nil, p.unsupported("RELEASE is not supported here; close the connection instead")
	case commits:
		return Commit, &ast.Commit{Chain: chain}, nil
	}
	return Rollback, &ast.Rollback{Chain: chain}, nil
}

func (p *parser) showSessionState() (_ Node, err error) {
	p.next()
	if p.is("COUNT") || p.is("WARNINGS") || p.is("ERRORS") {
		return p.showWarnings()
	}
	n := &ast.ShowVariables{Global: p.accept("GLOBAL")}
	if !n.Global && !p.accept("SESSION") {
		p.accept("LOCAL")
	}
	if n.Status = p.accept("STATUS"); !n.Status && !p.accept("VARIABLES") {
		return nil, nil
	}
	switch {
	case p.accept("LIKE"):
		if !p.acceptKind(String) && !p.acceptKind(Parameter) {
			return nil, p.failExpected("a pattern in single quotes")
		}
		n.Like = p.consumedSince(p.i - 1)
	case p.accept("WHERE"):
		n.Where, err = p.restOfStatement("a condition")
	}
	return n, err
}

func (p *parser) showWarnings() (_ Node, err error) {
	n := &ast.ShowWarnings{Count: p.accept("COUNT"), Limit: -1}
	if n.Count && !(p.acceptKind(LeftParen) && p.acceptOperator("*") && p.acceptKind(RightParen)) {
		return nil, p.failExpected("COUNT(*)")
	}
	if n.ErrorsOnly = p.accept("ERRORS"); !n.ErrorsOnly && !p.accept("WARNINGS") {
		return nil, p.failExpected("WARNINGS or ERRORS")
	}
	if n.Count || !p.accept("LIMIT") {
		return n, nil
	}
	if n.Limit, err = p.rowCount(); err == nil && p.acceptKind(Comma) {
		n.Offset = n.Limit
		n.Limit, err = p.rowCount()
	}
	return n, err
}

func (p *parser) rowCount() (int, error) {
	n, err := strconv.Atoi(p.peek().Text(p.src))
	if err != nil {
		return 0, p.failExpected("a number of rows")
	}
	p.i++
	return n, nil
}

func (p *parser) acceptTables() bool { return p.accept("TABLES") || p.accept("TABLE") }

// dottedName consumes a name with any number of parts, and returns its text.
func (p *parser) dottedName() (string, error) {
	first := p.i
	for more := true; more; more = p.acceptKind(Dot) {
		if _, err := p.name("a table name"); err != nil {
			return "", err
		}
	}
	return p.consumedSince(first), nil
}

func (p *parser) lockTables() (Node, error) {
	if p.next(); !p.acceptTables() {
		return nil, nil
	}
	n := &ast.LockTables{}
	for more := true; more; more = p.acceptKind(Comma) {
		name, err := p.dottedName()
		if err == nil && (p.accept("AS") || !p.is("READ") && !p.is("WRITE")) {
			_, err = p.name("READ or WRITE")
		}
		if err != nil {
			return nil, err
		}
		lock := ast.TableLock{Name: name, Write: p.accept("WRITE")}
		if !lock.Write && !p.accept("READ", "LOCAL") && !p.accept("READ") {
			return nil, p.failExpected("READ or WRITE")
		}
		n.Tables = append(n.Tables, lock)
	}
	return n, nil
}

func (p *parser) maintenanceHint() (Node, error) {
	if p.accept(wordAlter, "TABLE") {
		name, err := p.dottedName()
		if err == nil && (p.accept("DISABLE", "KEYS") || p.accept("ENABLE", "KEYS")) &&
			p.i == len(p.toks) {
			return &ast.MaintenanceHint{Table: name}, nil
		}
		return nil, nil
	}
	if !p.accept(wordFlush, "LOCAL") && !p.accept(wordFlush, "NO_WRITE_TO_BINLOG") &&
		!p.accept(wordFlush) || !p.accept("TABLES") && !p.accept("PRIVILEGES") {
		return nil, nil
	}
	if p.i < len(p.toks) {
		return nil, p.unsupported("FLUSH TABLES with a list or a lock is not supported; for a " +
			"consistent dump, use mysqldump --single-transaction")
	}
	return &ast.MaintenanceHint{}, nil
}
