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
	rollsBack := word == "ROLLBACK" && plainRollback.MatchString(fold(st.Text))
	if st.expanded && !s.expanded {
		s.expanded = true
		defer func() { s.expanded = false }()
	}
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

// plainRollback matches what ends a transaction in the shell. Any other form, such as ROLLBACK TO,
// is left to the server.
var plainRollback = regexp.MustCompile(`(?i)^rollback\s*(work|transaction)?$`)

// requireNoHeldWork fails if a transaction has statements after its BEGIN. They would be sent to
// the server, user and group that are current at COMMIT.
func (s *Shell) requireNoHeldWork(command string) error {
	if len(s.held) <= 1 {
		return nil
	}
	return s.requireNoTransaction(command)
}

// abandon reports a transaction that is still open when the user leaves. A script fails then.
func (s *Shell) abandon() error {
	if len(s.held) == 0 {
		return nil
	}
	s.held = nil
	err := s.refuse(fault.New(fault.InvalidSQL,
		"the transaction had no COMMIT, so none of its statements were sent"))
	if s.opts.Interactive {
		return nil
	}
	return err
}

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
	held := s.held
	s.held = nil
	if err := s.run(ctx, q); err != nil {
		if f := fault.From(err); f.Statement > 0 && f.Statement < len(held) && s.opts.Interactive {
			s.say("the transaction was rolled back")
		}
		return err
	}
	for _, st := range held {
		if firstWord(st.Text) == "USE" {
			s.after(ctx, st.Text)
		}
	}
	return nil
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
