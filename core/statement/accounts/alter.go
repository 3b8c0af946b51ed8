package accounts

import (
	"context"
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/audit"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/internal/accounts/signup"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// The clauses that change who can log in. They are also kinds of entries in the audit log.
const (
	accountLock   = "ACCOUNT LOCK"
	accountUnlock = "ACCOUNT UNLOCK"
	dropTOTP      = "DROP TOTP"
)

// accessClause returns the one of these clauses that a statement has, or "".
func accessClause(node dialect.Node) string {
	switch n := node.(type) {
	case *ast.CreateUser:
		if n.Locked {
			return accountLock
		}
	case *ast.AlterUser:
		switch {
		case n.DropTOTP:
			return dropTOTP
		case n.Locked != nil && *n.Locked:
			return accountLock
		case n.Locked != nil:
			return accountUnlock
		}
	}
	return ""
}

func (a *accounts) alter(ctx context.Context, c *statement.Call, n *ast.AlterUser) (string, error) {
	if err := checkAlterRights(c, n); err != nil {
		return "", err
	}
	u, seq, err := a.editable(n.ID)
	if err != nil {
		return "", err
	}
	if err := checkAlterTarget(c, n, u); err != nil {
		return "", err
	}
	if n.DropTOTP && u.TOTP == nil {
		return fmt.Sprintf("user %s has no second factor", n.ID), nil
	}
	if err := a.applyCredentials(ctx, c, n, u); err != nil {
		return "", err
	}
	warning := a.alterWarning(n, u)
	a.applySettings(n, u)
	if err := a.applyLock(ctx, n, u); err != nil {
		return "", err
	}
	released, err := a.putWithAddress(ctx, c, u, seq, n.EmailVerified)
	if err != nil {
		return "", err
	}
	if n.Role != nil {
		a.payerChanged()
	}
	if kind := accessClause(n); kind != "" && a.Audit != nil {
		a.Audit.Act(ctx, audit.Entry{
			Actor: c.ID.Caller, Kind: kind, Object: string(n.ID), Outcome: audit.Success,
		})
	}
	return fmt.Sprintf("user %s changed%s%s", n.ID, warning, released), nil
}

// alterWarning returns the end of the message for a change that may cost a user their way in.
func (a *accounts) alterWarning(n *ast.AlterUser, u *ddl.User) string {
	switch {
	case n.Email != nil && *n.Email != "" && !signup.SameMailbox(*n.Email, u.Email) &&
		!n.EmailVerified && (u.EmailVerified || u.Identities != nil):
		return "; warning: the new address is not proven, so a mailed code for it creates a new " +
			"account, and a password reset removes the linked providers; add VERIFIED if you know " +
			"that it is this user's"
	case accessClause(n) == accountUnlock && u.Guest != nil && a.Now().After(u.Guest.TokensEnd):
		return guestLockedOut
	}
	return ""
}

const guestLockedOut = "; warning: this guest's tokens no longer work, and it has no other " +
	"credential; give it one with ALTER USER ... SET PASSWORD, or it will expire"

// checkAlterRights does not read the account, so that a user gets the same error for one that is
// missing and one that is another's.
func checkAlterRights(c *statement.Call, n *ast.AlterUser) error {
	own, clause := n.ID == c.ID.Caller, accessClause(n)
	settings := n.APIKey || n.Role != nil || n.Email != nil || n.Storage != nil || n.ReadOnly != nil
	switch {
	case own && n.DropTOTP: // a stolen token would be enough
		return fault.New(fault.PermissionDenied, "you can't drop your own second factor; use POST "+
			"/v1/api/auth/totp/disable with a code or a recovery code, or ask another dba")
	case own && clause != "":
		return fault.New(fault.PermissionDenied,
			"you can't use %s on your own account; ask another dba", clause)
	case access.Manages(c.ID.Role):
		return nil
	case c.ID.Role == ident.RoleService && clause != "" && !settings && n.Password == nil:
		return nil
	case !own || settings:
		return fault.New(fault.PermissionDenied, "you may only change your own password")
	case n.PasswordIsHash: // it could hide a short password, or make logins costly
		return fault.New(fault.PermissionDenied, "only a dba may set a PASSWORD HASH; use "+
			"SET PASSWORD with the password itself")
	}
	return nil
}

// checkAlterTarget refuses the changes that an account, which may be nil, does not allow.
func checkAlterTarget(c *statement.Call, n *ast.AlterUser, u *ddl.User) error {
	clause := accessClause(n)
	switch {
	case u == nil || u.Deleted != nil:
		return fault.New(fault.UserNotFound, "user %s does not exist", n.ID)
	case clause != "" && !access.Manages(c.ID.Role) && u.Role != ident.RoleUser:
		return fault.New(fault.PermissionDenied,
			"role service may use %s only on accounts with the role user; ask a dba", clause)
	case n.ID == system.RootUser && clause == accountLock:
		return fault.New(fault.PermissionDenied, "root can't be suspended; change its password instead")
	case n.ID == system.RootUser && n.Role != nil && *n.Role != ident.RoleDBA:
		return fault.New(fault.InvalidParameter, "root must keep the role dba")
	case n.ID == system.RootUser && n.ReadOnly != nil && *n.ReadOnly:
		return fault.New(fault.InvalidParameter,
			"root can't be read-only; create another account with READ ONLY ROLE dba")
	case n.Password != nil && !maySetPassword(c, u):
		return fault.New(fault.PermissionDenied, "user %s has no password, and an account can't "+
			"give itself its first one; ask a dba to run ALTER USER ... SET PASSWORD", n.ID)
	case n.Password != nil && n.ID == c.ID.Caller && u.HasSecondFactor():
		return fault.New(fault.PermissionDenied, "your account has a second factor, so a new "+
			"password needs a code; use POST /v1/api/auth/password")
	case u.Guest != nil && n.Password == nil && !n.APIKey &&
		(n.Role != nil && *n.Role != u.Role || n.ReadOnly != nil && *n.ReadOnly != u.ReadOnly):
		return fault.New(fault.InvalidParameter, "user %s is a guest, and this change would end its "+
			"tokens, which are its only credential; set a password first", n.ID)
	case n.APIKey && u.HasSecondFactor():
		return fault.New(fault.InvalidParameter, "user %s has a second factor, which an API key "+
			"would bypass; create a separate account for the key", n.ID)
	}
	return nil
}

// maySetPassword refuses an account its own first password. The caller then holds only an API key
// or a token of the application, or is a flow created with one, and a password would keep working
// after the key is replaced or the application has locked the user out.
//
// The exception is root without any credentials, as in development mode or an embedded database.
func maySetPassword(c *statement.Call, u *ddl.User) bool {
	return u.Secret != "" || u.ID != c.ID.Caller ||
		u.ID == system.RootUser && c.ID.Login == "" && u.APIKey == ""
}

func (a *accounts) applyCredentials(
	ctx context.Context, c *statement.Call, n *ast.AlterUser, u *ddl.User,
) (err error) {
	if n.Password != nil {
		if u.Secret, err = a.secretFor(ctx, *n.Password, n.PasswordIsHash); err != nil {
			return err
		}
		u.Configured = false
		auth.EndLogins(u, a.Now())
	}
	if n.APIKey {
		if err := giveKey(c, u); err != nil {
			return err
		}
		u.TOTP = nil // one that is not confirmed yet
		auth.EndLogins(u, a.Now())
	}
	if n.DropTOTP {
		u.TOTP = nil
		auth.EndLogins(u, a.Now()) // the lost device may have one
	}
	return nil
}

func (a *accounts) applySettings(n *ast.AlterUser, u *ddl.User) {
	if n.Password != nil || n.APIKey {
		u.Guest = nil
	}
	if n.Role != nil && *n.Role != u.Role {
		u.Role = *n.Role
		auth.EndLogins(u, a.Now())
	}
	if n.ReadOnly != nil && *n.ReadOnly != u.ReadOnly {
		u.ReadOnly = *n.ReadOnly
		auth.EndLogins(u, a.Now())
	}
	if n.Email != nil && *n.Email != u.Email {
		if !signup.SameMailbox(*n.Email, u.Email) {
			u.EmailVerified, u.EmailUnproven, u.FallbackEmail = false, false, ""
		}
		u.Email = *n.Email
		u.EmailChanges++
	}
	if n.Storage != nil {
		u.Storage = *n.Storage
	}
}

// applyLock starts or ends a suspension. Both end all logins, because other issuers go on signing
// tokens while it lasts. Only a guest gets its logins back.
func (a *accounts) applyLock(ctx context.Context, n *ast.AlterUser, u *ddl.User) error {
	if n.Locked == nil || *n.Locked == (u.Suspended != nil) {
		return nil
	}
	now := a.Now().UTC()
	if !*n.Locked && u.Guest != nil {
		resumeGuest(u, now)
	} else {
		auth.EndLogins(u, now)
	}
	if *n.Locked {
		u.Suspended = &now
		auth.RevokeThrough(u, now)
		return nil
	}
	u.Suspended = nil
	return a.Auth.AwaitNewTokens(ctx, u)
}

// resumeGuest makes a suspended guest's tokens valid again, since they are its only credential, and
// restarts the time until it expires.
//
// The suspension raised the epoch to close the guest's connections, and this takes that one step
// back. No token was issued in between, and whatever else has raised the epoch still counts.
func resumeGuest(u *ddl.User, now time.Time) {
	if u.Epoch > 0 {
		u.Epoch--
	}
	u.Guest = &ddl.Guest{Seen: now, TokensEnd: u.Guest.TokensEnd}
	auth.RevokeThrough(u, now) // the tokens of other issuers, and push subscriptions
}
