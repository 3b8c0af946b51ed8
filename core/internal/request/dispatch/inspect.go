package dispatch

import (
	"context"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/plan"
)

// StartTask returns a context in which the work on a text of textBytes takes turns with other
// users' work. Parsing does not yield, so a long text waits for its turn first. The caller must
// pause the task when the work ends.
func (m *Manager) StartTask(ctx context.Context, id session.Identity, textBytes int) (
	context.Context, *fair.Task,
) {
	task := new(fair.Task)
	task.Init(m.Hub.Scheduler(), id.Caller, id.Role)
	if textBytes > longText || task.UserIsWaiting() {
		task.TakeTurn(ctx)
	}
	return new(fair.Context).With(ctx, task), task
}

// Inspect parses the only statement of a request as its session would, and returns the number of
// its parameters. It calls bind if that is a query or a write whose plan does not depend on their
// values.
func (m *Manager) Inspect(
	ctx context.Context, id session.Identity, req Request,
	bind func(context.Context, Statement) error,
) (params int, err error) {
	ctx, task := m.StartTask(ctx, id, len(req.SQL))
	defer task.Pause()
	s := req.Session
	if s == nil {
		s = m.NewSession()
		defer s.Close()
	}
	s.state.Lock()
	defer s.state.Unlock()
	limits := m.Limits
	if req.MySQL = nil; s.mysql != nil {
		var account memory.Account
		defer account.Close()
		if req.SQL, err = m.admitMySQLText(id, s.mysql.syntax, req.SQL, &account); err != nil {
			return 0, err
		}
		req.MySQL, req.Namespace = new(s.mysql.settings), s.mysql.database
		limits = m.normalizedLimits(req.SQL)
	}
	if strings.ContainsAny(req.SQL, "?$") && len(req.SQL) <= limits.WithDefaults().MaxBytes {
		for p := range plan.Summarize(req.SQL).Params() {
			params = max(params, p.Number)
		}
	}
	stmts, err := m.parse(&req)
	switch {
	case params > 0 && awaitsValues(req.SQL, err):
		return params, nil
	case err != nil:
		return 0, err
	case len(stmts) > 1:
		return 0, errSeveralStatements
	case len(stmts) == 0 || !isPlanned(stmts[0].Kind) || stmts[0].NeedsLiterals():
		return params, nil
	}
	if s.mysql != nil {
		mysql := &mysqlRequest{mysqlState: s.mysql}
		if err = mysql.readVariables(&stmts[0], req.MySQL); err != nil {
			return 0, err
		}
		if s.mysql.mentions(&stmts[0], s.mysql.temporary.all()) != nil {
			return params, s.mysql.bindOnHost(Statement{ID: id, Request: &req, Parsed: &stmts[0]},
				func(st Statement) error { return bind(ctx, st) })
		}
	}
	return params, bind(ctx, Statement{ID: id, Request: &req, Parsed: &stmts[0], State: &s.state})
}

func isPlanned(k dialect.Kind) bool {
	return k == dialect.Select || k == dialect.Insert || k == dialect.Replace ||
		k == dialect.Update || k == dialect.Delete
}

// awaitsValues reports whether a text may have failed to parse only because the values of its
// parameters are not known yet.
func awaitsValues(text string, err error) bool {
	if err == nil {
		return false
	}
	at := fault.From(err).Position - 1
	return fault.Is(err, fault.Unsupported) ||
		at >= 0 && at < len(text) && (text[at] == '?' || text[at] == '$')
}
