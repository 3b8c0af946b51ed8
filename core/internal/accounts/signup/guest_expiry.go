package signup

import (
	"context"
	"errors"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
)

// This file finds and drops expired guests. Package guestcleanup removes their data.

// indexedGuest is the part of a guest's account that decides when it is removed.
type indexedGuest struct {
	ddl.Guest
	dropped, erasing, suspended bool
}

// removedGuest is the part of an account that is left of a guest whose data is gone.
type removedGuest struct {
	ddl.Guest
	at time.Time
}

// setGuest records whether an account is a guest. u is nil if there is no account.
func (x *emailIndex) setGuest(id ident.UserID, u *ddl.User) {
	delete(x.guests, id)
	delete(x.removedGuests, id)
	switch {
	case u == nil || u.Guest == nil:
	case u.Erased != nil:
		x.removedGuests[id] = removedGuest{*u.Guest, *u.Erased}
	default:
		x.guests[id] = indexedGuest{*u.Guest, u.Deleted != nil, u.Erasing != nil, u.Suspended != nil}
	}
}

// withCurrent calls f with the index brought up to a new view.
func (x *emailIndex) withCurrent(ctx context.Context, f func(*store.View) error) error {
	if err := x.access.acquire(ctx); err != nil {
		return err
	}
	defer x.access.release()
	v := x.db.View()
	defer v.Release()
	if err := x.update(ctx, v); err != nil {
		return err
	}
	return f(v)
}

// forgetIfErased removes a guest whose account is gone, and reports whether it did. An erasure also
// removes the account's history, so update can miss it.
func (x *emailIndex) forgetIfErased(v *store.View, id ident.UserID) (bool, error) {
	seq, err := catalog.KeptUsers.Seq(x.db, v, string(id))
	if err != nil || seq != 0 {
		return false, err
	}
	x.setGuest(id, nil)
	return true, nil
}

// hasGuests reports whether at least n guests still have their data.
func (x *emailIndex) hasGuests(ctx context.Context, n int, now time.Time) (has bool, err error) {
	err = x.withCurrent(ctx, func(v *store.View) error {
		if len(x.guests) >= n && now.Sub(x.guestsChecked).Abs() >= time.Minute {
			x.guestsChecked = now
			for id := range x.guests {
				if _, err := x.forgetIfErased(v, id); err != nil {
					return err
				}
			}
		}
		has = len(x.guests) >= n
		return nil
	})
	return has, err
}

// DueGuests returns up to limit guests who have expired, and up to limit whose data was removed
// before removedBefore and whose accounts can be deleted. The order is random, so that a guest
// whose removal fails does not hold up the others.
func (s *Service) DueGuests(ctx context.Context, removedBefore time.Time, limit int) (
	expired, removed []ident.UserID, err error,
) {
	if some, err := s.mayHaveGeneratedIDs(); !some || err != nil {
		s.guestCounters.current.Store(0)
		return nil, nil, err
	}
	x, now := s.emails, s.parts.Tables.Guard.Settled(s.parts.Now())
	err = x.withCurrent(ctx, func(v *store.View) (err error) {
		add := func(list *[]ident.UserID, id ident.UserID) {
			if len(*list) < limit && err == nil {
				var gone bool
				if gone, err = x.forgetIfErased(v, id); !gone {
					*list = append(*list, id)
				}
			}
		}
		for id, g := range x.guests { // RESTORE USER can still bring back one that a dba dropped
			if g.erasing || !g.dropped && !g.suspended && now.After(g.Expiry(s.opts.GuestTTL)) {
				add(&expired, id)
			}
		}
		for id, g := range x.removedGuests { // a valid token would create a missing account again
			if g.at.Before(removedBefore) && now.After(g.TokensEnd) {
				add(&removed, id)
			}
		}
		s.guestCounters.current.Store(int64(len(x.guests)))
		return err
	})
	return expired, removed, err
}

// GuestTTL returns the time after which an absent guest expires.
func (s *Service) GuestTTL() time.Duration { return s.opts.GuestTTL }

var errNotExpired = errors.New("the account is not an expired guest")

// ExpireGuest drops an account for good if it is an expired guest. The write is conditional on the
// account that was checked, so either this or a concurrent upgrade or refresh fails.
func (s *Service) ExpireGuest(ctx context.Context, id ident.UserID) error {
	_, err := s.updateAccount(ctx, id, func(u *ddl.User) error {
		now := s.parts.Now().UTC()
		if u.Guest == nil || u.Suspended != nil || !now.After(u.Guest.Expiry(s.opts.GuestTTL)) {
			return errNotExpired
		}
		u.Deleted, u.Erasing = &now, &now
		auth.EndLogins(u, now)
		return nil
	})
	if errors.Is(err, errNotExpired) {
		return nil
	}
	if err == nil {
		s.guestCounters.expired.Add(1)
	}
	return err
}
