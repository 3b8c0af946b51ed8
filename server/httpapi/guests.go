package httpapi

import (
	"cmp"
	"context"
	"net/http"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/server/caller"
)

// guestAccounts are optional methods of Signup, for guests, codes by mail and changes of address.
type guestAccounts interface {
	CreateGuest(ctx context.Context, client string) (auth.Tokens, error)
	CheckSignUpBy(id session.Identity) error
	Upgrade(ctx context.Context, client string, id session.Identity, email, password string) (
		_ auth.Tokens, warning string, _ error)
	RequestCode(ctx context.Context, client, email string) error
	ConfirmCode(ctx context.Context, client string, id session.Identity, email, code, mfa string) (
		_ auth.Tokens, warnings []string, _ error)
	RequestEmailChange(
		ctx context.Context, client string, id session.Identity, email, password, code string) error
}

func (a *API) guestRoutes() {
	post := func(path string, serve func(x *exchange, s guestAccounts, client string) error) {
		a.route(path, map[string]endpoint{http.MethodPost: func(x *exchange) error {
			s, ok := x.Signup.(guestAccounts)
			if !ok {
				return fault.New(fault.Unsupported, "this server does not support %s", path)
			}
			x.setMailLanguage()
			return serve(x, s, caller.Address(x.Callers.Client(x.r)))
		}})
	}
	post(wire.PathGuest, a.createGuest)
	post(wire.PathUpgrade, a.upgradeGuest)
	post(wire.PathCode, a.requestCode)
	post(wire.PathCodeConfirm, a.confirmCode)
	post(wire.PathEmail, a.requestEmailChange)
}

func (a *API) createGuest(x *exchange, s guestAccounts, client string) error {
	if err := cmp.Or(decodeOptionalBody(x, new(struct{})), x.beginWithoutBody()); err != nil {
		return err
	}
	tokens, err := s.CreateGuest(x.r.Context(), client)
	if err != nil {
		return err
	}
	return a.ok(x, tokenResponse(tokens, x.unknown))
}

// refuseGuest refuses a sign-up with a guest's token. A sign-up needs no credentials, so it ignores
// those that the server rejects.
func (x *exchange) refuseGuest() error {
	s, hasGuests := x.Signup.(guestAccounts)
	if _, ok := caller.Bearer(x.r); !ok || !hasGuests {
		return nil
	}
	if id, err := x.Callers.Identify(x.r); err == nil {
		return s.CheckSignUpBy(id)
	}
	return nil
}

func (a *API) upgradeGuest(x *exchange, s guestAccounts, client string) error {
	var body wire.UpgradeRequest
	if err := decode(x, maxLoginBytes, &body); err != nil {
		return err
	}
	id, err := x.Callers.Identify(x.r)
	err = cmp.Or(err, id.CheckWrite("upgrading a guest"),
		x.require("email", body.Email), x.require("password", body.Password))
	if err != nil {
		return err
	}
	tokens, warning, err := s.Upgrade(x.r.Context(), client, id, body.Email, body.Password)
	if err != nil {
		return err
	}
	return a.ok(x, tokenResponse(tokens, x.unknown, warning))
}

func (a *API) requestCode(x *exchange, s guestAccounts, client string) error {
	var body wire.CodeRequest
	if err := decode(x, maxLoginBytes, &body); err != nil {
		return err
	}
	if err := x.require("email", body.Email); err != nil {
		return err
	}
	return a.acknowledge(x, s.RequestCode(x.r.Context(), client, body.Email))
}

func (a *API) confirmCode(x *exchange, s guestAccounts, client string) error {
	var body wire.CodeConfirmRequest
	if err := decode(x, maxLoginBytes, &body); err != nil {
		return err
	}
	id, err := x.bearerIfAny() // ignoring an invalid one would lose a guest's rows
	if err = cmp.Or(err, x.require("email", body.Email), x.require("code", body.Code)); err != nil {
		return err
	}
	var tokens auth.Tokens
	var warnings []string
	if proofs, ok := s.(addressProofs); ok {
		tokens, warnings, err = proofs.SignInWithCode(x.r.Context(), client, id, body)
	} else {
		tokens, warnings, err = s.ConfirmCode(x.r.Context(), client, id, body.Email, body.Code,
			body.MFACode)
	}
	if err != nil {
		return err
	}
	return a.ok(x, tokenResponse(tokens, x.unknown, warnings...))
}

func (a *API) requestEmailChange(x *exchange, s guestAccounts, client string) error {
	var body wire.EmailRequest
	if err := decode(x, maxLoginBytes, &body); err != nil {
		return err
	}
	id, err := x.Callers.Identify(x.r)
	err = cmp.Or(err, id.CheckWrite("changing the email address"), x.require("email", body.Email))
	if err != nil {
		return err
	}
	return a.acknowledge(x,
		s.RequestEmailChange(x.r.Context(), client, id, body.Email, body.Password, body.Code))
}

// decodeOptionalBody is decode for a request whose body may be empty.
func decodeOptionalBody(x *exchange, v any) error {
	if x.r.ContentLength == 0 {
		return nil
	}
	return withBody(x, maxLoginBytes, func(text []byte) error {
		if len(text) == 0 {
			return nil
		}
		return x.read(text, v)
	})
}
