package engine

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/activity"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/figures"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/inbox"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/ratelimit"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/fulltext"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/core/route"
	"github.com/kalamdb/kalamdb-go/core/statement/all"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/internal/privacy/sqlwarn"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	sqlengine "github.com/kalamdb/kalamdb-go/sql/engine"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// requestServices run statements and live queries.
type requestServices struct {
	route   *route.Router
	exec    *all.Executor
	sql     *sqlengine.Engine
	settler *fulltext.Settler
	hub     *live.Hub
	source  *reading.Live // of hub
}

// Execute runs the statements of a request in order and passes each result to sink. A
// result's rows are valid only until sink returns. If a statement fails, the earlier
// ones remain committed unless they are part of the same transaction, and the
// *fault.Error has the number of the failed statement. In a cluster, statements are
// forwarded to a node that can run them.
func (e *Engine) Execute(ctx context.Context, id Identity, req Request, sink Sink) error {
	if err := e.admit(id, &req); err != nil {
		e.exec.Refuse(fault.CodeOf(err))
		return err
	}
	if id.Caller == principal.Visitor {
		sink = adaptForVisitor(&req, sink)
	} else {
		e.recordActivity(id, &req)
	}
	// dispatch.Manager.Run parses the request, and chooses a node for each statement. There,
	// exec.Executor checks the caller's rights, plans the statement and commits its writes.
	return e.route.Run(ctx, id, req, sink)
}

// admit counts a request against its caller's rate limit.
func (e *Engine) admit(id Identity, req *Request) error {
	switch {
	case id.Caller == principal.Visitor: // all visitors have one identity
		return e.visitorRate.Take(ratelimit.NetworkOf(req.Remote),
			"calls from your address (limits.visitor_rate)")
	case req.Attached != nil: // a form was counted as an upload
		return nil
	}
	if err := e.CountRequest(id); err != nil && !req.Session.EndsTransaction(req.SQL) {
		return err
	}
	return nil
}

// recordActivity updates system.sessions, and the counts by which leaders are spread.
func (e *Engine) recordActivity(id Identity, req *Request) {
	if req.Session == nil && req.Remote != "" {
		e.sessions.Heard(id, req.Remote)
	}
	if e.InCluster() {
		e.self.Watch.Routes.CountRequest(e.db.Layout().Of(id.Owner()))
	}
}

// Query runs one statement and returns its entire result. Each parameter must be nil, a
// boolean, a number, a string, a []byte, a time.Time or a value.Value. Query is meant
// for small results; use [Engine.Execute] to stream large ones.
func (e *Engine) Query(ctx context.Context, id Identity, sql string, params ...any) (Table, error) {
	values, err := value.InferAll(params)
	if err != nil {
		return Table{}, err
	}
	var t Table
	err = e.Execute(ctx, id, Request{SQL: sql, Params: values}, func(r *Result) error {
		whole, err := r.Whole(ctx)
		t = Table(whole)
		return err
	})
	return t, err
}

// Subscribe starts a live query, like [Engine.Watch], but with all its options and messages.
// It blocks only to compile the query; rows are read when the caller polls the subscription.
// The caller must close the subscription. In a cluster, the query runs on a node that has the
// rows, and resumes automatically if the rows move to another node.
func (e *Engine) Subscribe(ctx context.Context, id Identity, sub Subscription) (
	*live.Subscription, error,
) {
	if err := e.CountRequest(id); err != nil {
		return nil, err
	}
	return e.route.Subscribe(ctx, id, sub)
}

// Description lists the parameters and result columns of a statement.
type Description = exec.Description

// Describe returns the parameters and columns of the one statement in req.SQL, without running it.
// It fails for a syntax error or an unknown name. Errors that depend on the parameters or on the
// caller's rights are left to [Engine.Execute], and the description then has no columns.
func (e *Engine) Describe(ctx context.Context, id Identity, req Request) (Description, error) {
	if err := e.CountRequest(id); err != nil {
		return Description{}, err
	}
	return e.exec.Describe(ctx, id, req,
		func(ctx context.Context, st *dialect.Statement, env *result.Env) (Description, error) {
			d, err := e.sql.Describe(ctx, st, env)
			return Description(d), err
		})
}

// AuthorizeKill reports whether a caller may end a connection of owner, or its running statement.
// If the connection is another user's, it notes that in the audit log, with the address remote.
func (e *Engine) AuthorizeKill(
	ctx context.Context, id Identity, owner ident.UserID, remote string,
) (bool, error) {
	return e.exec.AuthorizeKill(ctx, id, owner, remote)
}

// NewSession returns a session, which keeps a transaction open across the requests of a
// connection. Pass it in Request.Session, and close it before closing the engine.
func (e *Engine) NewSession() *Session { return e.exec.NewSession() }

type (
	// MySQLOptions describes the connection that a MySQL session belongs to.
	MySQLOptions = exec.MySQLOptions
	// SessionStatus is the state of a MySQL session that its protocol needs.
	SessionStatus = exec.SessionStatus
)

// NewMySQLSession returns a session that follows MySQL's rules: it has variables, a current
// database and autocommit, and its writes wait for locked rows. Pass it in Request.Session, and
// close it before closing the engine. Request.Namespace is ignored in such a session.
func (e *Engine) NewMySQLSession(opts MySQLOptions) *Session { return e.exec.NewMySQLSession(opts) }

// Hub returns the hub that delivers changes to this node's live queries.
func (e *Engine) Hub() *live.Hub { return e.hub }

// openStatements opens the executor and the router of statements.
func (e *Engine) openStatements(context.Context) (err error) {
	quotas := *e.quotas.ledgers.Load()
	e.sql = sqlengine.New(e.opts.SQL)
	e.sql.UseVectorIndexes(e.memory, e.appliedSeq)
	if e.sessions, err = activity.NewSessions(e.self.Node); err != nil {
		return err
	}
	e.figures = new(figures.Sources)
	board := activity.NewBoard(activity.Options{
		Node: e.self.Node, Slow: e.opts.SlowStatements, Logger: e.opts.Logger,
	})
	e.settler = &fulltext.Settler{Tables: e.tables, Catalog: e.catalog, Cold: e.cold,
		Memory: e.memory, Quotas: quotas, Logger: e.opts.Logger}
	e.settler.UseNodes(e.nodes)
	e.wiring.FileCopier = e.fileCopier
	parts := all.Parts{
		Tables: e.tables, Machine: e.machine, Catalog: e.catalog, SQL: e.sql, Gen: e.gen, Hub: e.hub,
		Settler: e.settler, Memory: e.memory, Quotas: quotas, Wiring: e.wiring, Now: e.opts.Now,
		MySQLExact: e.opts.MySQLExact, PlanAll: e.opts.SQL.PlanAll,

		Accounts: e.accounts, Auth: e.auth, Signup: e.opts.Signup.AdmitsStrangers(),
		UserGroups: e.groups, UsersCreate: e.opts.UserGroups, Joining: e.joining,
		GroupWatch: e.groupWatch, Owners: e.Owners, Backups: e.Backups,

		Storages: e.storages, Cold: e.cold,
		MakeFiles: e.makeFiles, ResendFiles: e.resendFiles, Attached: e.attached,

		Nodes: e.nodes, Members: e.self.Book, Watch: e.self.Watch, Remote: e.remote.Load(),
		StartSplit: e.splitter.Start, SettleSplit: e.splitter.Settle,

		Jobs: e.jobs, Work: e.shardWork, Upkeep: e.upkeep, Flows: e.Flows, Models: e.models,
		Webhooks: e.webhooks, Audit: e.audit, Board: board, Listing: e.systemTables(board),
	}
	if e.InCluster() {
		parts.Groups, parts.Copies = e.self.Log, e.cold
	}
	if parts.Deny, err = access.ParseDenyList(e.opts.Deny); err != nil {
		return err
	}
	e.exec = all.New(parts, e.opts.Limits)
	e.exec.Models = e.models
	if e.opts.LogWarnings {
		e.exec.WarningLog = sqlwarn.NewLog(e.opts.Logger)
	}
	e.self.RepairShard, e.self.AskForSystemShard = e.repairRecoveredShard, e.systemHandOver()
	e.self.Drain = e.replicaDrain()
	e.serveOwners()
	e.openRoute()
	e.addTasks(e.settler.Schedule(e.exec.PackTextIndexes)...)
	e.loops = append(e.loops, e.settler.PackBulkLoads)
	e.addTasks(e.newFiller().Entry())
	e.addTasks(e.abandonedRowsEntries()...)
	return nil
}

// openRoute makes what has requests run where their rows are.
func (e *Engine) openRoute() {
	o := route.Options{
		Here: e.exec, Places: e, Nodes: e.nodes, Total: e.hub.Total(), Logger: e.opts.Logger,
		DB: e.db, Groups: e.opts.Live.MaxGroups, Memory: e.exec.Memory,
		Inbox: inbox.NewInspector(e.db, e.catalog, e.nodes),
	}
	if c := e.opts.Cluster; c != nil {
		o.Wire, o.Former, o.Timeout, o.AtOnce = c.Calls, c.Former, c.ForwardTimeout, c.RequestsAtOnce
	}
	e.route = route.New(context.Background(), o)
	e.closers = append(e.closers, e.route.Close)
	e.exec.RouteSessions(e.route)
}
