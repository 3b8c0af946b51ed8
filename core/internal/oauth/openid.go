package oauth

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/oauth2"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/internal/issuer"
)

// openIDIdentity returns the user of a token response's ID token.
func (p *Provider) openIDIdentity(ctx context.Context, m *issuer.Metadata, token *oauth2.Token,
	nonce string,
) (Identity, claimSet, error) {
	text, _ := token.Extra("id_token").(string)
	t, err := p.openID.VerifyIDToken(ctx, text, nonce)
	if fault.Is(err, fault.IssuerUnavailable) {
		return Identity{}, nil, err
	}
	if err == nil {
		err = p.checkIssuer(t)
	}
	if err != nil {
		return Identity{}, nil, invalidToken{err}
	}
	identity, email := Identity{Issuer: p.issuer, Subject: t.Subject}, issuer.EmailIn(t.Claims)
	claims, needsEmail := claimSet(t.Claims), !email.Verified && !email.Unverified
	needsProfile := p.withClaims && p.config.Scopes != ""
	switch {
	case p.Kind() == microsoft:
		// A tenant's admin can give a user any address. Only xms_edov shows that it was verified.
		identity.Issuer = t.Issuer
		email = issuer.EmailIn(map[string]any{"email": email.Address, "xms_edov": t.Claims["xms_edov"]})
	case p.Kind() == oidc && m.UserInfoURL != "" && (needsEmail || needsProfile):
		info, err := p.userInfo(ctx, m, token, t.Subject)
		if err != nil {
			return Identity{}, nil, err
		}
		if other := issuer.EmailIn(info); needsEmail && other.Address != "" {
			email = other
		}
		claims.addMissing(info)
	}
	if identity.Email = email.Address; email.Verified {
		identity.Trust = Verified
		if p.Kind() == google && !googleHosts(email.Address, t.Claims) {
			identity.Trust = OnceVerified
		}
	}
	return identity, claims, nil
}

func (p *Provider) checkIssuer(t *issuer.IDToken) error {
	if p.Kind() == microsoft {
		return p.tenants.check(t)
	}
	if !p.isOwnName(t.Issuer) {
		return fmt.Errorf("the token's iss claim is %.256q, not %q", t.Issuer, p.issuer)
	}
	return nil
}

// userInfo fetches the claims of the scopes, which the standard does not require in an ID token.
func (p *Provider) userInfo(ctx context.Context, m *issuer.Metadata, token *oauth2.Token,
	subject string,
) (claims claimSet, _ error) {
	if err := p.getJSON(ctx, m.UserInfoURL, token, &claims); err != nil {
		return nil, err
	}
	if claims["sub"] != subject { // OpenID Connect Core 1.0, section 5.3.2
		return nil, errors.New("the userinfo endpoint returned another sub")
	}
	return claims, nil
}

// googleHosts reports whether Google is authoritative for an address: it is Gmail's, or the account
// belongs to a Workspace. Google verifies other addresses only when the account is created.
func googleHosts(email string, claims map[string]any) bool {
	domain, _ := claims["hd"].(string)
	email = strings.ToLower(email)
	return domain != "" || strings.HasSuffix(email, "@gmail.com") ||
		strings.HasSuffix(email, "@googlemail.com")
}
