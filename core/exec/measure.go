package exec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/activity"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/meter"
	"github.com/kalamdb/kalamdb-go/core/internal/request/procedure"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/records/cost"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store"
)

// This file registers statements, steps of procedures and evaluations of live queries with the
// activity.Board, which lists running work and accounts for its cost.

var errPanic = fault.New(fault.Internal, "the statement panicked")

// enter lists p among the node's running work, and returns the counters for p's resource usage.
func (x *Executor) enter(p *activity.Process, source meter.Source) *cost.Usage {
	p.Number, p.Cost.Source, p.Cost.SQL = x.numbers.Add(1), source, p.Statement.Text
	x.Board.Enter(p)
	return &p.Cost.Usage
}

// chargedUser returns the user in whose totals the work of an identity counts.
func chargedUser(id *session.Identity) ident.UserID {
	// The server's own work is charged to nobody, since it may run in the name of an erased user.
	if id.Role == ident.RoleSystem {
		return ""
	}
	user := id.PaidBy()
	if _, isGroup := user.Group(); isGroup || user == "" {
		return id.Caller
	}
	return user
}

// idleProcesses pools zeroed processes. Allocating one would be 7 % of the memory of a read by key.
var idleProcesses = sync.Pool{New: func() any { return new(activity.Process) }}

// releaseProcess returns r.process to the pool. Call it only after Board.Leave or Board.End.
func (r *run) releaseProcess() {
	if p := r.process; p.Reusable() {
		r.process, r.usage, *p = nil, nil, activity.Process{}
		idleProcesses.Put(p)
	}
}

func (r *run) enter(began time.Time) {
	p := idleProcesses.Get().(*activity.Process)
	r.process = p
	p.ID, p.Statement, p.Namespace = r.id, r.st, r.req.Namespace
	p.Remote, p.Trace = r.req.Remote, r.req.Trace
	p.RequestID = cmp.Or(r.req.Called, r.req.RequestID)
	p.Began, p.Cancel = began, r.deadline.Cancel
	source := meter.Request
	if r.req.Depth > 0 {
		source = meter.Flow
	}
	r.usage = r.x.enter(p, source)
}

func (r *run) leave(err error) {
	defer r.releaseProcess()
	p := r.process
	if err != nil && replica.IsElsewhere(err) { // the node it is forwarded to will count it
		r.x.Board.Leave(p)
		return
	}
	id := &r.id
	if id.Caller == "" { // a refused EXECUTE AS USER left r.id empty, so charge the sender
		id = &p.ID
	}
	p.Cost.User = chargedUser(id)
	r.x.Board.End(p, fault.CodeOf(err))
}

func returnedRows(res *result.Result) int64 {
	if res == nil || res.Returned == nil {
		return 0
	}
	return int64(len(res.Returned.Rows))
}

// measureStep runs one statement of a procedure, and lists it as running work of its own. The user
// is charged only for the CALL, so the statement's row counts are added to the CALL's.
func (c *invocation) measureStep(
	ctx context.Context, s *reading.State, step *procedure.Step, isLast bool,
) (out *result.Result, err error) {
	x, call := c.caller.x, c.caller.process
	p := &activity.Process{
		Parent: call, ID: call.ID, Statement: &step.Statement, Namespace: c.procedure.Namespace,
		Remote: call.Remote, Trace: call.Trace, Began: time.Now(),
	}
	usage := x.enter(p, meter.Procedure)
	err = errPanic // overwritten on return, so only a panic is recorded as errPanic
	defer func() {
		usage.RowsReturned = returnedRows(out)
		call.Cost.RowsRead += usage.RowsRead
		call.Cost.RowsWritten += usage.RowsWritten
		if isLast && !step.Raises {
			call.Cost.RowsReturned = usage.RowsReturned
		}
		code := fault.CodeOf(c.caller.explainKill(ctx, err))
		if code == fault.TransactionConflict ||
			err != nil && (replica.IsElsewhere(err) || store.IsMoved(err)) {
			x.Board.Leave(p) // the CALL will be retried, so don't count this as a failure
		} else {
			x.Board.End(p, code)
		}
	}()
	return c.runStep(ctx, s, step, isLast, usage)
}

// liveMeter measures the work that one subscription does. A shared result is computed by whichever
// subscriber polls first, so only that one is charged, as in the scheduler.
type liveMeter struct {
	x         *Executor
	id        session.Identity
	sql       string
	namespace ident.NamespaceID
	remote    string
	name      *meter.Name
	plan      fmt.Stringer // the query's plan for the metrics; nil if the query engine runs it
}

// usageKey is the context key of the *cost.Usage of a live query's evaluation. That can't be a
// field of rerunner, which subscribers share.
type usageKey struct{}

// Measure implements cost.Meter.
func (m *liveMeter) Measure(ctx context.Context, work cost.Work) (err error) {
	p := &activity.Process{
		ID: m.id, Statement: &dialect.Statement{Kind: dialect.Select, Text: m.sql},
		Namespace: m.namespace, Remote: m.remote, Began: time.Now(),
	}
	p.Cost.Name, p.Cost.Plan, p.Cost.User = m.name, m.plan, chargedUser(&m.id)
	ctx, p.Cancel = context.WithCancel(ctx)
	defer p.Cancel()
	usage := m.x.enter(p, meter.Live)
	err = errPanic // overwritten on return, so only a panic is recorded as errPanic
	defer func() {
		if replica.IsElsewhere(err) { // the query is forwarded, and counted on the other node
			m.x.Board.Leave(p)
			return
		}
		var code fault.Code
		// An error without a code is no failure but a signal, e.g. to take a new snapshot.
		if failure, ok := errors.AsType[*fault.Error](err); ok {
			code = failure.Code
		}
		m.x.Board.End(p, code)
	}()
	if err = work(context.WithValue(ctx, usageKey{}, usage), usage); p.Killed() {
		return errKilled
	}
	return err
}
