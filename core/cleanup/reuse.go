package cleanup

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/ownerdata"
	"github.com/kalamdb/kalamdb-go/core/job"
)

// reuseParam marks a cleanup job that prepares a dropped user's id for a new account.
const reuseParam = "reuse"

// OnlyRowsRemoved was the message of a ForReuse job in a cluster with nodes of release 0.2.
//
// Deprecated: no job has this message any more.
const OnlyRowsRemoved = "warning: the cluster is not fully upgraded, so the dropped user's " +
	"exports, jobs, flows and authorship in groups were not removed; to remove them, drop and " +
	"create the user again after the upgrade"

// ForReuse returns the request that prepares a dropped user's id for a new account. It removes the
// user's rows like OfOwner, and then everything else that the new account could claim. When it has
// succeeded, the dropped account has Erased and Reused set.
func ForReuse(user ident.UserID) job.Request {
	r := OfOwner(user)
	r.Params[reuseParam] = "true"
	return r
}

// reuse runs the job of ForReuse. Every step can be repeated, and the account is marked last, so an
// interrupted job leaves the id unusable and starts over.
func (c *Cleaner) reuse(ctx context.Context, w *job.Work, id ident.UserID) error {
	if c.CanDisown != nil { // first, so that the user can still be restored after a failure
		if err := c.CanDisown(ctx); err != nil {
			return err
		}
	}
	u, _, err := c.Accounts.Account(id)
	switch {
	case err != nil:
		return err
	case u == nil || u.Deleted == nil || u.Erased == nil || u.Erasure != "":
		if err := c.user(ctx, w, id); err != nil { // it skips all but dropped users
			return err
		}
	case u.Reused == 0: // a restore may have brought rows and memberships back since their removal
		if err := c.Groups.Forget(ctx, id); err != nil {
			return err
		}
		if _, err := c.rows(ctx, w, id); err != nil {
			return err
		}
	}
	u, seq, err := c.Accounts.Account(id)
	switch {
	case err != nil:
		return err
	case u == nil || u.Erased == nil || u.Reused != 0:
		return job.Skip("the id %s has already been cleared", id)
	}
	cleared := *u
	cleared.Reused = c.Clock.Now()
	if c.Disown != nil {
		if err := c.Disown(ctx, id, ownerdata.DroppedAlias(cleared.Reused)); err != nil {
			return err
		}
	}
	return c.Accounts.PutAccount(ctx, &cleared, seq)
}
