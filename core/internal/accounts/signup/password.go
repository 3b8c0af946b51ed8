package signup

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// ChangePassword is ChangePasswordWithCode for an account without a second factor.
func (s *Service) ChangePassword(
	ctx context.Context, client string, id session.Identity, current, password string,
) (auth.Tokens, error) {
	return s.ChangePasswordWithCode(ctx, client, id, current, password, "")
}

// ChangePasswordWithCode replaces the caller's password, ends all of their logins, and returns a
// new one. A wrong current password counts as a failed login. code is for the second factor.
func (s *Service) ChangePasswordWithCode(
	ctx context.Context, client string, id session.Identity, current, password, code string,
) (auth.Tokens, error) {
	u, err := s.ownAccount(ctx, id)
	if err != nil {
		return auth.Tokens{}, err
	}
	if u.Secret == "" && canReset(u) && s.opts.SendMail != nil {
		return auth.Tokens{}, fault.New(fault.PermissionDenied,
			"user %s has no password yet; request a password reset to set the first one", id.Caller)
	}
	if u.Secret == "" {
		return auth.Tokens{}, fault.New(fault.PermissionDenied, "user %s has no password, and an "+
			"account can't give itself its first one; ask a dba to run ALTER USER ... SET PASSWORD",
			id.Caller)
	}
	secret, err := s.parts.Auth.HashPassword(ctx, password) // first, so that a refusal costs no code
	if err != nil {
		return auth.Tokens{}, err
	}
	before, admission, err := s.parts.Auth.Reauthenticate(auth.WithSource(ctx, client), id, current,
		code)
	if err != nil {
		return auth.Tokens{}, err
	}
	u, err = s.updateReauthenticated(ctx, before, func(u *ddl.User) error {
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
	return s.parts.Auth.IssueAdmitted(u, admission)
}

// updateReauthenticated is updateAccount for the result of Reauthenticate. It fails if the
// account's logins have ended since, as they do with a new password, second factor or suspension.
func (s *Service) updateReauthenticated(
	ctx context.Context, checked *ddl.User, edit func(*ddl.User) error,
) (*ddl.User, error) {
	return s.updateAccount(ctx, checked.ID, func(u *ddl.User) error {
		if u.ID != checked.ID || u.Epoch != checked.Epoch {
			return errLoginEnded
		}
		return edit(u)
	})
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
