package exec

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/groupwatch"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/meter"
	"github.com/kalamdb/kalamdb-go/core/internal/request/dispatch"
	"github.com/kalamdb/kalamdb-go/core/internal/request/transaction"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/internal/privacy/sqlwarn"
	"github.com/kalamdb/kalamdb-go/internal/records/cost"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
)

// Subscription is a live query that a client asked for.
type Subscription struct {
	SQL     string
	Options live.SubscribeOptions
	Params  []value.Value
	// JSONParams is set if Params came as JSON, where BYTES are base64.
	JSONParams bool
	// Whole sends the complete row for every update, even if text was only appended.
	Whole bool
	// Namespace is used for table names without one.
	Namespace ident.NamespaceID
	ID        ident.LiveID
	Remote    string // the client's address for the audit log, or ""
	Notify    func()
	Budget    *live.Budget // shared by the connection's live queries; nil for no limit
	Peer      string       // the client's address and port, shown in system tables
	// After and Known, if not nil, continue an ended subscription. After is one that a schema
	// change has ended; Known is what the client has received from one that moved or lost its node.
	After *live.Subscription
	Known *live.Known
	Ask   func() // called at the subscription limit, to close this one if its client is gone
	// Of restricts ns.groups.t to one group. Package route serves a live query on all of a user's
	// groups by merging one subscription for each group, and one with "" that has no rows.
	Of ident.GroupID
	// Untrusted limits the memory for the group in Of, since a stranger may have added the user.
	Untrusted bool
	// GoesOn makes package route reopen the live query, instead of ending it, after its table was
	// altered or truncated. Who returns the subscriber's current identity for a reopening; if it is
	// nil, the original identity is used.
	GoesOn bool
	Who    func() (session.Identity, error)
}

// Subscribe opens a live query. It blocks for compiling only; rows are read
// when the subscription is polled.
func (x *Executor) Subscribe(ctx context.Context, id session.Identity, sub Subscription) (
	s *live.Subscription, err error,
) {
	ctx, task := x.sessions.StartTask(ctx, id, len(sub.SQL))
	defer task.Pause()
	// Measure the parsing and compiling, which can cost as much as a statement even if they fail.
	m := &liveMeter{x: x, id: id, sql: sub.SQL, namespace: sub.Namespace, remote: sub.Remote,
		name: x.Board.Meter.Name(meter.Normalize(sub.SQL))}
	err = m.Measure(ctx, func(ctx context.Context, _ *cost.Usage) (err error) {
		s, err = x.subscribeOnCurrentSchema(ctx, id, sub)
		return err
	})
	if err != nil && s != nil { // KILL QUERY arrived after the subscription had opened
		s.Close(live.Killed)
		return nil, err
	}
	return s, err
}

// subscribeOnCurrentSchema is subscribe with two retries: after it has created a missing table of
// files, and after it has refreshed a catalogue that may have been outdated.
func (x *Executor) subscribeOnCurrentSchema(
	ctx context.Context, id session.Identity, sub Subscription,
) (*live.Subscription, error) {
	s, err := x.subscribe(ctx, id, sub)
	if err != nil {
		var made bool
		if made, err = x.createFilesTable(ctx, dialect.Select, err); made && err == nil {
			s, err = x.subscribe(ctx, id, sub)
		}
	}
	if x.Reader.Doubts(err) {
		if err := x.Reader.CatchUp(ctx); err != nil {
			return nil, err
		}
		return x.subscribe(ctx, id, sub)
	}
	return s, err
}

func (x *Executor) subscribe(ctx context.Context, id session.Identity, sub Subscription) (
	*live.Subscription, error,
) {
	q := dispatch.Query{SQL: sub.SQL, Params: sub.Params}
	stmts, err := x.sessions.ParseQuery(&q, false)
	if err != nil {
		return nil, err
	}
	if len(stmts) != 1 {
		return nil, fault.New(fault.LiveUnsupportedQuery, "a live query must be a single SELECT or CALL")
	}
	r := &run{
		x: x, id: id, st: &stmts[0], session: new(transaction.State), inboxGroup: &sub.Of,
		req: &dispatch.Request{Namespace: sub.Namespace, Params: q.Params, JSONParams: sub.JSONParams},
	}
	query, offset, opts, err := statement.Followed(r.st, sub.Options)
	if err != nil {
		return nil, err
	}
	if r.id, err = x.identityFor(ctx, id, r.st); err != nil {
		return nil, err
	}
	call, err := callIn(r.st, query)
	if err = cmp.Or(err, x.Deny.Check(r.id.Role, dialect.Subscribe, nil)); err != nil {
		return nil, err
	}
	r.memory.Open(x.Memory, payerOf(r.id))
	defer r.memory.Close()
	r.deadline.Init(ctx, time.Now().Add(x.limits.StatementTimeout))
	defer r.deadline.Cancel()
	var spec live.Spec
	if call != nil {
		spec, err = r.compileLiveCall(&r.deadline, call)
	} else {
		spec, err = r.compileLiveSelect(&r.deadline, query)
	}
	if replica.IsElsewhere(err) {
		return nil, err
	}
	err = statement.Moved(err, offset)
	r.st, r.req.Remote = &dialect.Statement{Kind: dialect.Subscribe}, sub.Remote
	r.auditUses(ctx, err)
	if err != nil {
		return nil, dispatch.Locate(err, &stmts[0], 1)
	}
	if sub.Whole || r.owners.groupTable != nil {
		own := *spec.Query // a copy, because subscribers share the compiled query
		own.Whole, own.Warnings = own.Whole || sub.Whole, r.withGroupWarning(own.Warnings)
		spec.Query = &own
	}
	spec.ID, spec.Owner, spec.SQL, spec.Options = sub.ID, id.Caller, query, opts
	if spec.OfGroups = spec.User == ident.EveryGroup && sub.Of == ""; spec.OfGroups {
		// The subscription with no group must have no rows, so use the user's id as a group id.
		spec.User = ident.GroupID(r.id.User()).Owner()
		spec.Options.From = nil
	} else if call == nil {
		spec.Part = sub.Of != ""
		r.requireMembership(&spec)
		r.checkPassedRoles(&spec)
		r.requireProfileAccess(&spec)
		r.restrictResume(&spec)
	}
	spec.Notify, spec.After, spec.Known = sub.Notify, sub.After, sub.Known
	spec.Budget, spec.Peer, spec.Ask = sub.Budget, sub.Peer, sub.Ask
	spec.OnWarning = x.liveWarningLogger(query)
	spec.Meter = &liveMeter{
		x: x, id: r.id, sql: query, namespace: sub.Namespace, remote: sub.Remote,
		name: x.Board.Meter.Name(meter.Normalize(query)), plan: spec.Query.Plan,
	}
	if spec.Payer = payerOf(r.id); sub.Untrusted {
		spec.Payer = spec.Payer.Untrusted()
	}
	if spec.OfGroups && sub.Known != nil {
		spec.Known = &live.Known{Version: sub.Known.Version}
	}
	if err := r.supplyGroupRows(&spec); err != nil {
		return nil, err
	}
	s, err := x.subscribeWithMembers(&spec)
	if err != nil {
		if spec.OnEnd != nil {
			spec.OnEnd()
		}
		return nil, err
	}
	x.closeIfStale(s, spec.Query.Follows())
	x.closeIfViewsChanged(s, spec.Query.Views)
	s.Settle()
	return s, nil
}

// compileLiveSelect is compileLive with the checks of deny lists and migration locks.
func (r *run) compileLiveSelect(ctx context.Context, query string) (live.Spec, error) {
	if err := r.x.Deny.Check(r.id.Role, dialect.Select, nil); err != nil {
		return live.Spec{}, err
	}
	before := r.x.Reader.Catalog.Snapshot()
	spec, err := r.compileLive(ctx, query)
	// If a migration has locked the query's tables, it may be about to repair the view, so return
	// the lock's error instead.
	if mayBeInvalidView(err) {
		for _, tables := range []*catalog.Snapshot{before, r.x.Reader.Catalog.Snapshot()} {
			if lock := lockOnText(tables, query, r.req.Namespace, true); lock != nil {
				return live.Spec{}, lock.Err()
			}
		}
	}
	return spec, err
}

// readsDeletedRows reports whether a result may have deleted rows. Any other re-evaluated query
// over stored tables has an incremental plan.
func readsDeletedRows(q *predicate.Query) bool {
	return q.Rerun != nil && q.Rerun.Incremental == nil && groupwatch.TableByID(q.Table.ID) == nil
}

// compileLive compiles the SELECT of a live query with the run's rights. The result's User is the
// owner of the rows that it subscribes to.
func (r *run) compileLive(ctx context.Context, text string) (live.Spec, error) {
	spec := live.Spec{Owner: r.id.Caller}
	r.localOnly = true // a live query must run on a replica of its shard to see the changes
	s, err := r.onState(ctx, func(s *reading.State) (err error) {
		if err = s.Parse(); err == nil {
			spec.Query, spec.User, err = r.x.SQL.CompileLive(ctx, text, r.liveEnv(s))
		}
		if err == nil && spec.Query.Table.Kind == ddl.SystemTable {
			return r.resolveGroupTable(&spec, s)
		}
		if err == nil && spec.User == ident.EveryGroup && r.inboxGroup != nil && *r.inboxGroup != "" {
			spec.User = r.inboxGroup.Owner()
			err = checkInInbox(r.id, groupsInView{r.x.groups, s.View}, *r.inboxGroup, spec.Query.Table)
		}
		return err
	})
	if replica.IsElsewhere(err) {
		err = cmp.Or(r.checkLiveAnywhere(ctx, text), err)
	}
	if err != nil {
		return live.Spec{}, err
	}
	s.Release()
	if q := spec.Query; q.Rerun != nil {
		rerun := r.newRerunner(text)
		q.Rerun.Run = rerun.runWhole
		if q.Rerun.Incremental != nil {
			q.Rerun.Incremental.Run = rerun.runPart
			spec.RunOverlaid = rerun.runOverlaid
		}
	}
	return spec, nil
}

// checkLiveAnywhere returns the error of a live query that no node can serve, such as a join of
// owners on different nodes. Otherwise those nodes would keep forwarding it to each other.
func (r *run) checkLiveAnywhere(ctx context.Context, text string) error {
	st := reading.Statement{
		Owner: r.id.Owner(), Namespace: r.req.Namespace, AllowRemote: true, Forwardable: true,
	}
	s, err := r.x.Reader.Read(ctx, &st, func(s *reading.State) error {
		_, _, err := r.x.SQL.CompileLive(ctx, text, r.liveEnv(s))
		return err
	})
	if err == nil {
		s.Release()
	}
	if !fault.Is(err, fault.LiveUnsupportedQuery) {
		return nil
	}
	return err
}

// closeIfStale ends a new subscription if its tables have changed since it was compiled, or its
// shard has left this node. Such a change is published before the hub ends the affected
// subscriptions, so one that was registered too late for that sees the change here.
func (x *Executor) closeIfStale(s *live.Subscription, follows []*ddl.Table) {
	if s.Shard() != groupwatch.VirtualShard && !x.Reader.Log.Holds(s.Shard()) {
		s.Close(live.Moved)
	}
	for _, t := range follows {
		if why := x.tableChange(t); why != "" {
			s.Close(why)
		}
	}
}

// tableChange returns how a table has changed since its definition was t, or "" if it has not.
func (x *Executor) tableChange(t *ddl.Table) live.EndReason {
	if groupwatch.TableByID(t.ID) == t {
		return ""
	}
	tables := x.Reader.Catalog.Snapshot()
	now, err := tables.Table(t.Namespace, string(t.Name))
	switch {
	case err != nil:
		if def, ok := tables.TableByID(t.ID); ok && def.State == ddl.Ready { // it was renamed
			return live.SchemaChanged
		}
		return live.TableDropped
	case now.ID != t.ID:
		return live.TableTruncated
	case now.DefinitionVersion() != t.DefinitionVersion():
		return live.SchemaChanged
	}
	return ""
}

// Follow reloads the catalogue after another node may have changed the system
// tables, and ends the live queries whose tables or views have changed.
func (x *Executor) Follow() error {
	if err := x.Reader.Follow(); err != nil {
		return err
	}
	x.Hub.EndChanged(x.tableChange)
	x.Hub.EndChangedViews(x.viewChange)
	return nil
}

// rerunner re-evaluates a live query with the subscriber's rights.
type rerunner struct {
	x   *Executor
	id  session.Identity
	req dispatch.Request
	st  dialect.Statement

	stepOf *invocation // the live call whose last step the query is, or nil

	systemRows viewRows // supplies the rows of the query's system table; nil if it reads none

	overlay *writeset.Set // past rows that replace the stored ones for a resume; else nil
}

func (r *run) newRerunner(text string) *rerunner {
	req := dispatch.Request{
		Namespace: r.req.Namespace, Params: r.req.Params, JSONParams: r.req.JSONParams,
	}
	st := dialect.Statement{Kind: dialect.Select, Text: text}
	return &rerunner{x: r.x, id: r.id, req: req, st: st}
}

// runWhole computes the live query's complete result on v. It implements predicate.Rerun.Run.
func (a *rerunner) runWhole(ctx context.Context, v *store.View, visit func([]value.Value) error) (
	[]result.Column, error,
) {
	return a.run(ctx, v, nil, visit)
}

// runPart recomputes one part of the live query's result. It implements predicate.Incremental.Run.
func (a *rerunner) runPart(
	ctx context.Context, v *store.View, part predicate.Part, visit func([]value.Value) error,
) ([]result.Column, error) {
	return a.run(ctx, v, &part, visit)
}

// run runs the query on v and calls visit for each row. If part is not nil, it computes only that
// part of the result, and each row has hidden columns after the returned ones.
func (a *rerunner) run(
	ctx context.Context, v *store.View, part *predicate.Part, visit func([]value.Value) error,
) (_ []result.Column, err error) {
	req := a.req
	r := &run{x: a.x, id: a.id, req: &req, session: new(transaction.State), st: &a.st, part: part}
	r.overlay, r.stepOf = a.overlay, a.stepOf
	payer := payerOf(a.id)
	r.usage, _ = ctx.Value(usageKey{}).(*cost.Usage)
	if c := a.stepOf; c != nil {
		payer = payerOf(c.caller.id)
	} else if r.usage != nil {
		r.usage.SQL = a.st.Text // record the text that actually runs, maybe another subscriber's
	}
	if a.systemRows != nil {
		r.system = &suppliedRows{a.systemRows, v}
	}
	r.memory.Open(a.x.Memory, payer)
	defer r.memory.Close()
	res, err := r.plan(ctx, a.x.Reader.On(v))
	if err != nil {
		return nil, err
	}
	defer func() {
		if err = errors.Join(err, res.Rows.Close()); res.Warnings != nil {
			sqlwarn.SetOf(ctx).Add(*res.Warnings...)
		}
	}()
	for {
		row, err := res.Rows.Next(ctx)
		if errors.Is(err, io.EOF) {
			return res.Columns, nil
		}
		if err == nil {
			err = visit(row)
		}
		if err != nil {
			return nil, err
		}
	}
}

// runOverlaid is runPart with the rows of overlay in place of the stored ones, to resume a query.
func (a *rerunner) runOverlaid(
	ctx context.Context, v *store.View, overlay *writeset.Set, part predicate.Part,
	visit func([]value.Value) error,
) ([]result.Column, error) {
	past := *a
	past.overlay = overlay
	return past.run(ctx, v, &part, visit)
}

// viewChange returns how a view has changed since its definition was v, or "" if it has not.
func (x *Executor) viewChange(v *ddl.View) live.EndReason {
	return live.ViewChange(v, x.Reader.Catalog.Snapshot().View(v.Namespace, v.Name))
}

func (x *Executor) closeIfViewsChanged(s *live.Subscription, views []*ddl.View) {
	for _, v := range views {
		if why := x.viewChange(v); why != "" {
			s.Close(why)
		}
	}
}
