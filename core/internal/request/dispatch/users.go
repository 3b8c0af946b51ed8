package dispatch

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// Users remembers the accounts of a caller and of the user that it acts for.
//
// The removal of a user waits only for statements that hold a view. A request holds none between
// its statements or the attempts of a write, or while it waits for a model. When it goes on, the
// user may have been erased, and someone else may have the id. It would then write rows that
// nothing removes, or read those of the new user.
type Users []access.Target

// NoteUsers returns the accounts of an identity as they are now.
func NoteUsers(accounts Accounts, id session.Identity) (Users, error) {
	if id.Role == ident.RoleSystem && id.As == "" { // the server itself also works for dropped users
		return Users{}, nil
	}
	caller, err := accounts.Target(id.Caller)
	if err != nil || id.As == "" {
		return Users{caller}, err
	}
	user, err := accounts.Target(id.As)
	return Users{caller, user}, err
}

// Check fails if one of the users was dropped since they were noted. It refuses a write even if
// the user had been dropped before.
func (u Users) Check(accounts Accounts, next dialect.Kind) error {
	for _, before := range u {
		now, err := accounts.Target(before.ID)
		if err != nil {
			return err
		}
		if now.Dropped && next.Info().Class == dialect.Write || wasDropped(before, now) {
			return fault.New(fault.UserNotFound, "user %s was dropped while the request was running, "+
				"so this statement had no effect", before.ID)
		}
	}
	return nil
}

// wasDropped reports whether a user was dropped between two moments, even if the id was reused.
func wasDropped(before, now access.Target) bool {
	switch {
	case before.Dropped:
		return false
	case before.Created.IsZero(): // there was no account, and an id's first one has the epoch 0
		return now.Dropped || now.Epoch > 0
	}
	return now.Dropped || !now.Created.Equal(before.Created)
}

// checkUsers ends a request of several statements once its user has been dropped.
func (c *call) checkUsers(ctx context.Context, i int) (err error) {
	if len(c.stmts) == 1 {
		return nil
	}
	if c.users == nil || i > 0 && changesUser(c.stmts[i-1].Kind) {
		if c.users, err = NoteUsers(c.m.Accounts, c.id); err != nil {
			return err
		}
	}
	kind := c.stmts[i].Kind
	if i == 0 || kind == dialect.Rollback {
		return nil
	}
	if err = c.users.Check(c.m.Accounts, kind); !c.m.Reader.Doubts(err) {
		return err
	}
	if err := c.m.Reader.CatchUp(ctx); err != nil {
		return err
	}
	return c.users.Check(c.m.Accounts, kind)
}

// changesUser reports whether a request may have changed its own user with a kind of statement.
func changesUser(k dialect.Kind) bool {
	return k == dialect.CreateUser || k == dialect.DropUser || k == dialect.EraseUser
}
