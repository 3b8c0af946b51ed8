package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"net/url"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/server/caller"
)

const pathTOTP = "/v1/api/auth/totp"

// codeLogin is an optional method of Accounts.
type codeLogin interface {
	LoginWithCode(ctx context.Context, user, password, code string) (auth.Tokens, error)
}

var _ codeLogin = (*auth.Service)(nil)

// secondFactors are optional methods of Signup.
type secondFactors interface {
	BeginTOTP(ctx context.Context, client string, id session.Identity, password, code,
		service string) (secret, uri string, err error)
	ConfirmTOTP(ctx context.Context, client string, id session.Identity, code string) (
		_ auth.Tokens, recoveryCodes []string, _ error)
	DisableTOTP(ctx context.Context, client string, id session.Identity, password, code string) error
	ReplaceRecoveryCodes(ctx context.Context, client string, id session.Identity, password,
		code string) ([]string, error)
	ConfirmResetWithCode(ctx context.Context, client, token, password, code string) error
	ChangePasswordWithCode(ctx context.Context, client string, id session.Identity, current,
		password, code string) (auth.Tokens, error)
}

// totpBody is the body of all requests about the second factor.
type totpBody struct {
	Password string `json:"password"`
	Code     string `json:"code"`
}

// totpRequest is an authenticated request about the caller's second factor.
type totpRequest struct {
	totpBody
	service secondFactors
	client  string
	id      session.Identity
}

func (a *API) secondFactorRoutes() {
	post := func(path string, serve func(*exchange, *totpRequest) error) {
		a.route(path, map[string]endpoint{http.MethodPost: func(x *exchange) (err error) {
			r := totpRequest{client: caller.Address(x.Callers.Client(x.r))}
			var ok bool
			if r.service, ok = x.Signup.(secondFactors); !ok {
				return fault.New(fault.Unsupported, "this server does not support %s", path)
			}
			if err := decode(x, maxLoginBytes, &r.totpBody); err != nil {
				return err
			}
			if r.id, err = x.Callers.Identify(x.r); err != nil {
				return err
			}
			return serve(x, &r)
		}})
	}
	post(pathTOTP, a.beginTOTP)
	post(pathTOTP+"/confirm", a.confirmTOTP)
	post(pathTOTP+"/disable", a.disableTOTP)
	post(pathTOTP+"/recovery", a.replaceRecoveryCodes)
}

func (a *API) beginTOTP(x *exchange, r *totpRequest) error {
	secret, uri, err := r.service.BeginTOTP(x.r.Context(), r.client, r.id, r.Password, r.Code,
		siteName(x.r))
	if err != nil {
		return err
	}
	return a.ok(x, struct {
		Secret   string   `json:"secret"`
		URI      string   `json:"uri"`
		Warnings []string `json:"warnings,omitempty"`
	}{secret, uri, wire.Warnings(x.unknown)})
}

// siteName returns the host of the page that sent a request, or else that of the server. Users
// recognize it in their authenticator app.
func siteName(r *http.Request) string {
	if page, err := url.Parse(r.Header.Get("Origin")); err == nil && page.Hostname() != "" {
		return page.Hostname()
	}
	return cmp.Or(caller.Address(r.Host), "KalamDB")
}

func (a *API) confirmTOTP(x *exchange, r *totpRequest) error {
	if err := x.require("code", r.Code); err != nil {
		return err
	}
	tokens, codes, err := r.service.ConfirmTOTP(x.r.Context(), r.client, r.id, r.Code)
	if err != nil {
		return err
	}
	return a.ok(x, struct {
		loggedIn
		RecoveryCodes []string `json:"recovery_codes"`
	}{tokenResponse(tokens, x.unknown), codes})
}

func (a *API) disableTOTP(x *exchange, r *totpRequest) error {
	return a.acknowledge(x, r.service.DisableTOTP(x.r.Context(), r.client, r.id, r.Password, r.Code))
}

func (a *API) replaceRecoveryCodes(x *exchange, r *totpRequest) error {
	codes, err := r.service.ReplaceRecoveryCodes(x.r.Context(), r.client, r.id, r.Password, r.Code)
	if err != nil {
		return err
	}
	return a.ok(x, struct {
		RecoveryCodes []string `json:"recovery_codes"`
		Warnings      []string `json:"warnings,omitempty"`
	}{codes, wire.Warnings(x.unknown)})
}

func (x *exchange) loginWith(ctx context.Context, body *wire.LoginRequest) (auth.Tokens, error) {
	if accounts, ok := x.Accounts.(codeLogin); ok && body.Code != "" {
		return accounts.LoginWithCode(ctx, body.User, body.Password, body.Code)
	}
	return x.Accounts.Login(ctx, body.User, body.Password)
}

func (x *exchange) confirmResetWith(client string, body *wire.ResetConfirmRequest) error {
	if s, ok := x.Signup.(secondFactors); ok && body.Code != "" {
		return s.ConfirmResetWithCode(x.r.Context(), client, body.Token, body.Password, body.Code)
	}
	return x.Signup.ConfirmReset(x.r.Context(), client, body.Token, body.Password)
}

func (x *exchange) changePasswordWith(
	client string, id session.Identity, body *wire.PasswordRequest,
) (auth.Tokens, error) {
	ctx := x.r.Context()
	if s, ok := x.Signup.(secondFactors); ok && body.Code != "" {
		return s.ChangePasswordWithCode(ctx, client, id, body.Current, body.Password, body.Code)
	}
	return x.Signup.ChangePassword(ctx, client, id, body.Current, body.Password)
}
