package engine

import (
	"context"

	"github.com/kalamdb/kalamdb-go/core/internal/accounts/issuer"
	"github.com/kalamdb/kalamdb-go/core/internal/accounts/oauth"
)

// OAuthProvider describes a provider with which users sign in. Its fields Name, Provider, ClientID,
// ClientSecret, Issuer, CallbackURL, TeamID, KeyID, PrivateKey and Scopes (separated by spaces) are
// the keys of [[auth.oauth]], which docs/access/sign-in.md explains.
type OAuthProvider = oauth.Config

// ValidateOAuth returns an INVALID_PARAMETER error for the first mistake in the fields OAuth and
// RedirectURLs of [SignupOptions].
func ValidateOAuth(providers []OAuthProvider, redirectURLs []string) error {
	return oauth.Validate(providers, redirectURLs)
}

func (e *Engine) openOAuth(ctx context.Context) error {
	keys, err := e.auth.DeriveKeys("oauth")
	if err != nil {
		return err
	}
	o := &e.opts
	e.oauth, err = oauth.New(context.WithoutCancel(ctx), oauth.Options{
		Providers: o.Signup.OAuth, RedirectURLs: o.Signup.RedirectURLs, Keys: keys,
		Options:    issuer.Options{Leeway: o.IssuerLeeway, Now: o.Now, Logger: o.Logger},
		WithClaims: o.Signup.OnSignIn != "",
	})
	return err
}
