package migrate

import (
	"context"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/secretparam"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// The database's own server checks the syntax, so the result is right for its release. It has two
// parsers, and each is reached by a read-only request that fails at an unknown column before the
// statement would run:
//
//   - One parses all statements of a request before the first one runs, but leaves out queries,
//     writes of rows and expressions.
//   - The other parses those for EXPLAIN, and then resolves a WITH clause before the rest. So it
//     does not matter that the tables lack the changes of earlier pending statements.
const (
	failingQuery = "SELECT kalam_syntax_check"
	failingTable = "kalam_syntax_check AS (" + failingQuery + ")"
)

// probe is a request that checks a part of a statement.
type probe struct {
	prefix, part string
	start        int // of part in the statement
}

// probes returns the requests that check a statement.
func probes(sql string) []probe {
	t := tokenize(sql).unwrap()
	list := []probe{{failingQuery + ";", sql, 0}}
	// Whether a write may name ns.*.t depends on the table as it is now, so hide its namespace.
	hidden := []byte(sql)
	for i := range t {
		if t.isName(i) && t.is(i+1, ".") && t.is(i+3, ".") {
			copy(hidden[t[i].Start:], strings.Repeat("z", t[i].End-t[i].Start))
		}
	}
	add := func(prefix string, part tokens) {
		if len(part) > 0 {
			start, end := part[0].Start, part[len(part)-1].End
			list = append(list, probe{"EXPLAIN WITH " + prefix, string(hidden[start:end]), start})
		}
	}
	switch t.definedKind() {
	case "table", "policy":
		for i := range t {
			if t.is(i, "check") && t.is(i+1, "(") && !t.is(i-1, ".") {
				add(failingTable+" SELECT 1 WHERE ", t[i:].inParentheses())
			}
		}
	case "view":
		t = t.after("as")
	}
	switch {
	case t.is(0, "with") && t.is(1, "recursive"):
		add("RECURSIVE "+failingTable+", ", t[2:])
	case t.is(0, "with"):
		add(failingTable+", ", t[1:])
	case t.is(0, "select") || t.is(0, writeVerbs...):
		add(failingTable+" ", t)
	}
	return list
}

// checkSyntax returns a *StatementError if the server can't parse a statement of a step. It also
// fails if a secret is not set.
func (m *Migrator) checkSyntax(ctx context.Context, f *File, s *step) error {
	for _, st := range s.statements {
		sql := st.Text
		params, err := secretparam.Params(sql, m.Getenv)
		if err != nil {
			return invalid("line %d of %s: %s", st.Line, f.Name, fault.From(err).Message)
		}
		if params != nil { // a request with two statements can't have one
			for _, t := range slices.Backward(tokenize(sql)) {
				if text := sql[t.Start:t.End]; text == "?" || text == "$1" {
					sql = sql[:t.Start] + "'x'" + sql[t.End:]
				}
			}
		}
		for _, p := range probes(sql) {
			_, err := m.Client.Do(ctx, client.Request{SQL: p.prefix + p.part,
				Namespace: s.namespace, ReadOnly: true})
			if err == nil {
				continue
			}
			switch cause := *fault.From(err); {
			case isTemporary(err):
				return err
			case cause.Code == fault.PayloadTooLarge:
				m.warn(f, s, "the syntax was not checked: "+cause.Message)
			case cause.Statement == 2, cause.Code == fault.InvalidSQL && cause.Position > len(p.prefix):
				cause.Statement, cause.Position = 0, p.start+max(cause.Position-len(p.prefix), 0)
				return &StatementError{File: f.Name, Statement: st, Err: &cause, NotBegun: true}
			}
		}
	}
	return nil
}
