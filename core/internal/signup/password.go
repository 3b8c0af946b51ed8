package signup

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/internal/passwordhash"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// canReset excludes accounts for which access to a mailbox must not be enough, and those that would
// get their first password.
func canReset(u *ddl.User) bool {
	return u.Role == ident.RoleUser && u.Secret != "" && u.Deleted == nil
}

// ConfirmReset sets the password of a reset token's account, and ends all of its logins. The token
// came by mail, so the address counts as verified.
func (s *Service) ConfirmReset(ctx context.Context, client, text, password string) error {
	if err := s.parts.Upgraded.Require("password reset"); err != nil {
		return err
	}
	t, err := parseToken(resetAction, text)
	if err != nil {
		return err
	}
	var secret string
	_, err = s.updateAccount(ctx, t.user, func(u *ddl.User) (err error) {
		if err := s.checkToken(t, u); err != nil {
			return err
		}
		if !canReset(u) {
			return errInvalidToken(resetAction)
		}
		if secret == "" { // only now, so that a forged token costs no hash
			if secret, err = s.parts.Auth.HashPassword(ctx, password); err != nil {
				return err
			}
		}
		u.Secret, u.EmailVerified = secret, true
		auth.EndLogins(u, s.parts.Now())
		return nil
	})
	if err != nil {
		return err
	}
	return s.record(ctx, auditResetPassword, t.user, client)
}

// ChangePassword replaces the caller's password, ends all of their logins, and returns a new one. A
// wrong current password counts as a failed login.
func (s *Service) ChangePassword(
	ctx context.Context, client string, id session.Identity, current, password string,
) (auth.Tokens, error) {
	before, err := s.ownAccount(ctx, id)
	if err != nil {
		return auth.Tokens{}, err
	}
	if before.Secret == "" {
		return auth.Tokens{}, fault.New(fault.PermissionDenied, "user %s has no password, and an "+
			"account can't give itself its first one; ask a dba to run ALTER USER ... SET PASSWORD",
			id.Caller)
	}
	_, err = s.parts.Auth.Login(auth.WithSource(ctx, client), string(id.Caller), current)
	if fault.Is(err, fault.InvalidCredentials) {
		err = fault.New(fault.InvalidCredentials, "the current password is wrong")
	}
	if err != nil {
		return auth.Tokens{}, err
	}
	secret, err := s.parts.Auth.HashPassword(ctx, password)
	if err != nil {
		return auth.Tokens{}, err
	}
	u, err := s.updateAccount(ctx, id.Caller, func(u *ddl.User) error {
		// The login above has replaced an imported hash. Any new password also raises the epoch.
		replaced := u.Secret != before.Secret && !passwordhash.IsImported(before.Secret)
		if replaced || u.Epoch != before.Epoch {
			return fault.New(fault.InvalidCredentials, "your login has ended meanwhile; log in again")
		}
		u.Secret, u.Configured = secret, false
		auth.EndLogins(u, s.parts.Now())
		return nil
	})
	if err == nil {
		err = s.record(ctx, auditChangePassword, id.Caller, client)
	}
	if err != nil {
		return auth.Tokens{}, err
	}
	return s.parts.Auth.Issue(u)
}

// ownAccount returns the current account of a caller who acts for nobody else.
func (s *Service) ownAccount(ctx context.Context, id session.Identity) (*ddl.User, error) {
	if id.User() != id.Caller {
		return nil, fault.New(fault.PermissionDenied,
			"this request applies only to the caller's own account; omit X-USER-ID")
	}
	if err := s.catchUp(ctx); err != nil {
		return nil, err
	}
	return s.parts.Auth.User(ctx, id.Caller)
}
