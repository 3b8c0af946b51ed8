package signup

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/ratelimit"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
)

// Defaults of Options.
const (
	defaultGuestTTL  = 30 * 24 * time.Hour
	defaultMaxGuests = 100_000
)

// GuestStats are a node's counts of guests since its start.
type GuestStats struct {
	Created, Refused, Expired int64
	// Current is the number of guests at the last search for expired ones, on the leader of the
	// system tables, and 0 elsewhere.
	Current int64
}

type guestCounters struct{ created, refused, expired, current atomic.Int64 }

// GuestStats returns the current counts.
func (s *Service) GuestStats() GuestStats {
	c := &s.guestCounters
	stats := GuestStats{
		Created: c.created.Load(), Refused: c.refused.Load(), Expired: c.expired.Load(),
	}
	if s.parts.Leads() {
		stats.Current = c.current.Load()
	}
	return stats
}

// CreateGuest creates an account without credentials, and logs it in.
func (s *Service) CreateGuest(ctx context.Context, client string) (auth.Tokens, error) {
	if !s.opts.Guests {
		return auth.Tokens{}, fault.New(fault.PermissionDenied,
			"guests are disabled on this server; set auth.guests to allow them")
	}
	u, err := s.storeGuest(ctx, client)
	if fault.Is(err, fault.RateLimitExceeded) {
		s.guestCounters.refused.Add(1)
	}
	if err != nil {
		return auth.Tokens{}, err
	}
	s.guestCounters.created.Add(1)
	if err := s.record(ctx, auditCreateGuest, u.ID, client); err != nil {
		return auth.Tokens{}, err
	}
	return s.parts.Auth.Issue(u)
}

func (s *Service) storeGuest(ctx context.Context, client string) (*ddl.User, error) {
	err := s.newGuests.Take(ratelimit.NetworkOf(client),
		"new guests from your address (auth.signup_rate)")
	if err != nil {
		return nil, err
	}
	u := s.generatedAccount()
	attempt := signInAttempt{client: client, method: methodGuest}
	return s.putApproved(ctx, attempt, func(ctx context.Context) (*ddl.User, clock.Seq, error) {
		full, err := s.emails.hasGuests(ctx, s.opts.MaxGuests, s.parts.Now())
		if err != nil {
			return nil, 0, err
		}
		if full {
			err := fault.New(fault.RateLimitExceeded, "this server has too many guests "+
				"(auth.max_guests); sign in with an account, or try again later")
			err.RetryAfter = time.Minute
			return nil, 0, err
		}
		u.Guest = s.parts.Auth.NewGuest()
		return u, 0, nil
	})
}

var (
	errNotGuest = fault.New(fault.PermissionDenied,
		"only a guest can be upgraded, and this account is not a guest")
	errLoginEnded = fault.New(fault.InvalidCredentials,
		"your login has ended meanwhile; log in again")
)

// callingGuest returns the caller's account if it is a guest's, and otherwise the zero value.
func (s *Service) callingGuest(caller session.Identity) (*ddl.User, clock.Seq, error) {
	if caller.Caller == "" || caller.User() != caller.Caller {
		return new(ddl.User), 0, nil
	}
	u, seq, err := s.editableAccount(caller.Caller)
	switch {
	case err != nil:
		return nil, 0, err
	case u.Guest == nil:
		return new(ddl.User), 0, nil
	case u.Epoch != caller.Epoch:
		return nil, 0, errLoginEnded
	}
	return u, seq, nil
}

// CheckSignUpBy refuses a sign-up by a guest, whose rows it would leave behind.
func (s *Service) CheckSignUpBy(id session.Identity) error {
	u, _, err := s.parts.Accounts.Account(id.Caller)
	if err == nil && u != nil && u.Guest != nil {
		return fault.New(fault.InvalidParameter, "a sign-up would leave this guest's rows behind; "+
			"use /v1/api/auth/upgrade to keep them, or log out first")
	}
	return err
}

// Upgrade gives a guest an address and a password, ends its logins, and returns a new one.
// The warning says why no verification mail is sent.
func (s *Service) Upgrade(
	ctx context.Context, client string, id session.Identity, email, password string,
) (_ auth.Tokens, warning string, _ error) {
	secret, err := s.prepareUpgrade(ctx, client, id, email, password)
	if err != nil {
		return auth.Tokens{}, "", err
	}
	attempt := signInAttempt{client: client, method: methodPassword}
	u, err := s.putApproved(ctx, attempt, func(ctx context.Context) (*ddl.User, clock.Seq, error) {
		u, seq, err := s.editableAccount(id.Caller)
		if err != nil {
			return nil, 0, err
		}
		if u.Guest == nil || u.Epoch != id.Epoch {
			return nil, 0, errLoginEnded
		}
		u.Guest, u.Secret = nil, secret
		setEmail(u, email, false)
		auth.EndLogins(u, s.parts.Now())
		return u, seq, s.checkEmailFreeFor(ctx, u.ID, email)
	})
	if err == nil {
		err = s.record(ctx, auditUpgradeGuest, u.ID, client)
	}
	if err != nil {
		return auth.Tokens{}, "", err
	}
	if err := s.queueVerification(ctx, u); err != nil {
		warning = "no verification mail was sent: " + fault.From(err).Message
	}
	tokens, err := s.parts.Auth.Issue(u) // a guest has no second factor
	return tokens, warning, err
}

// prepareUpgrade validates an upgrade, counts it as a sign-up, and returns the password's hash.
func (s *Service) prepareUpgrade(
	ctx context.Context, client string, id session.Identity, email, password string,
) (string, error) {
	guest, err := s.ownAccount(ctx, id)
	if err != nil {
		return "", err
	}
	if guest.Guest == nil {
		return "", errNotGuest
	}
	if _, err := s.parts.Auth.Admit(ctx, guest, ""); err != nil {
		return "", err
	}
	if err := checkNewEmail(email); err != nil {
		return "", err
	}
	return s.admitSignUp(ctx, client, password)
}

var errFound = errors.New("found")

// mayHaveGeneratedIDs returns false if no account has a generated id. It spares servers without
// such accounts the index, which reads all accounts.
func (s *Service) mayHaveGeneratedIDs() (bool, error) {
	const maxOthers = 1000
	db, others := s.parts.Tables.DB, 0
	v := db.View()
	defer v.Release()
	const prefix = principal.GeneratedPrefix
	err := catalog.KeptUsers.Between(db, v, prefix+"2", prefix+"{", false,
		func(name string, _ clock.Seq, _ func(any) error) error {
			if others++; others > maxOthers || principal.IsGenerated(ident.UserID(name)) {
				return errFound
			}
			return nil
		})
	if errors.Is(err, errFound) {
		return true, nil
	}
	return false, err
}

// HasGuests reports whether the database has a guest.
func HasGuests(ctx context.Context, s *Service) (bool, error) {
	if some, err := s.mayHaveGeneratedIDs(); !some || err != nil {
		return false, err
	}
	has := false
	err := s.emails.withCurrent(ctx, func(*store.View) error {
		has = len(s.emails.guests) > 0
		return nil
	})
	return has, err
}
