package auth

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/accounts/totp"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// attemptCode stores the outcome of an attempt with a code, and returns the stored account if the
// code was accepted. attempt gets a copy of the account, and is called again after a conflict.
//
// If the write fails, right and wrong codes get the same error, so no guess goes uncounted.
func (s *Service) attemptCode(
	ctx context.Context, id ident.UserID, attempt func(*ddl.User) totp.Outcome,
) (*ddl.User, error) {
	var next ddl.User
	var outcome totp.Outcome
	var before *ddl.TOTP
	err := system.Retry(ctx, func() error {
		if err := s.catchUp(ctx); err != nil {
			return err
		}
		u, seq, err := s.accounts.Account(id)
		switch {
		case err != nil:
			return err
		case u == nil || u.Deleted != nil:
			return errCredentials
		case u.Suspended != nil:
			return errSuspended
		}
		next, before = *u, u.TOTP
		if outcome = attempt(&next); outcome.Next == nil {
			return nil
		}
		next.TOTP = outcome.Next
		return s.accounts.PutAccount(ctx, &next, seq)
	})
	if err != nil {
		return nil, err
	}
	if outcome.UsedRecovery {
		totp.Record(ctx, totp.Spent{User: id, Before: before.Recovery, After: next.TOTP.Recovery})
	}
	s.reportAttempt(ctx, id, outcome)
	return &next, outcome.Refusal
}

func (s *Service) reportAttempt(ctx context.Context, id ident.UserID, o totp.Outcome) {
	from := sourceOf(ctx, id).network
	switch {
	case o.UsedRecovery && s.opts.UsedRecoveryCode != nil:
		s.opts.UsedRecoveryCode(ctx, id, from)
	case fault.Is(o.Refusal, fault.AccountLocked):
		s.guesses.refused.Add(1)
	case o.Refusal != nil && o.Next != nil:
		s.guesses.failed.Add(1)
	}
	if o.Wait > 0 {
		s.opts.Slowed(ctx, id, from, o.Wait)
	}
}

// ConfirmSecondFactor turns on the caller's pending second factor, given one of its codes. It ends
// the account's other logins, and returns new tokens for the caller's login and the recovery codes.
//
// The caller's access token stays valid until it expires, so that its connections can switch to the
// new one. Its refresh token ends, because it would renew a login that no code has protected.
func (s *Service) ConfirmSecondFactor(ctx context.Context, id session.Identity, code string) (
	_ Tokens, recoveryCodes []string, err error,
) {
	if err := checkOwnCredentials(id); err != nil {
		return Tokens{}, nil, err
	}
	login, own := ownLogin(id)
	if !own {
		if login.id, err = newLogin(); err != nil {
			return Tokens{}, nil, err
		}
	}
	u, err := s.attemptCode(ctx, id.Caller, func(u *ddl.User) totp.Outcome {
		if err := checkCurrent(id, u); err != nil {
			return totp.Outcome{Refusal: err}
		}
		now := s.opts.Now()
		outcome := totp.Confirm(u.TOTP, code, now)
		if outcome.Refusal != nil {
			return outcome
		}
		outcome.Next, recoveryCodes = totp.WithRecoveryCodes(outcome.Next)
		EndLogins(u, now)
		if own {
			u.SparedLogin = login.id
		}
		return outcome
	})
	if err != nil {
		return Tokens{}, nil, err
	}
	tokens, err := s.issue(u, login, u.Login(login.id).Refresh)
	return tokens, recoveryCodes, err
}

// isSpared reports whether an access token of a login and an epoch outlasts the last EndLogins.
func isSpared(u *ddl.User, login string, epoch int64) bool {
	return u.SparedLogin != "" && login == u.SparedLogin && epoch == u.Epoch-1
}
