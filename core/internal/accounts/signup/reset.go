package signup

import (
	"context"
	"fmt"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// canReset excludes accounts for which access to a mailbox must not be enough, and those that would
// get their first password, unless they came from a code or a provider.
func canReset(u *ddl.User) bool {
	return u.Role == ident.RoleUser && u.Deleted == nil &&
		(u.Secret != "" || u.EmailVerified && isSelfManaged(u))
}

// ConfirmReset is ConfirmResetWithCode for an account without a second factor.
func (s *Service) ConfirmReset(ctx context.Context, client, text, password string) error {
	return s.ConfirmResetWithCode(ctx, client, text, password, "")
}

// ConfirmResetWithCode is Reset without its warnings. code is for the second factor.
func (s *Service) ConfirmResetWithCode(
	ctx context.Context, client, text, password, code string,
) error {
	_, err := s.Reset(ctx, client,
		wire.ResetConfirmRequest{Token: text, Password: password, Code: code})
	return err
}

// Reset sets the password of a reset token's account, ends all of its logins, and proves its
// address. A second factor is required, and stays.
func (s *Service) Reset(ctx context.Context, client string, req wire.ResetConfirmRequest) (
	warnings []string, _ error,
) {
	t, err := parseToken(resetAction, req.Token)
	if err != nil {
		return nil, err
	}
	if req.Disown {
		return nil, s.disown(ctx, client, t, req.Password)
	}
	secret, err := s.admitReset(auth.WithSource(ctx, client), t, req.Password, req.Code)
	if err != nil {
		return nil, err
	}
	u, err := s.putExclusively(ctx, s.editing(t.user, func(_ context.Context, u *ddl.User) error {
		// A suspension or a new second factor raises the epoch, which ends the token.
		if err := s.checkResetToken(t, u); err != nil {
			return err
		}
		warnings = leaveToMailboxOwner(u)
		u.Secret = secret
		auth.EndLogins(u, s.parts.Now())
		return nil
	}))
	if err != nil {
		return nil, err
	}
	if err := s.record(ctx, auditResetPassword, t.user, client); err != nil {
		return nil, err
	}
	former, err := FormerHolders(ctx, s, u.Email)
	if slices.ContainsFunc(former, func(id ident.UserID) bool { return id != u.ID }) {
		warnings = append(warnings, "an earlier account also logs in with this address; if it is "+
			"yours, give the two different passwords, or the address opens only this one")
	}
	return warnings, err
}

// leaveToMailboxOwner removes the credentials of an account that may be a stranger's.
func leaveToMailboxOwner(u *ddl.User) (warnings []string) {
	if !u.HasSecondFactor() {
		u.TOTP = nil
	}
	if !isProven(u) {
		u.Identities, u.APIKey, u.LostEmail = nil, "", ""
		markProven(u)
		return []string{"this account had not proven its email address, so somebody else may have " +
			"made it; its other ways to sign in were removed, but its data was kept. If you did not " +
			"make it, erase it and sign up again"}
	}
	if len(linkedTo(u)) == 0 {
		return nil
	}
	identities := editIdentities(u)
	identities.Linked = slices.DeleteFunc(identities.Linked, func(i ddl.Identity) bool {
		state := "still opens the account; unlink it if you did not link it"
		if i.Unproven {
			state = "was linked before the address was verified, and was removed; link yours again"
		}
		warnings = append(warnings, fmt.Sprintf("the provider %q %s", i.Provider, state))
		return i.Unproven
	})
	return warnings
}

// disown takes an unproven address from a reset token's account. It gives no access to the account,
// so it needs no second factor.
func (s *Service) disown(ctx context.Context, client string, t *token, password string) error {
	if password != "" {
		return fault.New(fault.InvalidParameter, "disown sets no password; send only one of them")
	}
	_, err := s.updateAccount(ctx, t.user, func(u *ddl.User) error {
		if err := s.checkResetToken(t, u); err != nil {
			return err
		}
		if isProven(u) {
			return fault.New(fault.PermissionDenied, "this account has proven its email address; "+
				"reset its password, and then change the address or erase the account")
		}
		releaseAddress(u)
		return nil
	})
	if err != nil {
		return err
	}
	return s.record(ctx, auditReleaseEmail, t.user, client)
}

// admitReset checks a reset and returns the hash of its password. In this order, a forged token
// costs no hash, and a password that is too short uses up no code.
func (s *Service) admitReset(ctx context.Context, t *token, password, code string) (string, error) {
	u, err := s.tokenAccount(ctx, t)
	if err != nil {
		return "", err
	}
	if err := s.checkResetToken(t, u); err != nil {
		return "", err
	}
	secret, err := s.parts.Auth.HashPassword(ctx, password)
	if err == nil {
		_, err = s.parts.Auth.Admit(ctx, u, code)
	}
	if (fault.Is(err, fault.MFARequired) || fault.Is(err, fault.AccountSuspended)) && !isProven(u) {
		err = fault.New(fault.CodeOf(err), "%s. If you did not make this account, disown it with "+
			"this link, and then sign up", fault.From(err).Message)
	}
	return secret, err
}

func (s *Service) checkResetToken(t *token, u *ddl.User) error {
	err := s.checkToken(t, u)
	if err == nil && !canReset(u) {
		err = errInvalidToken(resetAction)
	}
	return err
}
