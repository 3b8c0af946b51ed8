package signup

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// Anyone can put any address on an account, and the mailbox's owner or a mail scanner may open the
// link that follows. So a verified address does not show that the account is the owner's. It is
// proven only once a single request has shown both the mailbox and the account, or a provider or a
// dba has vouched for it.
//
// A code or a provider opens an account by its address only if that is proven. Otherwise the owner
// of the mailbox proves it now, or gets a new account, which takes the address.
//
// Handing the account over and evicting its earlier holder was rejected: the holder's rows, such as
// a share link, would stay, and an honest holder would lose their credentials. See
// docs/adr/0101-proven-addresses.md.

func isProven(u *ddl.User) bool { return u.EmailVerified && !u.EmailUnproven }

func markProven(u *ddl.User) { u.EmailVerified, u.EmailUnproven, u.FallbackEmail = true, false, "" }

// provenAddress returns the address whose owner may open an account, or "".
func provenAddress(u *ddl.User) string {
	if isProven(u) {
		return u.Email
	}
	return u.FallbackEmail
}

// isLoggedInTo reports whether a caller has a current login to an account.
func isLoggedInTo(caller session.Identity, u *ddl.User) bool {
	return caller.Caller != "" && caller.Caller == u.ID && caller.User() == u.ID &&
		(caller.Epoch >= u.Epoch || caller.Login != "" && caller.Login == u.SparedLogin)
}

// addressHolders are the accounts with one address, including dropped ones that can be restored.
type addressHolders struct {
	// reserving accounts keep the owner of the mailbox from getting another account.
	reserving []*ddl.User
	unproven  []*ddl.User
}

// holdersOf returns the accounts with an address, except for one, which may be "".
func (s *Service) holdersOf(ctx context.Context, email string, except ident.UserID) (
	h addressHolders, err error,
) {
	if email == "" {
		return h, nil
	}
	found, err := s.emails.find(ctx, s.emails.hash(email))
	for _, u := range found {
		switch {
		case u.ID == except || u.Erasing != nil:
		case reaches(provenAddress(u), email):
			h.reserving = append(h.reserving, u)
		case !reaches(u.Email, email):
		case u.Role != ident.RoleUser || u.APIKey != "", // no stranger can make such an account
			!reaches(email, u.Email): // the mailbox of a lookalike has no claim to the address
			h.reserving = append(h.reserving, u)
		default:
			h.unproven = append(h.unproven, u)
		}
	}
	return h, err
}

// claimant is the owner of a mailbox, with the credentials that their request has besides.
type claimant struct {
	client      string
	caller      session.Identity // the zero value if the request has no token
	password    string
	askPassword bool

	checked *ddl.User // the account that accepted password, so that it is hashed only once
}

// passedOverWarnings is for a claimant who holds none of the accounts with their address.
func passedOverWarnings(unproven []*ddl.User) []string {
	if len(unproven) == 0 {
		return nil
	}
	warning := "another account had given this email address without proving it, so you were not " +
		"signed in to that one; if it is yours, log in to it the way you did before"
	if slices.ContainsFunc(unproven, func(u *ddl.User) bool { return u.FallbackEmail != "" }) {
		warning += ". Its previous address still opens it, so change that again while logged in to it"
	}
	return []string{warning}
}

// heldAccount returns the unproven account that a claimant holds, or nil if they get a new one.
func (s *Service) heldAccount(ctx context.Context, c *claimant, unproven []*ddl.User) (
	*ddl.User, error,
) {
	unproven = slices.DeleteFunc(slices.Clone(unproven), func(u *ddl.User) bool {
		return !acceptsCodes(u)
	})
	for _, u := range unproven {
		if isLoggedInTo(c.caller, u) ||
			c.checked != nil && c.checked.ID == u.ID && c.checked.Epoch == u.Epoch {
			return u, nil
		}
	}
	if len(unproven) == 0 || c.password == "" && !c.askPassword {
		return nil, nil
	}
	unproven = slices.DeleteFunc(unproven, func(u *ddl.User) bool { return u.Secret == "" })
	switch {
	case len(unproven) == 0:
		return nil, fault.New(fault.PasswordRequired, "an account without a password has given this "+
			"email address, but has not proven it; if it is yours, sign in to it the way you did "+
			"before and repeat this step, or else continue with a new account")
	case c.password == "":
		return nil, fault.New(fault.PasswordRequired, "an account has given this email address, but "+
			"has not proven it; enter its password to keep it, or continue with a new account")
	}
	return s.accountWithPassword(ctx, c, unproven)
}

func (s *Service) accountWithPassword(ctx context.Context, c *claimant, accounts []*ddl.User) (
	_ *ddl.User, err error,
) {
	ctx = auth.WithSource(ctx, c.client)
	for _, u := range accounts[:min(len(accounts), maxPasswordChecks)] {
		c.checked, err = s.parts.Auth.CheckPassword(ctx, u.ID, c.password)
		if !fault.Is(err, fault.InvalidCredentials) {
			return c.checked, err
		}
	}
	return nil, fault.New(fault.InvalidCredentials, "that is not the password of the account with "+
		"this email address; try again, reset it, or continue without it to get a new account")
}

// needsProof reports whether proving an account's address would let a code or a provider open it.
func (s *Service) needsProof(u *ddl.User) bool {
	return !isProven(u) && acceptsCodes(u) && (s.opts.EmailCodes || len(s.opts.OAuth) > 0)
}

// unprovenWarnings is for a request that has verified an address without proving it.
func (s *Service) unprovenWarnings(u *ddl.User) []string {
	if !s.needsProof(u) {
		return nil
	}
	warning := "you were not logged in to the account, so its first sign-in with a code or a " +
		"provider for this address needs its login or its password"
	if u.FallbackEmail != "" {
		warning += "; until then, a code for the previous address still opens it"
	}
	return []string{warning}
}
