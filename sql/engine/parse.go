package engine

import (
	"context"
	"errors"
	"regexp"
	"runtime/debug"
	"strings"

	ast "github.com/dolthub/vitess/go/vt/sqlparser"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// parsed is a statement as the library's tree, and the clauses that the tree
// has no place for.
type parsed struct {
	ast.Statement
	conflict  *conflict       // ON CONFLICT of an INSERT; nil for none
	returning ast.SelectExprs // nil for none
}

// conflict is ON CONFLICT (columns) or ON CONSTRAINT index DO NOTHING, or DO UPDATE SET sets WHERE
// where.
type conflict struct {
	columns []string // lower case; nil without a target
	index   string   // instead of columns: a unique index, or primary
	nothing bool
	sets    ast.AssignmentExprs
	where   *ast.Where
}

// parse returns the statement as the library's tree. The text has passed the
// dialect's limits of size and depth, without which the parser and the planner
// could overflow the stack.
func (e *Engine) parse(text string, env *result.Env) (st *parsed, err error) {
	defer func() {
		if p := recover(); p != nil { // the parser's fault, and no other statement's
			e.opts.Logger.Error("the parser panicked", "panic", p, "stack", string(debug.Stack()))
			err = fault.New(fault.InvalidSQL, "the statement could not be parsed; try rewriting it")
		}
	}()
	r, p, err := rewrite(text, env)
	if err != nil {
		return nil, err
	}
	tree := planBytesPerToken*int64(len(r.tokens)+len(env.Params)) + planBytesPerByte*int64(len(text))
	if err := env.Memory.Grow(tree); err != nil {
		return nil, err
	}
	if st, err = r.parse(p); err == nil || !r.quoteNames() {
		return st, err
	}
	if p, second := r.split(); second == nil {
		if st, second := r.parse(p); second == nil {
			return st, nil
		}
	}
	return nil, err
}

// parse parses the pieces of the statement.
func (r *rewriter) parse(p pieces) (st *parsed, err error) {
	st = &parsed{}
	if st.Statement, err = parseText(p.main); err != nil {
		return nil, r.unoffered(err)
	}
	if err := r.using(st.Statement); err != nil {
		return nil, err
	}
	r.writtenNames(st.Statement, "", 0)
	if p.conflict != nil {
		if st.conflict, err = p.conflict.parse(); err != nil {
			return nil, err
		}
	}
	if p.returning != "" {
		const before = "SELECT "
		s, err := parseText(before + p.returning)
		if err != nil {
			return nil, err
		}
		list, ok := s.(*ast.Select)
		if !ok || !onlyList(list) {
			return nil, fault.New(fault.InvalidSQL,
				"RETURNING must be the last clause and accepts only a list of columns or "+
					"expressions")
		}
		st.returning = list.SelectExprs
		r.writtenNames(st.returning, before, p.listed)
	}
	return st, nil
}

// onlyList reports whether a SELECT is nothing but its list.
func onlyList(s *ast.Select) bool {
	return len(s.From) == 0 && s.Where == nil && len(s.GroupBy) == 0 && s.Having == nil &&
		len(s.OrderBy) == 0 && s.Limit == nil && len(s.Window) == 0 && s.Into == nil &&
		!locks(s.Lock) && !s.QueryOpts.Distinct && len(s.QueryOpts.DistinctOn) == 0
}

// parse reads the assignments of DO UPDATE as those of an UPDATE.
func (c *conflictText) parse() (*conflict, error) {
	out := &conflict{columns: c.columns, index: c.index, nothing: c.nothing}
	if c.nothing {
		return out, nil
	}
	s, err := parseText("UPDATE t SET " + c.sets)
	if err != nil {
		return nil, err
	}
	u, ok := s.(*ast.Update)
	if !ok || len(u.OrderBy) > 0 || u.Limit != nil {
		return nil, fault.New(fault.InvalidSQL,
			"DO UPDATE SET accepts only assignments and an optional WHERE clause")
	}
	out.sets, out.where = u.Exprs, u.Where
	return out, nil
}

func parseText(sql string) (ast.Statement, error) {
	stmt, err := ast.ParseWithOptions(context.Background(), sql, ast.ParserOptions{})
	if errors.Is(err, ast.ErrEmpty) {
		return nil, fault.New(fault.EmptySQL, "the SQL text contains no statement")
	}
	if err != nil {
		return nil, syntaxFault(err)
	}
	return stmt, nil
}

// parserPosition matches the position in a message of the parser. It counts in the rewritten
// statement, so it would mislead the user.
var parserPosition = regexp.MustCompile(` at position \d+( near |$)`)

// syntaxFault says where the parser stopped, in its own words.
func syntaxFault(err error) error {
	msg := strings.TrimSuffix(err.Error(), "\n")
	if i := strings.IndexByte(msg, '\n'); i >= 0 {
		msg = msg[:i]
	}
	if m := parserPosition.FindStringSubmatchIndex(msg); m != nil {
		msg = msg[:m[0]] + msg[m[2]:]
	}
	return &fault.Error{Code: fault.InvalidSQL, Message: msg, Err: err}
}
