package signup

import (
	"cmp"
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/internal/accounts/totp"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// Kinds of entries in the audit log.
const (
	auditEnableTOTP    = "ENABLE TOTP"
	auditDisableTOTP   = "DISABLE TOTP"
	auditRecoveryCodes = "NEW RECOVERY CODES"
)

// BeginTOTP gives the caller a new key, which takes effect with ConfirmTOTP. code is needed to
// replace a confirmed factor. service is the name under which an authenticator app lists the key.
func (s *Service) BeginTOTP(
	ctx context.Context, client string, id session.Identity, password, code, service string,
) (secret, uri string, err error) {
	u, err := s.changeTOTP(ctx, client, id, password, code, checkMayEnrol,
		func(u *ddl.User) (err error) {
			u.TOTP, uri, err = totp.Begin(u.TOTP, service, cmp.Or(u.Email, string(u.ID)), s.parts.Now())
			return err
		})
	if err != nil {
		return "", "", err
	}
	return u.TOTP.Pending, uri, nil
}

func checkMayEnrol(u *ddl.User) error {
	switch {
	case u.Guest != nil:
		return fault.New(fault.PermissionDenied,
			"a guest can't have a second factor; sign up with an address or a provider first")
	case u.APIKey != "":
		return fault.New(fault.PermissionDenied, "user %s has an API key, which would bypass a "+
			"second factor; use separate accounts for people and programs", u.ID)
	}
	return nil
}

// ConfirmTOTP turns on the key from BeginTOTP; see auth.Service.ConfirmSecondFactor.
func (s *Service) ConfirmTOTP(
	ctx context.Context, client string, id session.Identity, code string,
) (_ auth.Tokens, recoveryCodes []string, _ error) {
	tokens, codes, err := s.parts.Auth.ConfirmSecondFactor(auth.WithSource(ctx, client), id, code)
	if err == nil {
		err = s.record(ctx, auditEnableTOTP, id.Caller, client)
	}
	if err != nil {
		return auth.Tokens{}, nil, err
	}
	return tokens, codes, nil
}

// DisableTOTP removes the caller's second factor. It ends no logins.
func (s *Service) DisableTOTP(
	ctx context.Context, client string, id session.Identity, password, code string,
) error {
	_, err := s.changeTOTP(ctx, client, id, password, code, checkEnrolled, func(u *ddl.User) error {
		u.TOTP = nil
		return nil
	})
	if err != nil {
		return err
	}
	return s.record(ctx, auditDisableTOTP, id.Caller, client)
}

// ReplaceRecoveryCodes returns new recovery codes for the caller, and ends the old ones.
func (s *Service) ReplaceRecoveryCodes(
	ctx context.Context, client string, id session.Identity, password, code string,
) (codes []string, err error) {
	_, err = s.changeTOTP(ctx, client, id, password, code, checkEnrolled, func(u *ddl.User) error {
		u.TOTP, codes = totp.WithRecoveryCodes(u.TOTP)
		return nil
	})
	if err == nil {
		err = s.record(ctx, auditRecoveryCodes, id.Caller, client)
	}
	if err != nil {
		return nil, err
	}
	return codes, nil
}

func checkEnrolled(u *ddl.User) error {
	if u.HasSecondFactor() {
		return nil
	}
	return fault.New(fault.InvalidParameter,
		"this account has no second factor; set one up with POST /v1/api/auth/totp")
}

// changeTOTP reauthenticates the caller and stores the changes that edit makes to their account.
// check runs before that, so that a refusal uses up no code, and again before edit.
func (s *Service) changeTOTP(
	ctx context.Context, client string, id session.Identity, password, code string,
	check, edit func(*ddl.User) error,
) (*ddl.User, error) {
	u, err := s.ownAccount(ctx, id)
	if err == nil {
		err = check(u)
	}
	if err == nil {
		u, _, err = s.parts.Auth.Reauthenticate(auth.WithSource(ctx, client), id, password, code)
	}
	if err != nil {
		return nil, err
	}
	return s.updateReauthenticated(ctx, u, func(u *ddl.User) error {
		if err := check(u); err != nil {
			return err
		}
		return edit(u)
	})
}
