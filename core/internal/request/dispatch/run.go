package dispatch

import (
	"cmp"
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

const maxRequestID = 256 // bytes

// longText is the size of SQL in bytes whose parsing and planning take some milliseconds.
const longText = 8 << 10

var errSeveralStatements = fault.New(fault.InvalidSQL, "the text contains more than one "+
	"statement; send them one at a time, or turn on multi-statements in the driver")

// call is a request that is running. It holds its session's mutex.
type call struct {
	*running
	m       *Manager
	id      session.Identity
	session *Session // Request.Session, or else one for this request
	sink    Sink

	cluster *placement // nil on a single server
	ranHere bool       // a statement has started on this node
	users   Users      // nil until then, and for a single statement
}

// running is the part of a call that its statements point to, so that the rest stays on the stack.
type running struct {
	Request
	task    fair.Task // one for all statements, so that many short ones take turns as well
	taskCtx fair.Context
}

// Run runs the statements of a request one after another. When one fails, those before it stay
// done, and the *fault.Error names its number and, where known, the position in the text.
//
// A request without a session stops with a replica.Elsewhere at a statement that needs another
// node. That is the first one, unless the request has a Progress to record which.
func (m *Manager) Run(ctx context.Context, id session.Identity, req Request, sink Sink) error {
	c := &call{running: &running{Request: req}, m: m, id: id, session: req.Session, sink: sink}
	if c.session == nil {
		c.session = m.NewSession()
		defer c.session.Close()
	}
	s := c.session
	c.task.Init(m.Hub.Scheduler(), id.Caller, id.Role)
	defer c.task.Pause()
	// Parsing and planning don't yield. The statements of a MySQL session take their own turns.
	if c.textSize() > longText || s.mysql == nil && c.task.UserIsWaiting() {
		c.task.TakeTurn(ctx)
	}
	s.state.Lock()
	defer s.state.Unlock()
	if c.Session != nil {
		defer s.state.ResolveInsertID()
	}
	if err := c.admit(); err != nil {
		m.Board.Refuse(fault.CodeOf(err))
		return err
	}
	next, end := 0, len(c.stmts)
	if s.mysql != nil && end == 0 { // only comments
		return sink(&Result{Kind: dialect.MySQLControl})
	}
	if s.mysql == nil && !m.Reader.Alone() {
		next, end = c.resume(ctx, &req)
		defer c.report()
	}
	for next < end {
		var err error
		switch i := next; {
		case s.mysql != nil:
			next, err = i+1, c.runMySQL(ctx, i)
		case c.cluster == nil:
			next, err = i+1, c.runHere(ctx, i, 0)
		default:
			next, err = c.route(ctx, i)
		}
		if err != nil {
			if c.isEnclosed() && c.ranHere && next > 1 {
				s.state.End(nil)
			}
			return err
		}
	}
	if c.Session == nil && s.state.Tx != nil {
		return fault.New(fault.InvalidSQL, "the transaction was rolled back because COMMIT is "+
			"missing; add it and run the transaction again").At(end, 0)
	}
	return nil
}

// admit parses the request, and checks it as a whole.
func (c *call) admit() (err error) {
	if mysql := c.session.mysql; mysql != nil {
		if c.stmts, err = c.parseMySQL(); err != nil {
			mysql.diagnostics = nil
			mysql.noteError(err)
		} else if len(c.stmts) == 0 { // only comments, which MySQL runs as an empty statement
			mysql.diagnostics, mysql.settings.RowCount = nil, 0
		}
		c.task.Pause()
		return err
	}
	if c.stmts, err = c.m.parse(&c.Request); err != nil {
		return err
	}
	if err := labels.Check(c.Label); err != nil {
		return err
	}
	c.As, c.Group = c.id.As, c.id.Group
	switch several := len(c.stmts) > 1; {
	case c.OneStatement && several:
		return errSeveralStatements
	case len(c.Params) > 0 && several:
		return fault.New(fault.InvalidParameter,
			"params can only be used with a single statement, but the request has %d; send them "+
				"as \"statements\", each with its own params", len(c.stmts))
	case len(c.RequestID) > maxRequestID:
		return fault.New(fault.InvalidParameter, "request_id is longer than %d bytes", maxRequestID)
	case c.OneRead && (several || !reads(c.stmts[0].Kind)):
		return fault.New(fault.InvalidParameter, "only a single read-only statement can be "+
			"streamed; send other requests with Accept: application/json")
	case c.DryRun:
		err = c.admitDryRun()
	}
	switch {
	case err != nil:
		return err
	case c.Progress != nil && !c.Progress.IsWithin(len(c.stmts)):
		return fault.New(fault.MalformedRequest, "the forwarded request lacks the statement to run")
	case c.id.ReadOnly:
		// The outcome of a request with an id would be stored, and reads are safe to repeat anyway.
		c.Called, c.RequestID = cmp.Or(c.Called, c.RequestID), ""
	}
	return nil
}

func reads(k dialect.Kind) bool {
	c := k.Info().Class
	return c == dialect.Read || c == dialect.Session
}

// runHere runs the statement at index i on this node, where it was placed for the given shard.
func (c *call) runHere(ctx context.Context, i int, shard ident.ShardID) error {
	if c.ranHere {
		c.task.Yield(ctx)
	} else if err := c.awaitMinSeq(ctx); err != nil {
		return err
	}
	c.ranHere = true
	if err := c.checkUsers(ctx, i); err != nil {
		return c.locate(i, err)
	}
	state := &c.session.state
	tx := state.Tx
	err := c.m.RunStatement(c.taskCtx.With(ctx, &c.task), Statement{
		ID: c.id, Request: c.of(i), Parsed: &c.stmts[i], Number: i + 1,
		State: state, Shard: shard, Forwardable: c.isForwardable(i),
	}, c.sinkOf(i))
	if err != nil {
		err = state.ExplainMove(tx, err, c.Session == nil)
	}
	if err == nil || replica.IsElsewhere(err) {
		return err
	}
	return c.locate(i, err)
}

func (c *call) awaitMinSeq(ctx context.Context) error {
	if c.MinSeq == "" || c.Hosted != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.m.Transactions.Limits.StatementTimeout)
	defer cancel()
	err := c.m.Reader.Await(ctx, c.MinSeq)
	if err != nil && !replica.IsElsewhere(err) {
		c.m.Board.Refuse(fault.CodeOf(err))
	}
	return err
}

// sinkOf returns the sink for the result of the statement at index i.
func (c *call) sinkOf(i int) Sink {
	switch {
	case c.isEnclosed() && i == 0: // a BEGIN that the client did not send
		return discard
	case c.session.state.Tx != nil && startsDataJob(c.stmts[i].Kind):
		return warnOfJobInTransaction(c.sink)
	}
	return c.sink
}

// locate makes err the error of the statement at index i.
func (c *call) locate(i int, err error) error {
	if c.Retry {
		err = warnOfEarlier(err, c.stmts)
	}
	return Locate(err, &c.stmts[i], c.number(i))
}

// Locate adds to err which statement failed, and where in the whole text.
func Locate(err error, st *dialect.Statement, number int) error {
	e := fault.From(err)
	pos := e.Position
	if pos > 0 {
		pos += st.Offset
	}
	return e.At(number, pos)
}
