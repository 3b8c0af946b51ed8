package auth

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// Target says what access.ActFor must know of a user.
func (s *Service) Target(id ident.UserID) (access.Target, error) {
	u, _, err := s.accounts.Account(id)
	switch {
	case err != nil:
		return access.Target{}, err
	case u == nil:
		return access.Target{ID: id, Role: ident.RoleUser}, nil
	}
	return access.Target{
		ID: id, Role: u.Role, Dropped: u.Deleted != nil, Created: u.Created, Epoch: u.Epoch,
		Restorable: u.Deleted != nil && u.Erasure == "" && u.Erasing == nil,
	}, nil
}

// ActAs returns the identity with an acting user, if the caller may act for
// them.
func (s *Service) ActAs(_ context.Context, id session.Identity, user string) (
	session.Identity, error,
) {
	target, err := ident.ParseUserID(user)
	if err != nil {
		return session.Identity{}, err
	}
	if target != id.Caller {
		t, err := s.Target(target)
		if err != nil {
			return session.Identity{}, err
		}
		if err := access.ActFor(id, t); err != nil {
			return session.Identity{}, err
		}
	}
	id.As, id.ExemptFromRules = target, false
	return id, nil
}

// MayActFor reports whether an account may act for another user now.
func (s *Service) MayActFor(caller, user ident.UserID) bool {
	from, err := s.Target(caller)
	if err != nil || from.Dropped {
		return false
	}
	t, err := s.Target(user)
	return err == nil && access.ActFor(session.Identity{Caller: caller, Role: from.Role}, t) == nil
}

// Current returns an error when an identity that was good once is void now.
func (s *Service) Current(id session.Identity) error {
	u, _, err := s.accounts.Account(id.Caller)
	if err == nil && u != nil {
		err = checkCurrent(id, u)
	}
	if err != nil || id.As == "" || id.As == id.Caller {
		return err
	}
	t, err := s.Target(id.As)
	if err != nil {
		return err
	}
	return access.ActFor(id, t)
}

// checkCurrent returns an error if an account has revoked an identity.
func checkCurrent(id session.Identity, u *ddl.User) error {
	switch {
	case u.Deleted != nil:
		return errToken
	case u.Suspended != nil:
		return errSuspended
	case u.Epoch > id.Epoch && !isSpared(u, id.Login, id.Epoch), u.Login(id.Login).Ended:
		return errToken
	}
	return nil
}

// Trusted returns the identity of a user whom a trusted peer names without
// credentials: the stored role, or user when there is no account. "" is root.
// Who is trusted is the server's decision. Such a peer needs no second factor, but can't name a
// suspended user.
func (s *Service) Trusted(_ context.Context, user string) (session.Identity, error) {
	if user == "" {
		user = system.RootUser
	}
	id, err := ident.ParseUserID(user)
	if err != nil {
		return session.Identity{}, err
	}
	u, _, err := s.accounts.Account(id)
	switch {
	case err != nil:
		return session.Identity{}, err
	case u == nil:
		return session.Identity{Caller: id, Role: ident.RoleUser}, nil
	case u.Deleted != nil:
		return session.Identity{}, fault.New(fault.UserNotFound, "user %s was dropped", id)
	case u.Suspended != nil:
		return session.Identity{}, errSuspended
	}
	return identityOf(u, time.Time{}), nil
}

// User returns an account, or USER_NOT_FOUND.
func (s *Service) User(_ context.Context, id ident.UserID) (*ddl.User, error) {
	u, _, err := s.accounts.Account(id)
	if err == nil && (u == nil || u.Deleted != nil) {
		err = fault.New(fault.UserNotFound, "user %s does not exist", id)
	}
	return u, err
}
