package client

import (
	"context"
	"net/http"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
)

// SignUp creates an account on a server with auth.signup, and returns the tokens of its first
// login. email may be empty. The Client's own login doesn't change: to act as the new user, create
// a Client with [Options.User] and [Options.Saved].
//
// The warnings say, for example, that no verification mail was sent.
func (c *Client) SignUp(ctx context.Context, user, password, email string) (
	_ Tokens, warnings []string, _ error,
) {
	var response struct {
		Tokens
		Warnings []string `json:"warnings"`
	}
	err := c.send(ctx, &call{method: http.MethodPost, path: wire.PathSignup, anonymous: true,
		body: wire.SignupRequest{User: user, Password: password, Email: email}}, &response)
	err = required(err, "access_token", response.AccessToken != "")
	return response.Tokens, response.Warnings, err
}

// VerifyEmail is [Client.VerifyEmailWithWarnings] without the warnings.
func (c *Client) VerifyEmail(ctx context.Context, token string) error {
	_, err := c.VerifyEmailWithWarnings(ctx, token)
	return err
}

// VerifyEmailWithWarnings verifies an address with the token from a verification mail, and returns
// messages to show to the user. It needs no login, but only a login to that account also proves the
// address, so that codes and providers open the account. [Options.Basic] does not count as a login.
func (c *Client) VerifyEmailWithWarnings(ctx context.Context, token string) ([]string, error) {
	ca := &call{method: http.MethodPost, path: wire.PathVerify, anonymous: true,
		body: wire.VerifyRequest{Token: token}}
	// The route ignores an expired access token instead of refusing it, so renew it first.
	switch access, err := c.AccessToken(ctx, c.auth.storedToken()); {
	case err != nil && worthRetry(err):
		return nil, err // the link works only once, so keep it for an attempt with the login
	case err == nil && access != "":
		ca.header = http.Header{"Authorization": {"Bearer " + access}}
	}
	return c.sendForWarnings(ctx, ca)
}

// SendVerification asks for a new verification mail to the address of the Client's user.
func (c *Client) SendVerification(ctx context.Context) error {
	return c.sendForStatus(ctx, &call{method: http.MethodPost, path: wire.PathVerifySend})
}

// RequestPasswordReset asks for a mail with a reset link. It succeeds whether or not the address
// has an account, and needs no login.
func (c *Client) RequestPasswordReset(ctx context.Context, email string) error {
	return c.postAnonymously(ctx, wire.PathReset, wire.ResetRequest{Email: email})
}

// ResetPassword is [Client.ResetPasswordWithWarnings] without the warnings.
func (c *Client) ResetPassword(ctx context.Context, token, password string) error {
	_, err := c.ResetPasswordWithWarnings(ctx, token, password)
	return err
}

// ResetPasswordWithWarnings sets a new password with the token from a reset mail, and ends all of
// the account's logins. It needs no login. Show the warnings to the user: they report, for example,
// that somebody else may have made the account.
func (c *Client) ResetPasswordWithWarnings(ctx context.Context, token, password string) (
	warnings []string, err error,
) {
	err = c.sendCredentials(ctx,
		call{method: http.MethodPost, path: wire.PathResetConfirm, anonymous: true},
		map[string]string{"token": token, "password": password},
		func(ca *call) (err error) {
			warnings, err = c.sendForWarnings(ctx, ca)
			return err
		})
	return warnings, err
}

// DisownAccount removes an unproven address from somebody else's account, with the token from a
// reset mail. The owner of the address can then sign up with it. It needs no login.
func (c *Client) DisownAccount(ctx context.Context, token string) error {
	return c.postAnonymously(ctx, wire.PathResetConfirm,
		wire.ResetConfirmRequest{Token: token, Disown: true})
}

// ChangePassword replaces the password of the Client's user, ends all of their logins, and returns
// the tokens of a new one. A Client that logs in by itself continues with these. One that uses
// [Options.Token], [Options.TokenSource] or [Options.Basic] keeps its old credentials, so create a
// new Client. Subscriptions end with the old login; start them again.
func (c *Client) ChangePassword(ctx context.Context, current, password string) (Tokens, error) {
	var t Tokens
	err := c.sendCredentials(ctx, call{method: http.MethodPost, path: wire.PathPassword},
		map[string]string{"current": current, "password": password},
		func(ca *call) error { return c.send(ctx, ca, &t) })
	err = required(err, "access_token", t.AccessToken != "")
	if err != nil || !c.auth.renewable() || c.opts.TokenSource != nil || c.opts.Basic {
		return t, err
	}
	return t, c.auth.replace(ctx, t, password)
}

func (c *Client) postAnonymously(ctx context.Context, path string, body any) error {
	return c.sendForStatus(ctx,
		&call{method: http.MethodPost, path: path, body: body, anonymous: true})
}

// sendForStatus sends a call whose response has only a status.
func (c *Client) sendForStatus(ctx context.Context, ca *call) error {
	_, err := c.sendForWarnings(ctx, ca)
	return err
}

// sendForWarnings sends a call whose response has only a status and warnings.
func (c *Client) sendForWarnings(ctx context.Context, ca *call) ([]string, error) {
	var response struct {
		Status   wire.Status `json:"status"`
		Warnings []string    `json:"warnings"`
	}
	err := c.send(ctx, ca, &response)
	return response.Warnings, required(err, "status", response.Status == wire.Success)
}

// replace switches to a new login and password. It waits for a running renewal, which would
// otherwise overwrite the tokens.
func (l *login) replace(ctx context.Context, t Tokens, password string) error {
	l.mu.Lock()
	for l.running != nil {
		done := l.running.done
		l.mu.Unlock()
		select {
		case <-done:
		case <-ctx.Done():
			return fault.From(ctx.Err())
		}
		l.mu.Lock()
	}
	if l.password != "" {
		l.password = password
	}
	l.storeLocked(t)
	l.mu.Unlock()
	if l.c.opts.OnTokens != nil {
		l.c.opts.OnTokens(t)
	}
	return nil
}
