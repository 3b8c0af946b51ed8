package signup

import (
	"context"
	"hash/maphash"
	"maps"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/internal/oauth"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
)

func linkedTo(u *ddl.User) []ddl.Identity {
	if u.Identities == nil {
		return nil
	}
	return u.Identities.Linked
}

func sameIdentity(a, b ddl.Identity) bool { return a.Issuer == b.Issuer && a.Subject == b.Subject }

func hasIdentity(u *ddl.User, identity ddl.Identity) bool {
	return slices.ContainsFunc(linkedTo(u), func(i ddl.Identity) bool {
		return sameIdentity(i, identity)
	})
}

// isLinked reports whether an account can sign in with a provider.
func isLinked(u *ddl.User, p *oauth.Provider) bool {
	return slices.ContainsFunc(linkedTo(u), func(i ddl.Identity) bool { return p.Owns(i.Issuer) })
}

// editIdentities gives an account a copy of its identities, which the caller may change.
func editIdentities(u *ddl.User) *ddl.Identities {
	next := &ddl.Identities{Used: make(map[string]int64)}
	if old := u.Identities; old != nil {
		next.Linked, next.Unlinked = slices.Clone(old.Linked), slices.Clone(old.Unlinked)
		maps.Copy(next.Used, old.Used)
	}
	u.Identities = next
	return next
}

func (x *emailIndex) hashIdentity(i ddl.Identity) uint64 {
	return maphash.Comparable(x.seed, [2]string{i.Issuer, i.Subject})
}

// accountOf returns the account that has an identity, or nil. A dropped account keeps its
// identities while it can be restored, so that RESTORE USER never finds one taken.
func (s *Service) accountOf(ctx context.Context, identity ddl.Identity) (*ddl.User, error) {
	found, err := s.emails.find(ctx, s.emails.hashIdentity(identity))
	found = slices.DeleteFunc(found, func(u *ddl.User) bool {
		return u.Erasing != nil || !hasIdentity(u, identity)
	})
	if len(found) == 0 {
		return nil, err
	}
	switch found = slices.DeleteFunc(found, func(u *ddl.User) bool { return u.Deleted != nil }); {
	case len(found) == 0:
		return nil, fault.New(fault.PermissionDenied, "the account of this %q user was deleted; ask "+
			"the operator of this service to restore or erase it", identity.Provider)
	case len(found) > 1: // a backup was restored beside newer accounts
		return nil, fault.New(fault.PermissionDenied, "this %q user is linked to both %s and %s; ask "+
			"the operator of this service to drop one of them", identity.Provider, found[0].ID, found[1].ID)
	}
	return found[0], nil
}

// usedSignIns is the union of all accounts' ddl.Identities.Used. With it, a state or ticket is also
// refused if it would now lead to another account than the first time.
type usedSignIns struct {
	now      func() time.Time
	forgetAt map[string]int64
	pruneAt  int // the size at which expired entries are removed
}

func (used *usedSignIns) add(u *ddl.User) {
	if u.Identities == nil {
		return
	}
	if used.forgetAt == nil {
		used.forgetAt = make(map[string]int64)
	}
	maps.Copy(used.forgetAt, u.Identities.Used)
	if len(used.forgetAt) >= used.pruneAt {
		forgetExpired(used.forgetAt, used.now())
		used.pruneAt = 2*len(used.forgetAt) + 100
	}
}

func forgetExpired(used map[string]int64, now time.Time) {
	maps.DeleteFunc(used, func(_ string, forgetAt int64) bool { return forgetAt < now.Unix() })
}

var errSignInUsed = fault.New(fault.InvalidCredentials,
	"this sign-in has already been used; sign in again")

// checkSignInUnused refuses the id of a sign-in that has been exchanged for a login.
func (x *emailIndex) checkSignInUnused(ctx context.Context, id string) error {
	return x.withCurrent(ctx, func(*store.View) error {
		if _, used := x.signIns.forgetAt[id]; used {
			return errSignInUsed
		}
		return nil
	})
}
