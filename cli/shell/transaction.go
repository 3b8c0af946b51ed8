package shell

import (
	"context"
	"regexp"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// take runs a statement, or holds it while a transaction is open: each request
// stands for itself on the server, so BEGIN ... COMMIT goes as one.
func (s *Shell) take(ctx context.Context, st Statement) error {
	word := firstWord(st.Text)
	begins := word == "BEGIN" || word == "START"
	rollsBack := word == "ROLLBACK" && !toSavepoint.MatchString(fold(st.Text))
	switch {
	case len(s.held) == 0 && s.dump.table != "":
		return s.dropForDump(ctx, s.query(st))
	case len(s.held) == 0 && rollsBack:
		s.say("no transaction is open, so nothing was rolled back; earlier statements have taken effect")
		return nil
	case len(s.held) == 0 && !begins:
		return s.run(ctx, s.query(st))
	case rollsBack:
		s.held = nil
		s.say("transaction rolled back; none of its statements were sent")
		return nil
	case s.bound != nil:
		s.bound = nil
		return s.refuse(fault.New(fault.Unsupported,
			"parameters are not supported between BEGIN and COMMIT; the statement was skipped"))
	}
	s.held = append(s.held, st)
	if word == "COMMIT" {
		return s.send(ctx)
	}
	if s.opts.Interactive && begins {
		s.say("transaction started; its statements are sent together at COMMIT")
	}
	return nil
}

// toSavepoint matches a ROLLBACK TO, which leaves the transaction open.
var toSavepoint = regexp.MustCompile(`(?i)\bto\b`)

// send runs what is held as one request.
func (s *Shell) send(ctx context.Context) error {
	q := query{isTransaction: true}
	if n := len(s.held); s.dryRun && n > 2 && firstWord(s.held[n-1].Text) == "COMMIT" {
		s.held = s.held[1 : n-1] // a dry run is a transaction by itself
	}
	for i, st := range s.held {
		if i > 0 {
			q.sql += between
		}
		q.sql += st.Text
	}
	if !s.opts.Interactive {
		q.parts = s.held
	}
	s.held = nil
	return s.run(ctx, q)
}

// between stands between the statements of one request.
const between = ";\n"

// query makes a query of a statement that stands for itself.
func (s *Shell) query(st Statement) query {
	q := query{sql: st.Text, params: s.params()}
	if !s.opts.Interactive {
		q.line = st.Line
	}
	return q
}

// part returns the statement of a transaction that an error is about, and the
// error as one of that statement.
func (q query) part(f *fault.Error) (query, *fault.Error) {
	before := 0
	for i, st := range q.parts {
		if f.Statement == i+1 {
			e := *f
			e.Position = max(f.Position-before, 0)
			return query{sql: st.Text, line: st.Line}, &e
		}
		before += len(st.Text) + len(between)
	}
	return q, f
}
