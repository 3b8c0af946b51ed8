package exec

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store"
)

// RUN FLOW is planned by another package, but must behave like an INSERT: it takes parameters,
// happens once per request id and belongs to its transaction. Its handler finds the methods for
// that by a type assertion, because the released interface statement.Runner can't grow.

// Depth returns how many flows led to the statement, or 0 if a client sent it.
func (c *runner) Depth() int { return c.req.Depth }

// Select runs a query as a part of the statement: with its parameters, and in its transaction.
func (c *runner) Select(ctx context.Context, query string, sink Sink) error {
	r := (*run)(c)
	st, staleness := r.st, r.session.Staleness
	defer func() { r.st, r.session.Staleness = st, staleness }()
	r.st, r.session.Staleness = &dialect.Statement{Kind: dialect.Select, Text: query}, 0
	err := r.read(ctx, sink)
	if e := fault.From(err); err != nil && e.Position > 0 {
		moved := *e
		moved.Position = 0 // the position is in a text that the client did not send
		return &moved
	}
	return err
}

// Write commits the writes to system tables that plan returns, or adds them to the open
// transaction. It returns the plan's Returned rows. For a repeated request it returns those of the
// first copy, and does not call plan.
//
// plan may be called again after a conflict. Its argument is nil in a transaction, and for a
// request without an id. committed, if not nil, is called once the writes are applied.
func (c *runner) Write(ctx context.Context, plan func(*command.Request) (*result.Result, error),
	committed func() error,
) (result.Rows, error) {
	r := (*run)(c)
	if err := r.x.Reader.CatchUpTo(ctx, 0); err != nil {
		return nil, err
	}
	if r.session.Tx != nil {
		a, err := r.addPlanned(ctx, plan, committed)
		return a.Rows, err
	}
	request, err := r.request()
	if err != nil {
		return nil, err
	}
	turn := r.x.Commits.Turn()
	defer turn.End()
	for left := maxReplans; left >= 0; {
		outcome, a, err := r.tryPlanned(ctx, plan, request, turn)
		if err == nil && outcome == commit.Written && committed != nil {
			err = committed()
		}
		if err != nil || outcome == commit.Written || outcome == commit.Repeated {
			return a.Rows, err
		}
		waited, err := turn.Wait(ctx)
		if err == nil {
			err = r.x.Reader.CatchUpTo(ctx, 0)
		}
		if err != nil {
			return nil, err
		}
		if !waited {
			left--
		}
	}
	return nil, fault.New(fault.TransactionConflict, "the statement conflicted with concurrent "+
		"writes %d times in a row; run it again", maxReplans+1)
}

// tryPlanned makes one attempt of Write outside a transaction.
func (r *run) tryPlanned(ctx context.Context, plan func(*command.Request) (*result.Result, error),
	request *commit.Request, turn *commit.Turn,
) (commit.Outcome, commit.Answer, error) {
	s := r.x.Reader.Present()
	defer s.Release()
	var identified *command.Request
	if request != nil {
		first, err := r.x.Commits.Recall(s.View, request)
		if err != nil {
			return 0, commit.Answer{}, err
		}
		if first != nil {
			a, err := first.Answer()
			return commit.Repeated, a, err
		}
		identified = request.Command()
	}
	planned, err := plan(identified)
	if err == nil {
		r.memory.Set(0) // release the memory of an earlier attempt
		err = r.chargeWrites(planned)
	}
	if err != nil {
		return 0, commit.Answer{}, err
	}
	if planned.Writes == nil {
		request = nil // without writes, there is no command that could record the request
	}
	planned.Resolves = true // on a duplicate key, plan again: another writer got there first
	fair.Pause(ctx)
	return r.x.Commits.Write(ctx,
		&commit.Statement{View: s.View, Planned: planned, Request: request, Turn: turn})
}

// addPlanned is Write in a transaction.
func (r *run) addPlanned(ctx context.Context, plan func(*command.Request) (*result.Result, error),
	committed func() error,
) (commit.Answer, error) {
	tx := r.session.Tx
	if a, repeats, err := tx.Again(); repeats {
		return a, err
	}
	planned, err := plan(nil)
	if err == nil {
		err = r.chargePending(planned)
	}
	if err != nil {
		return commit.Answer{}, err
	}
	defer tx.SettleMemory()
	a, err := r.x.Commits.Add(ctx, tx.Transaction,
		&commit.Statement{View: tx.Reads.View, Planned: planned}, r.req.RequestID != "")
	if err == nil && committed != nil {
		tx.AfterCommit = append(tx.AfterCommit, committed)
	}
	return a, err
}

// SelectFrom runs a query on one system table as a part of the statement, with rows as the
// contents of that table. SHOW filters its rows this way.
func (c *runner) SelectFrom(ctx context.Context, query string, rows [][]value.Value) (
	t Table, err error,
) {
	previous := c.system
	defer func() { c.system = previous }()
	c.system = &suppliedRows{rows: func(context.Context, *store.View) ([][]value.Value, error) {
		return rows, nil
	}}
	err = c.Select(ctx, query, func(res *Result) (err error) {
		t, err = res.Whole(ctx)
		return err
	})
	return t, err
}
