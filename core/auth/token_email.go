package auth

import (
	"cmp"
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/internal/issuer"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

const (
	// emailUpdateTimeout bounds the delay of a request whose token has to be recorded.
	emailUpdateTimeout = 2 * time.Second
	// repeatsPause is how long tokens that only repeat an address are not recorded after a failure.
	// Otherwise most requests would wait for emailUpdateTimeout while a cluster has no leader.
	repeatsPause = 30 * time.Second
)

// followEmail updates an account's address from a valid token. The first use of a token that only
// repeats the address is recorded too, because it overrules the older tokens that are still unused.
//
// A failure does not refuse the token, so that its user can still read while the disk is full or
// the cluster has no leader. A later request tries again, and until then this node goes by its
// note of a token that repeats the address.
func (s *Service) followEmail(
	ctx context.Context, u *ddl.User, e issuer.EmailClaim, issued, expires time.Time,
) {
	if !e.Present {
		return
	}
	order := emailOrder(issued, expires)
	known := *u
	unstored := s.repeats.addTo(&known)
	if _, changes := emailChange(&known, e, order); !changes {
		if next := repeatedEmail(&known, e, order); next != nil {
			s.repeats.note(u, *next)
			unstored = true
		}
		if !unstored || s.opts.Now().Unix() < s.repeatsPausedUntil.Load() {
			return
		}
	}
	limited, cancel := context.WithTimeout(ctx, emailUpdateTimeout)
	defer cancel()
	err := s.change(limited, u.ID, func(current *ddl.User, seq clock.Seq) bool {
		if current.Deleted != nil || current.Epoch != u.Epoch {
			return false
		}
		if current.Changed == nil && current.Epoch > 0 { // void would take this write for a revocation
			current.Changed = new(seq.Time())
		}
		noted := s.repeats.addTo(current)
		if next, changes := emailChange(current, e, order); changes {
			applyEmail(current, next, order)
			return true
		}
		next := repeatedEmail(current, e, order)
		current.TokenEmail = cmp.Or(next, current.TokenEmail)
		return noted || next != nil
	})
	if err == nil {
		return
	}
	if ctx.Err() == nil && !fault.Is(err, fault.TransactionConflict) { // a user can cause those
		s.repeatsPausedUntil.Store(s.opts.Now().Add(repeatsPause).Unix())
	}
	s.opts.Logger.Warn("could not store the email address of a token; a later use tries again",
		"user", u.ID, "error", err)
}

// repeatedEmail returns the account's new TokenEmail after a token that is no change, or nil if the
// token is not newer than those that are recorded.
func repeatedEmail(u *ddl.User, e issuer.EmailClaim, order int64) *ddl.TokenEmail {
	last := u.TokenEmail
	if !e.Present || last == nil || e.Address != last.Address || order <= last.Issued {
		return nil
	}
	next := *last
	switch {
	case e.Verified || e.Unverified:
		next.Issued = order
	case order > last.Repeated:
		next.Repeated = order
	default:
		return nil
	}
	return &next
}

// emailOrder returns the number by which a user's tokens are ordered; see ddl.TokenEmail.Issued.
func emailOrder(issued, expires time.Time) int64 { return cmp.Or(issued, expires).Unix() }

// followOwnToken is followEmail for a token that the app's own service has signed. The service opts
// in by sending email_verified. Accounts with credentials of their own are not the service's.
func (s *Service) followOwnToken(ctx context.Context, u *ddl.User, c *claims) {
	if c.EmailVerified == nil || u.Secret != "" || u.APIKey != "" || u.Issuer != "" {
		return
	}
	var issued time.Time
	if c.IssuedAt != nil {
		issued = c.IssuedAt.Time
	}
	e := issuer.EmailIn(map[string]any{"email": c.Email, "email_verified": c.EmailVerified})
	e.Present = c.Email != "" || c.all.Mentions("email")
	s.followEmail(ctx, u, e, issued, c.ExpiresAt.Time)
}

// emailChange returns what an account has to follow after a token, and whether that is a change. It
// is one if the token differs from the last one that the account followed, and is not older.
// Comparing with that token, and not with the account's address, preserves a change by a dba or a
// mailed link until the provider itself reports something new.
//
// If two tokens of the same second contradict each other, either may be the older one. The account
// then has no address, which no other token of that second can change.
func emailChange(u *ddl.User, e issuer.EmailClaim, order int64) (issuer.EmailClaim, bool) {
	last := u.TokenEmail
	if !e.Present || last == nil {
		return e, e.Present
	}
	newest := last.Issued
	if e.Address != last.Address {
		newest = max(newest, last.Repeated)
	}
	switch {
	case order < newest:
		return e, false
	case order == newest && contradicts(e, last):
		return issuer.EmailClaim{Present: true}, last.Address != ""
	}
	return e, e.Address != last.Address || e.Verified && !last.Verified ||
		e.Unverified && !last.Unverified
}

// contradicts reports whether two tokens can't both be right. One without a flag agrees with either
// flag, because an access token may lack the one that its ID token has.
func contradicts(e issuer.EmailClaim, last *ddl.TokenEmail) bool {
	return e.Address != last.Address || e.Verified && last.Unverified || e.Unverified && last.Verified
}

// applyEmail makes an account follow a token. The caller stores the account.
func applyEmail(u *ddl.User, e issuer.EmailClaim, order int64) {
	last := u.TokenEmail
	u.TokenEmail = &ddl.TokenEmail{
		Address: e.Address, Verified: e.Verified, Unverified: e.Unverified, Issued: order,
	}
	if last != nil && last.Repeated > order {
		u.TokenEmail.Repeated = last.Repeated
	}
	switch {
	case e.Address == u.Email:
		withdrawn := last != nil && last.Address == e.Address && last.Verified
		u.EmailVerified = e.Verified || u.EmailVerified && !withdrawn
		u.EmailUnproven = u.EmailUnproven && u.EmailVerified && !e.Verified
	case last == nil && u.EmailChanges > 0 && u.Email != "": // a dba has chosen the address
	case e.Usable() != u.Email:
		u.Email, u.EmailUnproven = e.Usable(), false
		u.EmailVerified = e.Verified && u.Email != ""
		u.EmailChanges++
	}
}
