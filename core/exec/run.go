package exec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/activity"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/internal/request/deadline"
	"github.com/kalamdb/kalamdb-go/core/internal/request/dispatch"
	"github.com/kalamdb/kalamdb-go/core/internal/request/transaction"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/remoteshard"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/constraints"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/internal/records/cost"
	"github.com/kalamdb/kalamdb-go/internal/records/readset"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/migrationlock"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
)

// run is the state of one statement of a request while it executes.
type run struct {
	x      *Executor
	id     session.Identity
	req    *dispatch.Request
	st     *dialect.Statement
	number int

	session *transaction.State // its mutex is held during the run

	placedFor   ident.ShardID // the shard for which the statement was sent to this node, or 0
	forwardable bool          // the statement may still be sent to another node instead

	mustVerify bool // look up inserted keys, since an attempt wrongly assumed they were new
	localOnly  bool // the statement may not use the shards of other nodes
	inLiveCall bool // the run evaluates an argument or a step while a live call is opened
	// readsProfile is set if the plan reads another user's rows through the table option READERS.
	readsProfile bool
	// opensTemporary is set during planning if a temporary table is used.
	opensTemporary bool
	guess          guessState
	fillingTable   ident.TableID // the still hidden table that CREATE TABLE ... AS SELECT fills

	memory   memory.Account   // open while the statement runs
	deadline deadline.Context // the statement's timeout; unused in a nested run

	auditedUses []tableUse     // the tables that were used for other users
	users       dispatch.Users // the accounts as a write began, to detect DROP USER; else nil

	counts *result.WriteCounts // the row counts of the completed write; nil before that
	claims constraints.Claims  // reserved AUTO_INCREMENT values; see finishClaims

	fillResult *Result // the result of the INSERT of CREATE TABLE ... AS SELECT, or nil

	unrecordedAnswer *statement.Answer // output that is not saved for retries, e.g. a secret
	warnings         *[]string         // added to the statement's result; may be nil

	process *activity.Process // its entry in the node's list of running statements, or nil
	usage   *cost.Usage       // counters for the resources it uses; nil if not measured

	files        map[string]*NewFile // the uploads to commit, by their names in FILE('name')
	earlierFiles *commit.Answer      // the result of an earlier try that stored the files, or nil

	// inboxGroup is the group a live query is limited to ("" for none); nil unless compiling one.
	inboxGroup *ident.GroupID

	part *predicate.Part // the part of a live query's result to compute; nil elsewhere
	// overlay has the past rows that a resuming live query reads in place of the stored ones.
	overlay *writeset.Set

	stepOf *invocation   // the CALL that the run is a step of; nil elsewhere
	system *suppliedRows // if not nil, replaces the rows of the query's system table

	locks *transaction.Locks // the MySQL session's row and table locks; nil in other sessions

	plannedOn    *catalog.Snapshot   // the catalogue of the last attempt, or nil
	blockingLock *migrationlock.Lock // the lock that blocked the last attempt, or nil

	embeddings *embeddings // the vectors computed for EMBED, or nil if EMBED is not allowed

	// These are set while the statement is planned.
	owners    ownerPlan
	validated readset.Set // reads that the commit validates, such as those of policies
	ownReads  readset.Own // rows read by the statement's own SQL, also validated at commit
}

func (r *run) rest() []dialect.Statement { return r.req.After(r.number) }

// nested returns a copy of r for a statement that is part of r's. The caller must close its memory
// account.
func (r *run) nested() *run {
	n := &run{
		x: r.x, id: r.id, req: r.req, st: r.st, number: r.number, session: r.session,
		mustVerify: r.mustVerify, auditedUses: r.auditedUses, unrecordedAnswer: r.unrecordedAnswer,
		process: r.process, files: r.files, inboxGroup: r.inboxGroup, forwardable: r.forwardable,
		embeddings: r.embeddings, usage: r.usage,
	}
	n.memory.Open(r.x.Memory, payerOf(r.id))
	return n
}

// runStatement implements dispatch.Manager.RunStatement. It is the entry point of every statement.
func (x *Executor) runStatement(ctx context.Context, st dispatch.Statement, sink dispatch.Sink,
) error {
	both := new(struct { // allocated together, to save an allocation per statement
		run        run
		embeddings embeddings
	})
	both.run = run{
		x: x, id: st.ID, req: st.Request, st: st.Parsed, number: st.Number,
		session: st.State, placedFor: st.Shard, forwardable: st.Forwardable,
	}
	if x.Models != nil && mayEmbed(st.Parsed.Kind) {
		both.run.embeddings = &both.embeddings
	}
	if err := both.run.execute(ctx, sink); err != nil {
		return both.run.nameTimeout(ctx, err)
	}
	return nil
}

func (r *run) execute(ctx context.Context, sink dispatch.Sink) (err error) {
	began := time.Now()
	r.deadline.Init(ctx, began.Add(r.timeout()))
	defer r.deadline.Cancel()
	ctx = &r.deadline
	if r.req.Depth > 0 {
		ctx = job.WithDepth(ctx, r.req.Depth)
	}
	defer r.memory.Close()
	defer r.claims.End(true) // releases reserved AUTO_INCREMENT values after a panic
	r.enter(began)
	err = errPanic // overwritten on return, so only a panic is recorded as errPanic
	defer func() { r.leave(err) }()
	return r.explainKill(ctx, r.doWithin(ctx, sink))
}

// explainKill replaces the cancellation error of a killed statement with errKilled, and keeps more
// specific errors. A command that the log has accepted is awaited despite KILL, so errKilled
// implies that nothing was written.
func (r *run) explainKill(ctx context.Context, err error) error {
	if err == nil || ctx.Err() == nil || !r.process.Killed() {
		return err
	}
	switch fault.CodeOf(err) {
	case fault.Cancelled, fault.StatementTimeout, fault.Internal:
		return errKilled
	}
	return err
}

var errKilled = fault.New(fault.QueryKilled, "the statement was cancelled by KILL QUERY")

// doWithin runs the statement until the deadline of ctx, and then records its
// failure and its audit entries.
//
// It retries a statement that a migration's lock has blocked, until lockDeadline (at most 10
// seconds). runWithCatchUp adds the retries for a node that is behind. Both are safe because they
// follow only a refusal, which has changed nothing, and stop once a result has been emitted.
func (r *run) doWithin(ctx context.Context, sink dispatch.Sink) error {
	original, emitted, tx := r.id, false, r.session.Tx
	emit := func(res *Result) error {
		res.Kind, res.AsUser = r.st.Kind, r.id.Acting()
		if r.st.Warnings != nil {
			res.Warnings = slices.Concat(*r.st.Warnings, res.Warnings)
		}
		if r.warnings != nil {
			res.Warnings = slices.Concat(res.Warnings, *r.warnings)
		}
		// Warn of a missing group, but not in a definition, whose query may later run with one.
		if r.owners.groupTable != nil && r.st.Kind.Info().Class != dialect.Schema {
			res.Warnings = r.withGroupWarning(res.Warnings)
		}
		emitted = true
		err := sink((*dispatch.Result)(res))
		r.logWarnings(res.Warnings) // after the sink, since reading the rows adds to them
		return err
	}
	auditable, err := r.runWithCatchUp(ctx, emit, &emitted)
	for until := (time.Time{}); err != nil && !emitted && ctx.Err() == nil; {
		lock := r.lockCausing(err)
		if lock == nil {
			break
		}
		if until.IsZero() {
			until = lockDeadline(ctx)
		}
		if err = r.waitForMigration(ctx, lock, until, tx != nil); err != nil {
			break
		}
		r.id, r.plannedOn, r.blockingLock = original, nil, nil
		auditable, err = r.runWithCatchUp(ctx, emit, &emitted)
	}
	if emitted {
		// Don't forward the rest of the request: another node would send this result again.
		if r.finishClaims(nil); err != nil && r.number > 1 {
			err = reading.Apart(err)
		}
	} else {
		r.finishClaims(err)
	}
	if r.files != nil {
		releaseFiles(ctx, r.files)
	}
	if err != nil && !emitted && !replica.IsElsewhere(err) && ctx.Err() == nil &&
		r.mustRecordFailure(err) {
		err = r.recordFailure(ctx, emit, err)
	}
	if !auditable || replica.IsElsewhere(err) {
		return err
	}
	if auditErr := r.audit(ctx, r.class(), err); err == nil {
		err = auditErr
	}
	return err
}

// runWithCatchUp calls runOnce, and again after each of these refusals:
//
//   - a split has moved the rows (at most maxMoves times, and not in a
//     transaction);
//   - this node's catalogue or accounts may be outdated (once);
//   - a table of files had to be created first (once).
//
// emit sets *emitted, which ends the retries.
func (r *run) runWithCatchUp(ctx context.Context, emit Sink, emitted *bool) (
	auditable bool, err error,
) {
	original, tx := r.id, r.session.Tx
	auditable, err = r.runOnce(ctx, emit)
	endedTransaction := tx != nil && r.session.Tx != tx // a MySQL statement may begin a new one
	for tries := 0; !*emitted && tx == nil && store.IsMoved(err) && tries < maxMoves; tries++ {
		if err = system.AwaitLayout(ctx, r.x.Reader.DB, r.x.Reader.Log); err != nil {
			break
		}
		r.id = original
		auditable, err = r.runOnce(ctx, emit)
	}
	if !*emitted && r.x.Reader.Doubts(err) && !endedTransaction {
		if err = r.x.Reader.CatchUp(ctx); err == nil {
			r.id = original
			auditable, err = r.runOnce(ctx, emit)
		}
	}
	if !*emitted && err != nil && !r.id.ReadOnly {
		var made bool
		if made, err = r.x.createFilesTable(ctx, r.st.Kind, err); made && err == nil {
			r.id = original
			auditable, err = r.runOnce(ctx, emit)
		}
	}
	return auditable, err
}

// maxMoves bounds how often a statement runs again because a split has moved its rows.
const maxMoves = 8

// runOnce checks that the caller may run the statement, and runs it. auditable is
// false for the early refusals that the audit log does not record.
func (r *run) runOnce(ctx context.Context, emit Sink) (auditable bool, err error) {
	if r.id, err = r.x.identityFor(ctx, r.id, r.st); err != nil {
		return false, err
	}
	r.memory.Close() // release the memory of an earlier attempt
	r.memory.Open(r.x.Memory, payerOf(r.id))
	if err := r.session.Check(r.id); err != nil {
		return false, err
	}
	if r.id.ReadOnly {
		st := dispatch.Statement{ID: r.id, Request: r.req, Parsed: r.st, State: r.session}
		if err := st.CheckReadOnly(); err != nil {
			return true, err // true: the audit log counts this refusal
		}
	}
	if r.req.Hosted != nil && (r.st.Kind == dialect.Commit || r.st.Kind == dialect.Rollback) {
		return true, r.dispatchHosted(ctx, emit) // ending a transaction needs no rights
	}
	if r.id.Role == ident.RoleMonitor && r.st.Kind != dialect.Select {
		return false, fault.New(fault.PermissionDenied, "role %s may not run %s", r.id.Role, r.st.Kind)
	}
	if r.id.Caller == principal.Visitor && r.st.Kind != dialect.Call {
		return false, fault.New(fault.PermissionDenied, "a visitor may not run %s; log in", r.st.Kind)
	}
	if err := r.x.Deny.Check(r.id.Role, r.st.Kind, r.st.Node); err != nil {
		return true, err // true: the audit log counts this refusal
	}
	class := r.class()
	if r.session.Tx != nil && (class == dialect.Schema || class == dialect.Account) {
		return false, fault.New(fault.Unsupported,
			"%s can't run in a transaction; end the transaction with COMMIT or ROLLBACK first",
			r.st.Kind)
	}
	if class == dialect.Write && r.users == nil {
		id := r.id
		if id.Role == ident.RoleSystem && r.st.Kind == dialect.Insert {
			id.As = id.User() // also check the target user, so no import writes for a dropped one
		}
		if r.users, err = dispatch.NoteUsers(r.x.Accounts, id); err != nil {
			return false, err
		}
	}
	if r.req.Label != "" && class != dialect.Write {
		return true, r.dispatchLabelled(ctx, emit)
	}
	return true, r.dispatchWithEmbeddings(ctx, emit)
}

// identityFor returns id with the user of EXECUTE AS and the group of EXECUTE IN GROUP, if any.
func (x *Executor) identityFor(ctx context.Context, id session.Identity, st *dialect.Statement) (
	session.Identity, error,
) {
	if st.Group != "" {
		id.Group = st.Group
	}
	if st.As == "" {
		return id, nil
	}
	return x.Accounts.ActAs(ctx, id, string(st.As))
}

func (r *run) dispatch(ctx context.Context, emit Sink) error {
	s := r.x.infoOf(r.st)
	if s.Temporary != nil && r.seesTemporary() {
		return r.changeTemporary(ctx, emit)
	}
	leads := r.x.sessions.Leads(r.st.Kind)
	if leads {
		if err := r.x.Reader.Lead(ctx); err != nil {
			return err
		}
	}
	if node := r.x.sessions.ServingNode(r.st); node != 0 && !r.x.Reader.Alone() {
		if err := r.x.Reader.Is(node); err != nil {
			return err
		}
	}
	if s.Change != nil {
		return r.runChange(ctx, emit, func(ctx context.Context) (string, error) {
			c := r.call()
			if err := c.MayRun(&s.Row); err != nil {
				return "", err
			}
			if err := r.awaitOwnerJobs(ctx); err != nil {
				return "", err
			}
			message, err := s.Change(ctx, c)
			r.unrecordedAnswer, r.warnings = c.Once, c.Warnings
			return message, err
		})
	}
	if s.Who != access.All {
		if err := r.call().MayRun(&s.Row); err != nil {
			return err
		}
	}
	if r.st.Kind.Info().Class == dialect.Session && !leads && !s.Local {
		if err := r.x.Reader.CatchUpTo(ctx, r.staleness()); err != nil {
			return err
		}
	}
	if s.handler != nil {
		return s.handler(r, ctx, emit)
	}
	a, err := s.Run(ctx, r.call())
	if err != nil {
		return err
	}
	return r.emitAnswer(emit, a)
}

// env returns the environment in which the query engine runs the statement on s.
// The caller must not release s while the environment is in use.
func (r *run) env(s *reading.State) *result.Env {
	all := &struct { // allocated together, to save allocations per statement
		env      result.Env
		rights   groupCheckingRights
		groups   ownerResolver
		roles    cachedGroups
		embedder result.Embeddings
	}{env: r.x.Env, groups: r.ownerResolver(s)}
	all.roles.groupsInView = all.groups.groupsInView
	all.rights = groupCheckingRights{r.rightsWith(s, &all.roles), r}
	env, rights := &all.env, &all.rights.Rights
	env.Catalog, env.View, env.Reads, env.Replica = s.Catalog, s.View, s.Reads(), s
	if r.fillingTable != 0 {
		env.Catalog = s.Catalog.WithUnfinished(r.fillingTable)
	}
	env.Cold = remoteshard.Cold(s.View, env.Cold)
	env.Now, env.ReadAt = r.x.Now(), r.x.Reader.Clock.Time()
	if step := r.req.Step; step != nil && !step.Now.IsZero() {
		env.Now = step.Now
	}
	env.Rights, env.System = &all.rights, r.x.System(rights, s)
	env.Caller, env.Role, env.User = r.id.Caller, r.id.Role, r.id.Acting()
	env.Claims, env.InProcedure, env.Dialect = r.id.Claims, r.req.Depth > 0, r.req.Dialect
	env.Group, env.Named, env.Groups = r.id.Group, rights.Named, &all.groups
	env.Namespace, env.Params, env.JSONParams = r.req.Namespace, r.req.Params, r.req.JSONParams
	env.Verify = r.mustVerify || r.x.PlanAll
	// Don't limit key size when erasing a user replaces their id by an alias, which must not fail.
	if !r.req.LongKeys && r.req.Depth != commit.AliasDepth {
		env.MaxKeyBytes = r.x.limits.KeyBytes
	}
	env.Memory, env.Usage, env.InLiveCall = &r.memory, r.usage, r.inLiveCall
	r.session.ShowInsertID(env)
	env.Part, env.Binds, env.Validated = r.part, r.req.Bind, &r.validated
	env.MySQL, env.ReadOnly, env.Counters = r.req.MySQL, r.id.ReadOnly, r.counters()
	// Procedures ignore foreign_key_checks = 0, since they may have more rights than their caller.
	env.SkipsForeignKeys = (r.req.SkipForeignKeys || !r.req.MySQL.ChecksForeignKeys()) &&
		r.stepOf == nil && access.MaySkipForeignKeys(r.id.Role)
	if r.x.Links != nil {
		env.FileLinks = (*linkSigner)(r)
	}
	if r.embeddings != nil {
		all.embedder = (*embedder)(r)
		env.Embeddings = &all.embedder
	}
	if r.system != nil {
		env.System = r.system
	}
	env.Pending = r.overlay
	if tx := r.session.Tx; tx != nil {
		env.Pending, env.Lock, env.ReadAt = tx.Pending(), tx.Lock, tx.Reads.At
	}
	if r.seesTemporary() {
		env.Catalog, env.TemporaryRows = rights.Catalog, r.temporaryRows
	}
	env.OwnReads = r.resetOwnReads(&r.ownReads)
	if r.locks != nil {
		r.locks.Adjust(env, rights)
	}
	if r.stepOf != nil {
		r.stepOf.adjust(env, s, r)
		r.stepOf.watchTables(rights)
	}
	return env
}

func (r *run) rights(s *reading.State) *access.Rights {
	return new(r.rightsWith(s, &cachedGroups{groupsInView: groupsInView{r.x.groups, s.View}}))
}

func (r *run) rightsWith(s *reading.State, g access.Groups) access.Rights {
	rights := access.Rights{ID: r.id, Catalog: s.Catalog, Lookup: r.x.lookupTarget, Groups: g}
	if r.req.Step != nil && r.req.Step.WithDropped {
		rights.Lookup = r.x.lookupAsRestored
	}
	if r.seesTemporary() {
		rights.Catalog = r.session.Temporary().Over(s.Catalog)
	}
	if r.id.Role != ident.RoleUser { // a plain user can't act for others, so needs no audit
		rights.Seen = r.noteTableUse
	}
	return rights
}

func (r *run) read(ctx context.Context, emit Sink) error {
	s, res, err := r.planOnState(ctx)
	if err != nil {
		return err
	}
	defer s.Release()
	if err := r.checkDump(ctx); err != nil {
		return errors.Join(err, res.Rows.Close())
	}
	if r.locks != nil {
		if res.Rows, err = r.lockQuery(ctx, s, res.Rows); err != nil {
			return err
		}
	}
	// The query calls LAST_INSERT_ID(expr). That id is sent before the rows, so read them all now.
	if res.SetsInsertID {
		all, err := r.readRows(ctx, res.Rows, true, &r.memory)
		if err != nil {
			return err
		}
		res.Rows = result.Given(all)
	}
	out := &Result{Columns: res.Columns, InsertID: res.Counts.InsertID,
		Generated: res.Counts.Generated}
	out.Rows = &statementRows{Rows: res.Rows, ctx: ctx, run: r, warnings: res.Warnings, out: out}
	if r.owners.ownTable != nil {
		r.warnOfOwnRows(ctx, s, out, res.RowsRead)
	}
	err = emit(out)
	if closing := res.Rows.Close(); err == nil {
		err = closing
	}
	return cmp.Or(r.session.ChargeLocks(), err)
}

// statementRows wraps a query's rows to apply the statement's timeout, KILL QUERY and memory limit.
// Next ignores its own context, because the statement's ends no later than the request's.
type statementRows struct {
	result.Rows
	ctx     context.Context
	run     *run
	charged int64 // the bytes charged for the largest row so far

	warnings *[]string // the query's growing list of warnings; nil to drop them
	out      *Result   // gets the warnings as they arise
	copied   int       // the number of warnings already copied to out
}

func (t *statementRows) Next(context.Context) ([]value.Value, error) {
	if t.run.process.Killed() { // rows that are already in memory don't check the context
		return nil, errKilled
	}
	row, err := t.Rows.Next(t.ctx)
	if w := t.warnings; w != nil && len(*w) > t.copied {
		t.out.Warnings, t.copied = append(t.out.Warnings, (*w)[t.copied:]...), len(*w)
	}
	if err == nil {
		err = t.run.memory.Raise(&t.charged, rowCopySize(row))
	}
	if err != nil {
		return nil, err
	}
	if t.out != nil && t.run.usage != nil {
		t.run.usage.RowsReturned++
	}
	return row, nil
}

// allowsRemote reports whether the statement may use the shards of other nodes. Uploads and the
// steps of jobs must be on a node of their shard.
func (r *run) allowsRemote() bool {
	return !r.localOnly && r.req.Beside == nil && r.req.Step == nil
}

func (r *run) isForwardable() bool { return r.forwardable && r.session.Tx == nil }

// staleness returns how outdated the rows that the statement reads may be.
func (r *run) staleness() time.Duration {
	if c := r.st.Kind.Info().Class; c != dialect.Read && c != dialect.Session {
		return 0 // a write must be computed from current rows
	}
	return r.session.Staleness
}

// onState calls plan with a state that includes all acknowledged writes, and returns the state,
// which the caller releases. plan may be called several times; see reading.Reader.Read.
func (r *run) onState(ctx context.Context, plan func(*reading.State) error) (
	*reading.State, error,
) {
	st := reading.Statement{
		Owner: r.id.Owner(), Namespace: r.req.Namespace, Text: r.st.Text, Age: r.staleness(),
		RequestID: r.req.RequestID, Inserts: r.x.infoOf(r.st).inserts || r.guess != noGuess,
	}
	st.AllowRemote, st.Forwardable = r.allowsRemote(), r.isForwardable()
	if tx := r.session.Tx; tx != nil {
		if st.Frozen = tx.Reads; tx.IsLocking() {
			st.Frozen, st.Inserts = r.locks.Snapshot(), false
		}
	}
	audited := len(r.auditedUses)
	return r.x.Reader.Read(ctx, &st, func(s *reading.State) error {
		r.auditedUses, r.plannedOn, r.blockingLock = r.auditedUses[:audited], s.Catalog, nil
		if err := r.users.Check(r.x.Accounts, r.st.Kind); err != nil {
			return err
		}
		return plan(s)
	})
}

// planOnState runs plan within onState. The caller releases the state and closes the rows.
func (r *run) planOnState(ctx context.Context) (s *reading.State, res *result.Result, err error) {
	s, err = r.onState(ctx, func(s *reading.State) (err error) {
		res, err = r.plan(ctx, s)
		return err
	})
	return s, res, err
}

// plan runs the query engine on s, which the caller still owns. For a write, the
// result has the planned changes, and nothing is stored yet.
//
// If a table was dropped or replaced during planning, the engine fails with TRANSACTION_CONFLICT.
// On a standalone server, plan then retries once, without waiting, with the current catalogue. That
// is safe because planning proposes nothing, and the first result is discarded. In a cluster it
// returns that error, or reading.ErrAgain for a shard without a barrier, and Reader.Read retries.
// core/route/write.go describes the retries around this one.
func (r *run) plan(ctx context.Context, s *reading.State) (*result.Result, error) {
	if err := r.memory.Resize(scanSize(r.st.Text)); err != nil { // frees an earlier plan's memory
		return nil, err
	}
	if err := s.Parse(); err != nil {
		return nil, err
	}
	if err := r.checkUnlocked(s.Catalog, nil); err != nil {
		return nil, err
	}
	r.validated = readset.Set{}
	res, err := r.x.SQL.Run(ctx, r.st, r.env(s))
	if fault.Is(err, fault.TransactionConflict) { // a table was dropped or replaced during planning
		switch renewed, failed := s.Renew(); {
		case failed != nil:
			return nil, failed
		case renewed:
			res, err = r.x.SQL.Run(ctx, r.st, r.env(s))
		}
	}
	if err == nil && res.Writes != nil {
		err := cmp.Or(r.checkUnlocked(s.Catalog, res.Writes), r.checkEmptying(res.Writes))
		if err == nil {
			err = r.planTrial(ctx, s, res.Writes)
		}
		if err != nil {
			return nil, errors.Join(err, res.Rows.Close())
		}
	}
	if err == nil && res.HintWarnings != nil {
		r.warnings = &res.HintWarnings
	}
	if err == nil && r.stepOf != nil && r.x.WarningLog != nil {
		res.Rows = &stepRows{res.Rows, r, res}
	}
	if err == nil && res.Writes != nil && r.usage != nil { // replace an earlier attempt's counts
		r.usage.RowsWritten, r.usage.RowsReturned = int64(res.Writes.Len()), returnedRows(res)
	}
	return res, err
}

func (r *run) timeout() time.Duration {
	if f := r.x.infoOf(r.st).Timeout; f != nil {
		if t := f(r.st.Node); t > 0 {
			return t
		}
	}
	return r.x.limits.StatementTimeout
}

// nameTimeout adds the setting's name to the error of a statement that exceeded
// limits.statement_timeout. ctx is the request's context, whose own deadline does not count.
func (r *run) nameTimeout(ctx context.Context, err error) error {
	limit := r.x.limits.StatementTimeout
	if !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil || r.timeout() != limit {
		return err
	}
	e := *fault.From(err)
	if e.Code != fault.StatementTimeout {
		return err
	}
	e.Message += fmt.Sprintf(" (limits.statement_timeout is %s)", limit)
	return &e
}
