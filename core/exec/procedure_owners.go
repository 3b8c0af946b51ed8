package exec

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/internal/request/procedure"
	"github.com/kalamdb/kalamdb-go/internal/records/readset"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/steps"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// This file serves ns.@user(value).t and ns.@group(value).t. The value usually comes from the
// caller, so all owners that can't be used look alike: they have no rows, and the error of a write
// gives neither the id nor the reason.

// noOwner is read in place of an owner that can't be used. The id is reserved, so it has no rows.
const noOwner ident.UserID = "null"

var (
	errNoUser = fault.New(fault.UserNotFound, "the value in @user(...) is not the id of an active "+
		"account, so nothing was written; check the value, or create the account with CREATE USER")
	errNoGroup = fault.New(fault.GroupNotFound, "the value in @group(...) is not the id of a group, "+
		"so nothing was written; check the value, or create the group with CREATE GROUP")
)

// namedOwner is the owner that an @user(value) or @group(value) resolves to in one attempt.
type namedOwner struct {
	given ident.UserID // the id in the value; "" if it is not a valid id
	id    ident.UserID // "" if the owner does not exist or may not be used
	// lacksAccount is set if no account has this user id. Writes are refused, or a mistyped id
	// would store rows for whoever later signs up under it, with a new quota for each id.
	lacksAccount bool
	isNull       bool
}

// nameOwner resolves the value that a step has computed for o, and stores it in c.owners.
func (c *invocation) nameOwner(o *procedure.OwnerValue, v value.Value) (err error) {
	id := o.Parse(v)
	named := namedOwner{given: id, id: id, isNull: v.IsNull()}
	if named.id != "" && !o.IsGroup { // a group is checked later, in OpenOwnerValue
		named, err = c.checkUser(named.id)
	}
	c.owners[o.Number-1] = named
	return err
}

// checkUser looks up a user's account, and makes the commit fail if the account changes meanwhile.
// The result's id is "" if the procedure may not use that user's rows.
func (c *invocation) checkUser(user ident.UserID) (namedOwner, error) {
	x, caller := c.caller.x, c.caller.id
	accounts, key := catalog.KeptUsers.Table(), value.AppendKey(nil, value.NewText(string(user)))
	if c.live == nil {
		c.reads.Add(readset.Target{
			Table: accounts.ID, Schema: accounts.Version, Shard: ident.SystemShard,
			Partition: accounts.Partition(ident.SystemShard),
		}, readset.Span{Lo: key, Hi: append(slices.Clip(key), 0)})
	}

	target, err := x.Accounts.Target(user)
	if err != nil || target.Dropped || access.ActFor(c.id, target) != nil {
		return namedOwner{given: user}, err
	}
	if user == caller.Acting() || user == c.signingIn() {
		return namedOwner{given: user, id: user}, nil
	}
	v := x.Env.DB.View() // the transaction's snapshot may predate the account's suspension
	defer v.Release()
	var account ddl.User
	seq, err := catalog.KeptUsers.Get(x.Env.DB, v, string(user), &account)
	// A back end still reaches a suspended user's rows, for example to record a payment.
	if err != nil || account.Suspended != nil && access.BoundByRules(caller, "") {
		return namedOwner{given: user}, err
	}
	return namedOwner{given: user, id: user, lacksAccount: seq == 0}, nil
}

// OpenOwnerValue is result.Env.Open for a table of @user(value) or @group(value). number counts
// these values in the procedure, from 1. Only the query engine calls it.
func (j ownerResolver) OpenOwnerValue(env *result.Env, t *ddl.Table, number int, write bool) (
	ident.UserID, error,
) {
	if j.step == nil || number > len(j.step.stepOf.owners) {
		return "", steps.ErrOwnerValue
	}
	c := j.step.stepOf
	named, missing := c.owners[number-1], errNoUser
	if c.procedure.Owners[number-1].IsGroup {
		missing = errNoGroup
	}
	if _, isGroup := named.id.Group(); c.live != nil && c.live.invocation != nil &&
		named.id != "" && !isGroup && t.PerUser() {
		// BeginUpdate has checked the account. A second check would fail if it was dropped since.
		return named.id, nil
	}
	if named.id != "" && !(write && named.lacksAccount) {
		exact := *env
		exact.Named = nil // the id is already resolved; Named could take a user for a group
		owner, err := exact.Open(t, named.id, write)
		isMissing := fault.Is(err, fault.GroupNotFound)
		if _, isGroup := named.id.Group(); isGroup && c.live == nil && (err == nil || isMissing) {
			j.recordDocuments(env, catalog.KeptGroups, named.id, "")
		}
		if !isMissing {
			return owner, err
		}
	}
	if c.live != nil {
		return c.live.openUnusable(env, t, named.given, c.caller.id.Owner())
	}
	if write {
		// Procedures have no IF, so a step is skipped by an INSERT ... SELECT of no rows. Allow a
		// NULL owner for that, and for sign-ins without a guest, but fail if a row is written.
		if !named.isNull || j.step.st.Kind != dialect.Insert && c.signingIn() == "" {
			return "", missing
		}
		c.writeRefusal = missing
	}
	return noOwner, env.ReadsOwner(t, noOwner, write)
}
