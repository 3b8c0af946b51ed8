package auth

import (
	"context"
	"errors"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/issuer"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// Issuer describes an outside identity provider whose tokens are accepted. Its fields Name, Issuer,
// JWKSURL, Audience, AuthorizedParties (azp), FormerIssuers and Require are the keys of
// [[auth.issuers]], which docs/access/providers.md explains.
type Issuer = issuer.Config

// ValidateIssuers returns an INVALID_PARAMETER error for the first mistake in a list of providers.
func ValidateIssuers(issuers []Issuer) error { return issuer.Validate(issuers) }

// hasHMACSignature reports whether a token ends in a signature of HS256's length. The signatures of
// outside providers are at least twice as long, so this picks the right cache without decoding.
func hasHMACSignature(token string) bool {
	const encodedLength = 43
	dot := len(token) - encodedLength - 1
	return dot >= 0 && token[dot] == '.'
}

// verifyOutside is Verify for the token of an outside provider. handled is false for other tokens.
func (s *Service) verifyOutside(ctx context.Context, token string) (
	who session.Identity, handled bool, err error,
) {
	t, until, err := s.opts.Issuers.Verify(ctx, token)
	if err != nil {
		return who, !errors.Is(err, issuer.ErrNotOutside), err
	}
	u, _, err := s.accounts.Account(t.User)
	if err == nil && u == nil {
		u, err = s.createOutsideAccount(ctx, t)
	}
	if err == nil {
		err = s.checkOutsideAccount(t, u)
	}
	if err != nil {
		return who, true, err
	}
	s.followEmail(ctx, u, t.EmailClaim, t.IssuedAt, t.ExpiresAt)
	who = identityOf(u, until)
	who.Login, who.Claims = t.ID, string(t.Claims)
	return who, true, nil
}

// createOutsideAccount creates a token's account, or returns the one that appeared meanwhile.
func (s *Service) createOutsideAccount(ctx context.Context, t *issuer.Token) (*ddl.User, error) {
	u := &ddl.User{
		ID: t.User, Role: ident.RoleUser, Email: t.Email, Issuer: t.Issuer.Issuer,
		Created: s.opts.Now().UTC(),
	}
	if t.EmailClaim.Present {
		applyEmail(u, t.EmailClaim, emailOrder(t.IssuedAt, t.ExpiresAt))
	}
	conflict := s.accounts.PutAccount(ctx, u, 0)
	if !fault.Is(conflict, fault.DuplicateKey) && !fault.Is(conflict, fault.TransactionConflict) {
		return u, conflict
	}
	if err := s.catchUp(ctx); err != nil {
		return nil, err
	}
	u, _, err := s.accounts.Account(t.User)
	if err == nil && u == nil {
		err = conflict
	}
	return u, err
}

var errOutsideEnded = fault.New(fault.InvalidCredentials,
	"this token's login has ended; get a new token from its issuer")

// checkOutsideAccount returns why a verified token does not open its account, or nil.
func (s *Service) checkOutsideAccount(t *issuer.Token, u *ddl.User) error {
	switch {
	case u.Deleted != nil:
		return fault.New(fault.InvalidCredentials,
			"the account of the token's sub claim was dropped or erased; ask a dba to restore or create it")
	case u.Issuer == "":
		return fault.New(fault.InvalidCredentials, "the account of the token's sub claim exists, but "+
			"was not created by the issuer %q; ask a dba to rename the issuer or to drop the account",
			t.Issuer.Name)
	case !t.Opens(u.Issuer):
		return fault.New(fault.InvalidCredentials, "the account of the token's sub claim was created "+
			"under another iss; if the issuer %q has moved, list its old iss in former_issuers",
			t.Issuer.Name)
	case u.Suspended != nil:
		return errSuspended
	case u.Login(t.ID).Ended:
		return errOutsideEnded
	case u.HasSecondFactor() && !t.Claims.AssertsSecondFactor():
		return errTokenLacksFactor
	}
	var revokedBefore time.Time
	if u.Logins != nil && u.Logins.From != 0 {
		revokedBefore = keptFrom(u)
	}
	if u.Changed != nil && u.Changed.After(revokedBefore) {
		revokedBefore = *u.Changed
	}
	switch revokedBefore = s.opts.Guard.Corrected(revokedBefore); {
	case revokedBefore.IsZero():
		return nil
	case t.IssuedAt.IsZero():
		// Unlike in olderThan, exp is no guide: the provider chooses how long its tokens last.
		return fault.New(fault.InvalidCredentials, "this user's earlier tokens were revoked, and "+
			"this token has no iat claim to show that it is newer; have its issuer set iat")
	case !t.IssuedAt.Add(time.Second).After(revokedBefore): // iat has whole seconds
		return errOutsideEnded
	}
	return nil
}

// explainRefusal replaces the general error for an invalid token with a specific one, if the token
// seems to come from a misconfigured provider.
func (s *Service) explainRefusal(token string, err error) error {
	if s.opts.Issuers != nil && err == error(errToken) {
		if specific := s.opts.Issuers.Explain(token); specific != nil {
			return specific
		}
	}
	return err
}

// IssuerOfReusedID returns the value of Issuer for an account that CREATE USER puts in place of a
// dropped or erased one. A token can't create an account under such an id, so this is how a dba
// lets a provider's user return. It is "" unless u is an ordinary user without credentials whose id
// starts with a provider's name.
func (s *Service) IssuerOfReusedID(u *ddl.User) string {
	if s.opts.Issuers == nil || u.Role != ident.RoleUser || u.Secret != "" || u.APIKey != "" {
		return ""
	}
	return s.opts.Issuers.IssuerOf(u.ID)
}
