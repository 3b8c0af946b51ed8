package exec

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/internal/request/procedure"
	"github.com/kalamdb/kalamdb-go/core/internal/request/transaction"
	"github.com/kalamdb/kalamdb-go/core/internal/webhook"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/internal/records/readset"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store"
)

// A CALL is planned like one large statement. All steps read one state and add their writes to a
// commit.Transaction, so nothing has happened until that is committed. After a conflict all steps
// run again on a newer state, which also repeats the checks of grants and membership.
//
// BEGIN and COMMIT around the steps would be simpler, but in a cluster a transaction waits for
// every shard that its role may read, can't be forwarded to the node that has a missing shard,
// and does not queue for contested rows.
//
// In an open transaction the steps join that one, after a savepoint. Its state is old, so the
// definition and grants are read from the current one, and again at COMMIT.
//
// The commit also validates what the steps of a definer's procedure have read. In an open
// transaction that includes calls that wrote nothing or failed, as later writes may rely on them.

func (r *run) callProcedure(ctx context.Context, emit Sink) error {
	if call, ok := r.st.Node.(*webhook.Call); ok {
		return r.callForWebhook(ctx, emit, call)
	}
	n, ok := r.st.Node.(*ast.Call)
	if !ok {
		return r.unknown(ctx, emit)
	}
	if r.req.Bind {
		return r.checkBindable() // always an error, since a CALL can't bind rows
	}
	ns, err := r.call().In(n.Namespace)
	if err != nil {
		return err
	}
	arguments := r.nested()
	defer arguments.memory.Close()
	args, err := r.evaluateArgs(ctx, arguments, n)
	if err != nil {
		return err
	}
	call := r.callStandalone
	if r.session.Tx != nil {
		call = r.callInTransaction
	}
	res, err := call(ctx, procedure.Key(ns, n.Name), args)
	if err != nil {
		return err
	}
	return emit(res)
}

// callStandalone runs a CALL as its own transaction. It retries conflicts like writeInTurn.
func (r *run) callStandalone(ctx context.Context, key string, args []argument) (*Result, error) {
	request, err := r.request()
	if err != nil {
		return nil, err
	}
	turn := r.x.Commits.Turn()
	defer turn.End()
	wait := r.x.transactions.CommitWait(r.locks)
	defer wait.End()
	if err := r.queueCall(ctx, key, turn); err != nil {
		return nil, err
	}
	for left := maxReplans; left >= 0; {
		res, err := r.tryCall(ctx, key, args, request, turn, wait)
		if !errors.Is(err, errReplan) {
			return res, err
		}
		waited, err := awaitOtherWriters(ctx, turn, wait)
		if err != nil {
			return nil, err
		}
		if !waited {
			left--
		}
	}
	return nil, fault.New(fault.TransactionConflict,
		"the call conflicted with concurrent writes %d times in a row; run it again", maxReplans+1)
}

// callsInOrder reports whether the caller's writing calls run one at a time. Those for a user or a
// group do. A back end's own calls, and those of visitors, must not wait for each other.
func (r *run) callsInOrder() bool {
	return r.id.Caller != principal.Visitor && (r.id.Acting() != "" || r.id.Group != "")
}

// queueCall makes the writing calls for one owner take turns on this node, where they would
// otherwise conflict and run again.
func (r *run) queueCall(ctx context.Context, key string, turn *commit.Turn) error {
	if !r.callsInOrder() {
		return nil
	}
	v := r.x.Env.DB.View()
	p, err := r.x.procedures.Get(v, key)
	v.Release()
	if err == nil && !p.Writes {
		return nil
	}
	fair.Pause(ctx)
	return turn.WaitForOwner(ctx, r.id.Owner()) // if Get failed, tryCall will report it
}

// tryCall makes one attempt of a CALL. It returns errReplan if another one is needed.
func (r *run) tryCall(
	ctx context.Context, key string, args []argument, request *commit.Request, turn *commit.Turn,
	wait *transaction.CommitWait,
) (*Result, error) {
	turn.BeginAttempt()
	var first *commit.Earlier
	var c *invocation
	var planned *result.Result
	s, err := r.onCallState(ctx, key, func(s *reading.State) (err error) {
		if request != nil {
			if first, err = r.x.Commits.Recall(s.View, request); first != nil || err != nil {
				return err
			}
		}
		tx := commit.Begin(r.x.transactions.Limits.Size)
		if c, err = r.invoke(ctx, s, s.View, key, tx); err == nil {
			err = c.recordEvent(ctx, s)
		}
		if err == nil {
			planned, err = c.runSteps(ctx, s, args, c.procedure.Steps)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	defer s.Release()
	if first != nil {
		return r.replyFromEarlier(first)
	}
	if err := r.routeToLocks(c.tx.Pending()); err != nil {
		return nil, err
	}
	if !wait.Enter(c.tx.Pending()) {
		return nil, errReplan
	}
	defer wait.Leave()
	if err := r.locks.Acquire(s, c.tx.Pending()); err != nil {
		return nil, err
	}
	st := commit.Statement{View: s.View, Planned: planned, Owner: r.id.Owner(), Turn: turn}
	if c.procedure.Writes {
		st.Request, st.OwnReads = request, c.ownReads
		if err := r.x.Commits.AddReads(ctx, c.tx, s.View, &c.reads); err != nil {
			return nil, err
		}
	}
	fair.Pause(ctx) // the wait for the log does not count as the user's CPU time
	if err := c.addJointWrites(ctx); err != nil {
		return nil, err
	}
	outcome, answer, seqs, err := r.x.Commits.WriteCall(ctx, c.tx, &st)
	switch {
	case err != nil:
		return nil, err
	case outcome == commit.Written, outcome == commit.Repeated:
		if outcome == commit.Written {
			r.countForUndo(planned.Undo)
		}
		res := r.reply(answer)
		res.Seq = seqs
		return res, nil
	case outcome == commit.Outdated:
		if _, err := r.awaitSchema(ctx); err != nil {
			return nil, err
		}
	}
	return nil, errReplan
}

// onCallState calls plan with a snapshot that has the latest grants and the shard of the CALL's
// user or group. The caller releases the snapshot.
func (r *run) onCallState(ctx context.Context, key string, plan func(*reading.State) error) (
	*reading.State, error,
) {
	st := reading.Statement{Owner: r.id.Owner(), Text: "CALL " + key, RequestID: r.req.RequestID,
		AllowRemote: r.allowsRemote(), Forwardable: r.isForwardable()}
	if tx := r.session.Tx; tx != nil {
		st.Frozen = tx.Reads
	}
	if !r.x.Reader.Alone() && r.namesOwners(key) {
		// The reader caches a statement's shards by its text, and waits for them next time. These
		// vary with the arguments, so turn the cache off, or the list would keep growing.
		st.Text = ""
	}
	// An anonymous visitor owns no rows, so their shard is needed only to record a request id.
	needsOwn := r.id.Caller != principal.Visitor || r.req.RequestID != ""
	audited := len(r.auditedUses)
	return r.x.Reader.Read(ctx, &st, func(s *reading.State) error {
		r.auditedUses, r.plannedOn, r.blockingLock = r.auditedUses[:audited], s.Catalog, nil
		if err := r.users.Check(r.x.Accounts, r.st.Kind); err != nil {
			return err
		}
		own := ident.SystemShard
		if needsOwn {
			own = s.View.Layout().Of(st.Owner)
		}
		if err := s.RequireOwner(st.Owner, ident.SystemShard, own); err != nil {
			return err
		}
		return plan(s)
	})
}

// namesOwners reports whether this node's copy of a procedure uses @user(value) or @group(value).
func (r *run) namesOwners(key string) bool {
	v := r.x.Env.DB.View()
	defer v.Release()
	p, err := r.x.procedures.Get(v, key)
	return err == nil && len(p.Owners) > 0
}

// callInTransaction adds the writes of a CALL to the open transaction, all or none.
func (r *run) callInTransaction(ctx context.Context, key string, args []argument) (
	*Result, error,
) {
	tx := r.session.Tx
	if a, repeats, err := tx.Again(); repeats {
		return r.reply(a), err
	}
	if err := r.x.Reader.CatchUpTo(ctx, 0); err != nil {
		return nil, err
	}
	defer tx.SettleMemory()
	present := r.x.Env.DB.View()
	defer present.Release()
	savepoint := tx.Savepoint()
	defer tx.ReleaseSavepoints(1)
	var c *invocation
	var planned *result.Result
	s, err := r.onCallState(ctx, key, func(s *reading.State) (err error) {
		if c != nil { // discard the writes of an earlier attempt
			tx.RollbackTo(savepoint)
		}
		if c, err = r.invoke(ctx, s, present, key, tx.Transaction); err == nil {
			planned, err = c.runSteps(ctx, s, args, c.procedure.Steps)
		}
		return err
	})
	var answer commit.Answer
	if err == nil {
		if err = r.locks.Acquire(s, tx.Pending()); err == nil {
			err = r.keepReads(ctx, s, c, planned)
		}
		s.Release()
	} else if c != nil && !c.procedure.Invoker && mayDependOnRows(err) {
		err = cmp.Or(r.x.Commits.AddReads(ctx, c.tx, tx.Reads.View, &c.reads), err)
	}
	if err == nil {
		r.memory.Set(returnedSize(planned)) // keep only the result's memory; tx pays for the writes
		err = tx.Memory.Resize(tx.MemorySize())
	}
	if err == nil {
		answer, err = tx.EndCall(savepoint, planned, r.req.RequestID != "")
	}
	if err != nil {
		tx.RollbackTo(savepoint)
		return nil, err
	}
	if c.procedure.Writes {
		call := transaction.Call{Key: key, Caller: r.id, Member: c.member.Role, Role: c.id.Role}
		if tx.Calls == nil {
			tx.Calls = make(map[transaction.Call]struct{})
		}
		tx.Calls[call] = struct{}{}
		r.countForUndo(planned.Undo)
	}
	return r.reply(answer), nil
}

// keepReads makes the open transaction's COMMIT validate what a call has read. If the call returns
// rows, that would be too late, so the reads must also be up to date now.
func (r *run) keepReads(
	ctx context.Context, s *reading.State, c *invocation, planned *result.Result,
) error {
	// A locking (MySQL) transaction reads the newest rows, so its reads can't be outdated yet.
	if len(planned.Columns) > 0 && !c.procedure.Invoker && !r.session.Tx.IsLocking() {
		if err := r.x.Commits.CheckReads(ctx, s.View, &c.reads); err != nil {
			return err
		}
	}
	if c.procedure.Invoker && !c.procedure.Writes { // it is no more than the caller's own queries
		return nil
	}
	if c.ownReads != nil {
		c.reads.Merge(&c.ownReads.Set)
	}
	return r.x.Commits.AddReads(ctx, c.tx, s.View, &c.reads)
}

// mayDependOnRows reports whether a step's error can be an answer about the rows that it has read,
// as that of RAISE is. Other errors only interrupt the call, as when a shard has moved.
func mayDependOnRows(err error) bool {
	code := fault.From(err).Code
	return code != fault.Internal && !code.Info().Retryable
}

// authorizeCall checks that the caller may call a procedure in v, and returns the invocation. It
// reads the procedure and its definer's account from definitions, which may be newer than v.
func (r *run) authorizeCall(v, definitions *store.View, key string) (*invocation, error) {
	member, err := r.callerInGroup(v)
	if err != nil {
		return nil, err
	}
	p, err := r.x.procedures.Get(definitions, key)
	if err != nil {
		return nil, err
	}
	if r.st.Kind == dialect.Call && r.process != nil {
		r.process.Cost.Name = r.x.Board.Meter.Name("CALL " + p.FullName())
		r.usage.RowsWritten = 0 // reset the count of an earlier attempt
	}
	id, err := r.x.procedures.Authorize(definitions, p, r.id, member.Role)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(r.checkDryRunCall(p), r.checkNotSignInProcedure(p)); err != nil {
		return nil, err
	}
	return &invocation{caller: r, procedure: p, id: id, member: member,
		readsHidden: r.id.Caller == principal.Visitor}, nil
}

// invoke is authorizeCall for a call that runs in the state s, and adds its writes to tx.
func (r *run) invoke(
	ctx context.Context, s *reading.State, definitions *store.View, key string,
	tx *commit.Transaction,
) (*invocation, error) {
	c, err := r.authorizeCall(s.View, definitions, key)
	if err != nil {
		return nil, err
	}
	p, member := c.procedure, c.member
	if p.CommitOnReturn && r.session.Tx != nil {
		return nil, fault.New(fault.Unsupported, "procedure %s has COMMIT ON RETURN, so it can't be "+
			"called in a transaction; end the transaction first, and in a MySQL session turn "+
			"autocommit on", p.FullName())
	}
	if !p.Invoker && (p.Writes || r.session.Tx != nil) {
		s.ValidateReads()
	}
	if r.id.Group != "" && p.Writes {
		if err := member.CheckWrite(r.id.Group); err != nil {
			return nil, err
		}
		r.x.Commits.RequireMember(tx, r.id.Group, member)
	}
	if p.Writes && r.callsInOrder() {
		if err := r.x.Commits.OrderCalls(ctx, tx, s.View, r.id.Owner()); err != nil {
			return nil, err
		}
	}
	c.tx, c.ownReads = tx, r.resetOwnReads(new(readset.Own))
	return c, nil
}

// callerInGroup returns the acting user's membership in the request's group. It is the zero value
// if there is no such user or no group was named.
func (r *run) callerInGroup(v *store.View) (m group.Member, err error) {
	g, found := r.id.Group, true
	switch user := r.id.Acting(); {
	case g == "":
	case user == "":
		found, err = groupsInView{r.x.groups, v}.Exists(g)
	default:
		m, err = r.x.groups.Member(v, g, user)
		found = m.Role != ""
	}
	if err == nil && !found {
		err = group.NotFound(g)
	}
	return m, err
}

// recheckCalls rolls the open transaction back if one of its calls would be refused now.
func (r *run) recheckCalls(ctx context.Context) error {
	calls := r.session.Tx.Calls
	if len(calls) == 0 {
		return nil
	}
	if err := r.x.Reader.CatchUpTo(ctx, 0); err != nil {
		return err
	}
	v := r.x.Env.DB.View()
	defer v.Release()
	locks := r.x.Reader.Catalog.Snapshot().MigrationLocks()
	for call := range calls {
		if err := r.recheckCall(v, call); err != nil {
			ns, _, _ := strings.Cut(call.Key, ".")
			// A running migration may have revoked the right only briefly, so wait for its lock.
			if lock := locks.Of(ident.NamespaceID(ns)); lock != nil {
				return r.blockOn(lock)
			}
			refusal := fault.Wrap(fault.Internal, err, "the transaction was rolled back")
			// This error triggers a retry after a catalogue refresh. Mark the transaction as
			// failed, so that the retried COMMIT returns the same error.
			if r.x.Reader.Doubts(refusal) {
				r.session.End(refusal)
			}
			return refusal
		}
	}
	return nil
}

func (r *run) recheckCall(v *store.View, call transaction.Call) error {
	p, err := r.x.procedures.Get(v, call.Key)
	if err != nil {
		return err
	}
	id, err := r.x.procedures.Authorize(v, p, call.Caller, call.Member)
	if err == nil && id.Role != call.Role {
		return fault.New(fault.TransactionConflict,
			"the rights of procedure %s changed after it was called; run the transaction again", call.Key)
	}
	return err
}
