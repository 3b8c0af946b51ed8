package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/identity/lanpeer"
	"github.com/kalamdb/kalamdb-go/server/caller"
	"github.com/kalamdb/kalamdb-go/server/reply"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// logoutEverywhere is an optional method of Accounts. Unlike a Logout without a login, it knows the
// caller's token.
type logoutEverywhere interface {
	LogoutEverywhere(ctx context.Context, id session.Identity) error
}

var _ logoutEverywhere = (*auth.Service)(nil)

// refreshWithID is an optional method of Accounts.
type refreshWithID interface {
	RefreshWithID(ctx context.Context, token, refreshID string) (auth.Tokens, error)
}

var _ refreshWithID = (*auth.Service)(nil)

// loginApprover is an optional method of Signup, which runs the procedure of auth.on_sign_in.
type loginApprover interface {
	ApproveLogin(ctx context.Context, client string, login func(context.Context) (auth.Tokens, error),
		identify func() (session.Identity, error)) (_ auth.Tokens, warning string, _ error)
}

var _ = func(e *engine.Engine) loginApprover { return e.Signup() }

// done is the body of an answer that has nothing to tell.
type done struct {
	Status   wire.Status `json:"status"`
	Warnings []string    `json:"warnings,omitempty"` // such as wire.Unknown.String
}

// loggedIn answers a login or refresh.
type loggedIn struct {
	wire.TokenResponse
	Warnings []string `json:"warnings,omitempty"` // such as wire.Unknown.String
}

// lacking returns err, or that a member without a value is missing, which is why.
func (x *exchange) lacking(err error, member, value string) error {
	if value != "" {
		return err
	}
	return wire.Missing(fault.CodeOf(err), member, x.unknown)
}

func (a *API) ok(x *exchange, v any) error {
	x.w.Header().Set("Cache-Control", "no-store")
	a.sent(x.r, reply.JSON(x.w, http.StatusOK, v, a.took(x.start)))
	return nil
}

func (a *API) login(x *exchange) error {
	var body wire.LoginRequest
	if err := decode(x, maxLoginBytes, &body); err != nil {
		return err
	}
	tokens, warning, err := x.approvedLogin(&body)
	if err != nil {
		return x.lacking(x.lacking(err, "password", body.Password), "user", body.User)
	}
	return a.ok(x, tokenResponse(tokens, x.unknown, warning))
}

func (x *exchange) approvedLogin(body *wire.LoginRequest) (_ auth.Tokens, warning string, _ error) {
	ctx := x.Callers.Context(x.r)
	login := func(ctx context.Context) (auth.Tokens, error) {
		tokens, err := x.loginWith(ctx, body)
		return tokens, cmp.Or(err, lanpeer.CheckRole(ctx, tokens.User.Role))
	}
	if s, ok := x.Signup.(loginApprover); ok {
		return s.ApproveLogin(ctx, caller.Address(x.Callers.Client(x.r)), login, x.bearerIfAny)
	}
	tokens, err := login(ctx)
	return tokens, "", err
}

// refresh takes the refresh token as bearer or in the body.
func (a *API) refresh(x *exchange) error {
	var body wire.RefreshRequest
	if token, ok := caller.Bearer(x.r); ok {
		_ = decodeOptionalBody(x, &body) // earlier releases accept any body here
		body.RefreshToken = token
	} else if err := decode(x, maxLoginBytes, &body); err != nil {
		return err
	}
	tokens, err := x.refreshWith(&body)
	if err = cmp.Or(err, lanpeer.CheckRole(x.r.Context(), tokens.User.Role)); err != nil {
		return x.lacking(err, "refresh_token", body.RefreshToken)
	}
	return a.ok(x, tokenResponse(tokens, x.unknown))
}

func (x *exchange) refreshWith(body *wire.RefreshRequest) (auth.Tokens, error) {
	if accounts, ok := x.Accounts.(refreshWithID); ok {
		return accounts.RefreshWithID(x.r.Context(), body.RefreshToken, body.RefreshID)
	}
	return x.Accounts.Refresh(x.r.Context(), body.RefreshToken)
}

// logout ends the caller's login, or all that the caller has. The body may be empty.
func (a *API) logout(x *exchange) error {
	id, err := x.Callers.Identify(x.r)
	if err != nil {
		return err
	}
	var body wire.LogoutRequest
	if err := decodeOptionalBody(x, &body); err != nil {
		return err
	}
	logout := x.Accounts.Logout
	if all, ok := x.Accounts.(logoutEverywhere); ok && body.Everywhere {
		logout = all.LogoutEverywhere
	} else if body.Everywhere {
		id.Login = ""
	}
	if err := logout(x.r.Context(), id); err != nil {
		return err
	}
	a.removeEndedSubscriptions(x, id.Caller)
	return a.ok(x, done{wire.Success, wire.Warnings(x.unknown)})
}

func (a *API) setup(x *exchange) error {
	if err := lanpeer.CheckRole(x.r.Context(), ident.RoleDBA); err != nil {
		return err
	}
	var body wire.SetupRequest
	if err := decode(x, maxLoginBytes, &body); err != nil {
		return err
	}
	if err := x.Accounts.Setup(x.r.Context(), body.Password); err != nil {
		return x.lacking(err, "password", body.Password)
	}
	return a.ok(x, done{wire.Success, wire.Warnings(x.unknown)})
}

func (a *API) me(x *exchange) error {
	id, err := x.Callers.Identify(x.r)
	if err != nil {
		return err
	}
	me := wire.MeResponse{User: wire.User{ID: id.Caller, Role: id.Role}}
	if u, err := x.Accounts.User(x.r.Context(), id.Caller); err == nil {
		me.User = userOf(u)
		me.User.Role = id.Role
	}
	if !id.ExpiresAt.IsZero() {
		at := id.ExpiresAt.UTC()
		me.ExpiresAt = &at
	}
	return a.ok(x, me)
}

func (a *API) status(x *exchange) error {
	needs, err := x.Accounts.NeedsSetup()
	if err != nil {
		return err
	}
	answer := wire.StatusResponse{NeedsSetup: needs, Message: "the server is already set up; log " +
		"in"}
	if needs {
		answer.Message = "the user root has no password; set one with POST " + wire.PathSetup
	}
	return a.ok(x, answer)
}

// tokenResponse leaves out empty warnings.
func tokenResponse(t auth.Tokens, unknown []wire.Unknown, warnings ...string) loggedIn {
	warnings = slices.DeleteFunc(append(wire.Warnings(unknown), warnings...),
		func(text string) bool { return text == "" })
	return loggedIn{wire.TokenResponse{
		AccessToken: t.AccessToken, RefreshToken: t.RefreshToken,
		ExpiresAt: t.ExpiresAt, RefreshExpiresAt: t.RefreshExpiresAt, User: userOf(&t.User),
		AdminUIAccess: t.User.Role == ident.RoleDBA,
	}, warnings}
}

func userOf(u *ddl.User) wire.User {
	updated := u.Created
	if u.Changed != nil {
		updated = *u.Changed
	}
	return wire.User{
		ID: u.ID, Role: u.Role, Email: u.Email, CreatedAt: u.Created.UTC(), UpdatedAt: updated.UTC(),
		EmailVerified: u.EmailVerified, Guest: u.Guest != nil, TOTP: u.HasSecondFactor(),
		EmailUnproven: u.EmailUnproven,
	}
}
