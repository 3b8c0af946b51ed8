package signup

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

const auditReleaseEmail = "RELEASE EMAIL"

// maxPasswordChecks bounds the accounts with one address against which a password is checked.
const maxPasswordChecks = 8

// releaseAddress takes an unproven address from an account, and leaves it every way in.
func releaseAddress(u *ddl.User) {
	if u.Secret != "" && (u.EmailVerified || principal.IsGenerated(u.ID)) { // see ResolveLogin
		u.LostEmail = u.Email
	}
	setEmail(u, u.FallbackEmail, u.FallbackEmail != "")
}

// releases are the writes that take an address from other accounts.
type releases struct {
	users  []ident.UserID
	writes []writeset.Write
}

// releasesFor returns the writes that leave a proven address to its account alone.
func (s *Service) releasesFor(ctx context.Context, owner *ddl.User) (r releases, _ error) {
	holders, err := s.holdersOf(ctx, owner.Email, owner.ID)
	if err != nil {
		return r, err
	}
	for _, holder := range holders.unproven {
		if followsTokens(holder) {
			continue
		}
		var u ddl.User
		seq, err := s.parts.Tables.Get(catalog.KeptUsers, string(holder.ID), &u)
		if err != nil {
			return r, err
		}
		if u.Email != holder.Email || isProven(&u) {
			return r, errAccountChanged
		}
		releaseAddress(&u)
		write, err := catalog.KeptUsers.Put(string(u.ID), &u, seq)
		if err != nil {
			return r, err
		}
		r.users, r.writes = append(r.users, u.ID), append(r.writes, write)
	}
	return r, nil
}

// announce is called once the writes of r are stored.
func (s *Service) announce(ctx context.Context, r releases, by ident.UserID, client string) {
	if revoked := s.parts.Accounts.Revoked; revoked != nil && len(r.users) > 0 {
		revoked(ctx) // EMAIL_VERIFIED() has changed
	}
	for _, user := range r.users {
		entry := auditEntry(auditReleaseEmail, user, client)
		entry.Actor = by
		s.parts.Audit.Act(ctx, entry)
	}
}

// putTakingAddress is putExclusively. If the account gets a proven address, the same command takes
// that from the accounts that have not proven it.
func (s *Service) putTakingAddress(
	ctx context.Context, client string, plan accountPlan, also ...furtherWrites,
) (*ddl.User, error) {
	var r releases
	u, err := s.putExclusively(ctx, plan, append(also, s.releasing(ctx, &r))...)
	if err == nil {
		s.announce(ctx, r, u.ID, client)
	}
	return u, err
}

// releasing returns the releases for an account that gets a proven address, and records them in r.
func (s *Service) releasing(ctx context.Context, r *releases) furtherWrites {
	return func(u *ddl.User) ([]writeset.Write, error) {
		*r = releases{}
		before, _, err := s.editableAccount(u.ID)
		if err == nil && isProven(u) && provenAddress(before) != u.Email {
			*r, err = s.releasesFor(ctx, u)
		}
		return r.writes, err
	}
}

// Vouch marks the address of u as proven on a dba's word, and calls put to store u together with
// further writes. It returns the accounts that lost the address. The caller retries conflicts.
func Vouch(ctx context.Context, s *Service, dba ident.UserID, u *ddl.User,
	put func(also ...writeset.Write) error,
) ([]ident.UserID, error) {
	if err := checkEmail(u.Email); err != nil {
		return nil, err
	}
	if err := s.creating.acquire(ctx); err != nil {
		return nil, err
	}
	defer s.creating.release()
	increment, err := countSignUp(ctx, s.parts.Tables, 1)
	if err != nil {
		return nil, err
	}
	holders, err := s.holdersOf(ctx, u.Email, u.ID)
	if err != nil {
		return nil, err
	}
	for _, other := range holders.reserving {
		if reaches(provenAddress(other), u.Email) {
			return nil, fault.New(fault.AlreadyExists, "user %s has already proven this email "+
				"address; give that account another one first, or erase it", other.ID)
		}
	}
	markProven(u)
	r, err := s.releasesFor(ctx, u)
	if err == nil {
		err = put(append(r.writes, increment)...)
	}
	if err != nil {
		return nil, err
	}
	s.announce(ctx, r, dba, "")
	return r.users, nil
}

// FormerHolders returns the accounts that still log in with an address they lost, newest first.
func FormerHolders(ctx context.Context, s *Service, email string) (ids []ident.UserID, _ error) {
	if possible, err := s.hasLoginsByAddress(); !possible || err != nil {
		return nil, err
	}
	found, err := s.emails.find(ctx, s.emails.hash(email))
	slices.SortFunc(found, func(a, b *ddl.User) int { return b.Created.Compare(a.Created) })
	for _, u := range found {
		if reaches(u.LostEmail, email) && u.Deleted == nil && len(ids) < maxPasswordChecks {
			ids = append(ids, u.ID)
		}
	}
	return ids, err
}
