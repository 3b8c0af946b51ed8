package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/text/mailtext"
	"github.com/kalamdb/kalamdb-go/server/caller"
)

// Signup lets users create and recover their own accounts. The result of core/engine.Engine.Signup
// is one. client is the IP address that the request comes from.
type Signup interface {
	SignUp(ctx context.Context, client, user, password, email string) (
		_ auth.Tokens, warning string, _ error)
	Verify(ctx context.Context, client, token string) error
	SendVerification(ctx context.Context, client string, id session.Identity) error
	RequestReset(ctx context.Context, client, email string) error
	ConfirmReset(ctx context.Context, client, token, password string) error
	ChangePassword(ctx context.Context, client string, id session.Identity, current, password string) (
		auth.Tokens, error)
}

// addressProofs are optional methods of Signup. They replace those that take no proof of the
// account or return no warnings.
type addressProofs interface {
	VerifyAs(ctx context.Context, client string, id session.Identity, token string) ([]string, error)
	Reset(ctx context.Context, client string, req wire.ResetConfirmRequest) ([]string, error)
	SignInWithCode(ctx context.Context, client string, id session.Identity,
		req wire.CodeConfirmRequest) (auth.Tokens, []string, error)
}

var _ = func(e *engine.Engine) addressProofs { return e.Signup() }

func (a *API) signupRoutes() {
	post := func(path string, serve func(x *exchange, client string) error) {
		a.route(path, map[string]endpoint{http.MethodPost: func(x *exchange) error {
			if x.Signup == nil {
				return fault.New(fault.Unsupported, "this server does not support %s", path)
			}
			x.setMailLanguage()
			return serve(x, caller.Address(x.Callers.Client(x.r)))
		}})
	}
	post(wire.PathSignup, a.signUp)
	post(wire.PathVerify, a.verifyEmail)
	post(wire.PathVerifySend, a.sendVerification)
	post(wire.PathReset, a.requestReset)
	post(wire.PathResetConfirm, a.confirmReset)
	post(wire.PathPassword, a.changePassword)
	a.secondFactorRoutes()
}

// setMailLanguage passes Accept-Language on to the mails that the request causes.
func (x *exchange) setMailLanguage() {
	if header := strings.Join(x.r.Header["Accept-Language"], ","); header != "" {
		x.r = x.r.WithContext(mailtext.WithAcceptLanguage(x.r.Context(), header))
	}
}

// require returns an error if the value of a member of the body is empty.
func (x *exchange) require(member, value string) error {
	if value != "" {
		return nil
	}
	return wire.Missing(fault.InvalidParameter, member, x.unknown)
}

// acknowledge responds to a request that has no result.
func (a *API) acknowledge(x *exchange, err error, warnings ...string) error {
	if err != nil {
		return err
	}
	return a.ok(x, done{wire.Success, append(wire.Warnings(x.unknown), warnings...)})
}

func (a *API) signUp(x *exchange, client string) error {
	var body wire.SignupRequest
	if err := decode(x, maxLoginBytes, &body); err != nil {
		return err
	}
	if err := cmp.Or(x.require("user", body.User), x.require("password", body.Password)); err != nil {
		return err
	}
	if err := x.refuseGuest(); err != nil {
		return err
	}
	tokens, warning, err := x.Signup.SignUp(x.r.Context(), client, body.User, body.Password,
		body.Email)
	if err != nil {
		return err
	}
	return a.ok(x, tokenResponse(tokens, x.unknown, warning))
}

func (a *API) verifyEmail(x *exchange, client string) error {
	var body wire.VerifyRequest
	if err := decode(x, maxLoginBytes, &body); err != nil {
		return err
	}
	if err := x.require("token", body.Token); err != nil {
		return err
	}
	s, ok := x.Signup.(addressProofs)
	if !ok {
		return a.acknowledge(x, x.Signup.Verify(x.r.Context(), client, body.Token))
	}
	id, err := x.bearerIfAny()
	if err != nil { // the link also works without a login, and the warning says what that means
		id = session.Identity{}
	}
	warnings, err := s.VerifyAs(x.r.Context(), client, id, body.Token)
	return a.acknowledge(x, err, warnings...)
}

// bearerIfAny returns the zero value for a request without a bearer token.
func (x *exchange) bearerIfAny() (session.Identity, error) {
	if _, ok := caller.Bearer(x.r); !ok {
		return session.Identity{}, nil
	}
	return x.Callers.Identify(x.r)
}

func (a *API) sendVerification(x *exchange, client string) error {
	if err := x.begin(); err != nil {
		return err
	}
	id, err := x.Callers.Identify(x.r)
	if err = cmp.Or(err, id.CheckWrite("verifying an email address")); err != nil {
		return err
	}
	return a.acknowledge(x, x.Signup.SendVerification(x.r.Context(), client, id))
}

func (a *API) requestReset(x *exchange, client string) error {
	var body wire.ResetRequest
	if err := decode(x, maxLoginBytes, &body); err != nil {
		return err
	}
	if err := x.require("email", body.Email); err != nil {
		return err
	}
	return a.acknowledge(x, x.Signup.RequestReset(x.r.Context(), client, body.Email))
}

func (a *API) confirmReset(x *exchange, client string) error {
	var body wire.ResetConfirmRequest
	if err := decode(x, maxLoginBytes, &body); err != nil {
		return err
	}
	s, ok := x.Signup.(addressProofs)
	err := x.require("token", body.Token)
	if !ok || !body.Disown {
		err = cmp.Or(err, x.require("password", body.Password))
	}
	if err != nil {
		return err
	}
	if !ok {
		return a.acknowledge(x, x.confirmResetWith(client, &body))
	}
	warnings, err := s.Reset(x.r.Context(), client, body)
	return a.acknowledge(x, err, warnings...)
}

func (a *API) changePassword(x *exchange, client string) error {
	var body wire.PasswordRequest
	if err := decode(x, maxLoginBytes, &body); err != nil {
		return err
	}
	id, err := x.Callers.Identify(x.r)
	err = cmp.Or(err, id.CheckWrite("changing the password"),
		x.require("current", body.Current), x.require("password", body.Password))
	if err != nil {
		return err
	}
	tokens, err := x.changePasswordWith(client, id, &body)
	if err != nil {
		return err
	}
	return a.ok(x, tokenResponse(tokens, x.unknown))
}
