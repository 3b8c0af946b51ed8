package exec

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/internal/request/dispatch"
	"github.com/kalamdb/kalamdb-go/core/internal/request/transaction"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store"
)

// An open live call must notice two kinds of changes that are not in its tables.
//
// If its steps or its caller's rights have changed, checkRights ends it, and package route reopens
// it, which repeats every check of a CALL. The hub calls checkRights after each update and before
// it delivers anything. In a cluster, each update first waits for the system shard, so the check
// sees every REVOKE that was acknowledged before the rows were committed.
//
// If the owner in @user(value) or @group(value) appears or vanishes, the call stays open, because
// reopening would show the caller that the owner exists. It always subscribes to the id that was
// given, and each update decides whether to read that owner's rows or none.

// liveCall is the state of an open live call. It implements live.Spec.Call.
type liveCall struct {
	invocation *invocation  // for the runs of the last step; nil while the call is compiled
	owner      ident.UserID // whose changes the call subscribes to, even if there is no such owner
	table      *ddl.Table   // one of the query's tables
	byName     bool         // the procedure has the owner's id in its text, as in app."bank".t
	noRows     ident.UserID // cached result of emptyOwner
}

// newLiveCall completes c.live. The result refers to nothing of the request that has opened it.
func (c *invocation) newLiveCall(q *predicate.Query, owner ident.UserID) *liveCall {
	r, call := c.caller, c.live
	caller := &run{x: r.x, id: r.id, req: new(dispatch.Request), session: new(transaction.State),
		st: &dialect.Statement{Kind: dialect.Call}}
	call.invocation = &invocation{caller: caller, procedure: c.procedure, id: c.id, member: c.member,
		owners: c.owners, readsHidden: c.readsHidden, live: call}
	call.owner, call.table = owner, q.Table
	call.byName = owner != "" && owner != r.id.Owner() && owner != r.id.User() &&
		!slices.ContainsFunc(c.owners, func(o namedOwner) bool { return o.given == owner })
	return call
}

// Documents yields the documents whose changes make the hub update the call and check its rights.
func (l *liveCall) Documents() iter.Seq2[ident.TableID, string] {
	key := func(name string) string { return string(value.AppendKey(nil, value.NewText(name))) }
	p, users := l.invocation.procedure, catalog.KeptUsers.Table().ID
	asGroup := string(ident.GroupID(l.owner.Shown()).Owner())
	return func(yield func(ident.TableID, string) bool) {
		_ = yield(catalog.KeptProcedures.Table().ID, key(p.FullName())) &&
			yield(users, key(string(p.By))) && yield(users, key(string(l.owner))) &&
			yield(catalog.KeptGroups.Table().ID, asGroup) &&
			(l.invocation.member.Role == "" || yield(catalog.KeptMembers.Table().ID, asGroup))
	}
}

var errReopenCall error = &live.GoneError{Reason: live.SchemaChanged}

// checkRights implements live.Spec.May.
func (l *liveCall) checkRights() error {
	c := l.invocation
	r := c.caller
	v := r.x.Env.DB.View()
	defer v.Release()
	member, err := r.callerInGroup(v)
	if err != nil {
		return err
	}
	now, err := r.authorizeCall(v, v, c.procedure.FullName())
	if err != nil || member.Seq != c.member.Seq || now.id.Role != c.id.Role ||
		!now.procedure.SameSteps(c.procedure) || l.byName && !l.nameStillOpens(v) {
		return errReopenCall // the reopening reports the error, or waits for a migration
	}
	return nil
}

// nameStillOpens reports whether the id in the procedure's text still means a usable l.owner.
func (l *liveCall) nameStillOpens(v *store.View) bool {
	x := l.invocation.caller.x
	rights := access.Rights{ID: l.invocation.id, Catalog: x.Reader.Catalog.Snapshot(),
		Lookup: x.lookupTarget, Groups: groupsInView{x.groups, v}}
	owner, err := rights.Named(ident.UserID(l.owner.Shown()))
	return err == nil && owner == l.owner && rights.CheckTable(l.table, owner, false) == nil
}

// rightsTimeout bounds the wait for the system shard, which delays the connection's other queries.
const rightsTimeout = 2 * time.Second

// BeginUpdate resolves the call's owner again. It returns a text that changes when the owner
// becomes usable or unusable, or is replaced by another with the same id.
func (l *liveCall) BeginUpdate(ctx context.Context, v *store.View) (state string, err error) {
	c := l.invocation
	x := c.caller.x
	if !x.Reader.Alone() {
		fair.Pause(ctx)
		limited, cancel := context.WithTimeout(ctx, rightsTimeout)
		defer cancel()
		if x.Reader.Log.Barrier(limited, ident.SystemShard) != nil {
			return "", &live.GoneError{Reason: live.Moved} // wait in the background, by reopening
		}
	}
	if g, ok := l.owner.Group(); ok {
		found, err := x.groups.Find(v, g)
		if found == nil {
			return "", err
		}
		return found.Created.String(), nil
	}
	for i, o := range c.owners {
		if _, isGroup := o.given.Group(); o.given == "" || isGroup {
			continue
		}
		if c.owners[i], err = c.checkUser(o.given); err != nil {
			return "", err
		}
		state += string(c.owners[i].id) + ","
	}
	account, err := x.Accounts.Target(l.owner)
	return fmt.Sprint(state, account.Created.UnixNano(), account.Epoch), err
}

// StepError returns an error of the call's query as the subscriber may see it.
func (l *liveCall) StepError(err error) error {
	steps := l.invocation.procedure.Steps
	return l.invocation.stepError(&steps[len(steps)-1], err)
}

// openUnusable is OpenOwnerValue for an owner that does not exist, or may not be used.
func (l *liveCall) openUnusable(env *result.Env, t *ddl.Table, given, own ident.UserID) (
	ident.UserID, error,
) {
	if l.invocation != nil {
		return l.emptyOwner(env), nil
	}
	if !t.PerUser() {
		return "", env.ReadsOwner(t, "", false)
	}
	if given == "" { // not a valid id, so the result will never change; any owner will do
		given = own
	}
	if err := env.CheckVisible(t); err != nil {
		return "", err
	}
	return given, env.ReadsOwner(t, given, false)
}

// emptyOwner returns an id that has no rows. Unlike noOwner, it is on the call's shard, which may
// be the only one on this node.
func (l *liveCall) emptyOwner(env *result.Env) ident.UserID {
	layout := env.Layout()
	for i := 0; l.noRows == "" || layout.Of(l.noRows) != layout.Of(l.owner); i++ {
		l.noRows = ident.UserID(fmt.Sprintf(" %d", i)) // no valid id begins with a space
	}
	return l.noRows
}
