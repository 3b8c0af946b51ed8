package auth

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// checkLogin is check for a name that may also be an email address.
//
// Wrong passwords for an address are counted separately from those for the account's id. Otherwise
// locking oneself out of one would reveal that the other belongs to the same account.
func (s *Service) checkLogin(ctx context.Context, name, password string) (*ddl.User, error) {
	if s.opts.ResolveLogin == nil || !strings.Contains(name, "@") {
		return s.check(ctx, name, password)
	}
	id, err := ident.ParseUserID(name)
	if err != nil {
		return nil, errCredentials
	}
	account, canonical, err := s.opts.ResolveLogin(ctx, id)
	if err != nil {
		return nil, err
	}
	var candidates []ident.UserID
	if history, ok := s.accounts.(addressHistory); ok && account != id {
		if candidates, err = history.FormerHolders(ctx, name); err != nil {
			return nil, err
		}
	}
	if account != "" || len(candidates) == 0 {
		candidates = slices.DeleteFunc(candidates, func(c ident.UserID) bool { return c == account })
		candidates = slices.Insert(candidates, 0, account)
	}
	// Each account has its own count, or a former holder's logins would clear that of the owner.
	var refusal error
	for _, candidate := range candidates {
		from := sourceOf(ctx, cmp.Or(candidate, ident.UserID(canonical)))
		if candidate != id {
			from.email = canonical
		}
		u, err := s.checkFrom(ctx, from, candidate, password)
		if !fault.Is(err, fault.InvalidCredentials) && !fault.Is(err, fault.AccountLocked) {
			return u, err
		}
		refusal = cmp.Or(refusal, err)
	}
	return nil, refusal
}

// addressHistory is an optional method of Accounts. It returns the accounts that have lost an
// address but still log in with it.
type addressHistory interface {
	FormerHolders(ctx context.Context, email string) ([]ident.UserID, error)
}
