package oauth

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/internal/issuer"
)

// idTokenLifetime is how long after its iat claim an app may exchange an ID token. It bounds the
// time for which a used one must be remembered, whatever its exp claim is.
const idTokenLifetime = 15 * time.Minute

// minNonceLength refuses nonces that anyone could find from the hash in a stolen token.
const minNonceLength = 16

// OpenIDToken checks the ID token that a native app has got from a provider, and returns it as a
// ticket. The token has only the hash of the app's nonce, so a token alone opens nothing. The
// ticket has no Grant until RedeemCode.
func (s *Service) OpenIDToken(ctx context.Context, req wire.ExchangeRequest) (
	*Ticket, *Provider, error,
) {
	p, err := s.Provider(req.Provider)
	if err != nil {
		return nil, nil, err
	}
	name := appleName{req.GivenName, req.FamilyName}
	switch {
	case len(p.nativeClientIDs()) == 0:
		return nil, nil, fault.New(fault.PermissionDenied, "the provider %q accepts no ID tokens; add "+
			"your app's client id to its native_client_ids in auth.oauth", p.Name())
	case utf8.RuneCountInString(req.Nonce) < minNonceLength:
		return nil, nil, fault.New(fault.InvalidParameter, "nonce must have at least %d characters; "+
			"make a random one for each sign-in, such as a UUID", minNonceLength)
	case p.Kind() != apple && (req.AuthorizationCode != "" || name != appleName{}):
		return nil, nil, fault.New(fault.InvalidParameter,
			"authorization_code, given_name and family_name are only for Apple; leave them out")
	case !name.isValid():
		return nil, nil, fault.New(fault.InvalidParameter, "given_name and family_name must have at "+
			"most %d bytes together, and no control characters", maxNameBytes)
	}
	sum := sha256.Sum256([]byte(req.Nonce))
	challenge := hex.EncodeToString(sum[:])
	t, err := p.verifyNative(ctx, req.IDToken, challenge)
	if err != nil {
		return nil, nil, p.explainNative(ctx, err)
	}
	expires := t.IssuedAt.Add(idTokenLifetime)
	ticket := &Ticket{
		ID: t.ID, Provider: p.Name(), Identity: p.identityOf(t, issuer.EmailIn(t.Claims)),
		Challenge: challenge, Expires: expires.Unix(),
		ForgetAt: expires.Add(ticketLifetime + clockMargin).Unix(),
	}
	if req.AuthorizationCode != "" {
		ticket.code = &nativeCode{clientID: t.ClientID, text: req.AuthorizationCode}
	}
	if p.withClaims {
		claimSet(t.Claims).addMissing(name.claims())
		ticket.Claims, err = p.encodeClaims(ticket.Identity, t.Claims)
	}
	return ticket, p, err
}

func (p *Provider) nativeClientIDs() []string { return strings.Fields(p.config.NativeClientIDs) }

func (p *Provider) verifyNative(ctx context.Context, text, hashedNonce string) (
	*issuer.IDToken, error,
) {
	t, err := p.verifyIDToken(ctx, text, p.nativeClientIDs()...)
	switch {
	case err != nil:
		return nil, err
	case checkNonce(t, hashedNonce) != nil:
		return nil, invalidToken{errors.New("the token's nonce claim must be the SHA-256 hash of the " +
			"request's nonce, in lowercase hex")}
	case p.now().Sub(t.IssuedAt) >= idTokenLifetime:
		return nil, invalidToken{errors.New("the token's iat claim is missing or too old")}
	case p.Kind() == google:
		// On Android, aud is the web's client id and azp is the app's. Google issues such a token
		// only to clients of the same project.
		return t, nil
	}
	return t, checkParty(t, p.nativeClientIDs()...)
}

// explainNative returns the error for an app. Unlike explain it gives the reason, because the app
// has the token, and does not log it, because anyone can send one.
func (p *Provider) explainNative(ctx context.Context, err error) error {
	invalid, isInvalid := errors.AsType[invalidToken](err)
	switch {
	case ctx.Err() != nil:
		return fault.From(ctx.Err())
	case !isInvalid: // the cache of keys has logged the reason
		return p.errUnavailable()
	}
	reason := invalid.Error()
	if f, ok := errors.AsType[*fault.Error](invalid.error); ok {
		reason = f.Message
	}
	return fault.New(fault.InvalidCredentials, "the ID token of the provider %q was refused: %s; "+
		"sign in again, or check the app's nonce and native_client_ids", p.Name(), reason)
}
