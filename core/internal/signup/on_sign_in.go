package signup

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/internal/webhook"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// The procedure of Options.OnSignIn commits before the account is stored. In the other order, a
// crash would leave an account that the app has never admitted. In this one, it leaves rows without
// an account, which nobody can read. See docs/adr/0102-sign-in-procedure.md.

// The values of the argument's member method.
const (
	methodPassword = "password"
	methodGuest    = "guest"
	methodCode     = "code"
	methodProvider = "oauth:" // and the provider's name
)

// approvalTimeout bounds the procedure and the write of the account. Both outlive a cancelled
// request, or a client that hangs up could separate them.
const approvalTimeout = time.Minute

// signInAttempt is a sign-in whose factors have passed.
type signInAttempt struct {
	client string
	caller session.Identity // the zero value if the request has no token
	method string
	claims json.RawMessage // of a provider, or nil
	// subject is the address or identity for which only one account can be created, or "".
	subject string
}

// signInArgument is the parameter of the procedure. No member is JSON's null, which ->> turns into
// the text "null". Email is "" rather than missing, so that a check with NOT LIKE refuses it.
type signInArgument struct {
	User          ident.UserID    `json:"user"`
	New           bool            `json:"new"`
	Method        string          `json:"method"`
	Email         string          `json:"email"`
	EmailVerified bool            `json:"email_verified"`
	Claims        json.RawMessage `json:"claims"`
	Guest         ident.UserID    `json:"guest,omitempty"`
}

// parseProcedure returns the call of the procedure that Options.OnSignIn names, or nil for "".
func parseProcedure(name string) (*webhook.Call, error) {
	if name == "" {
		return nil, nil
	}
	namespace, procedure, _ := strings.Cut(strings.ToLower(name), ".")
	if !ident.IsPlainName(namespace) || !ident.IsPlainName(procedure) {
		return nil, fault.New(fault.InvalidParameter, "auth.on_sign_in is %q; give a procedure with "+
			"its namespace, such as app.on_sign_in", name)
	}
	call := new(webhook.Call)
	call.Namespace, call.Name = ident.NamespaceID(namespace), procedure
	return call, nil
}

// ApproveLogin calls the procedure of Options.OnSignIn for a login with a password. The tokens must
// be discarded if it returns an error. identify returns the sender of the request's bearer token,
// or the zero value; it is called only if there is a procedure.
func (s *Service) ApproveLogin(
	ctx context.Context, client string, login *auth.Tokens, identify func() (session.Identity, error),
) (warning string, _ error) {
	if s.onSignIn == nil || login.User.Role != ident.RoleUser {
		return "", nil
	}
	caller, err := identify()
	if err != nil { // apps send outdated tokens with a login, which needs none
		caller = session.Identity{}
		warning = "the request's token was ignored, so no guest was passed on to the app: " +
			fault.From(err).Message
	}
	return warning, s.askApp(ctx, &login.User,
		signInAttempt{client: client, caller: caller, method: methodPassword})
}

// putApproved is putTakingAddress for a sign-in, which the app may refuse. plan must return the
// same id each time.
func (s *Service) putApproved(
	ctx context.Context, a signInAttempt, plan accountPlan, also ...furtherWrites,
) (*ddl.User, error) {
	return s.ifApproved(ctx, a, plan, func(ctx context.Context) (*ddl.User, error) {
		return s.putTakingAddress(ctx, a.client, plan, also...)
	})
}

// ifApproved calls store if the app admits the account that preview returns.
func (s *Service) ifApproved(ctx context.Context, a signInAttempt, preview accountPlan,
	store func(context.Context) (*ddl.User, error),
) (*ddl.User, error) {
	if s.onSignIn == nil {
		return store(ctx)
	}
	if a.subject != "" { // or a form that is sent twice would run the procedure for two new ids
		leave, err := s.parts.Groups.Reserve(ctx, "\x00"+a.subject) // no id has this prefix
		if err != nil {
			return nil, err
		}
		defer leave()
	}
	if err := s.catchUp(ctx); err != nil {
		return nil, err
	}
	planned, _, err := preview(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), approvalTimeout)
	defer cancel()
	if err := s.askApp(ctx, planned, a); err != nil {
		return nil, err
	}
	u, err := store(ctx)
	if err != nil {
		s.parts.Logger.Warn("a sign-in failed after auth.on_sign_in had run; the procedure's writes "+
			"remain", "user", planned.ID, "error", err)
	}
	return u, err
}

// askApp calls the procedure for an account as it will be after the sign-in.
func (s *Service) askApp(ctx context.Context, u *ddl.User, a signInAttempt) error {
	if u.Role != ident.RoleUser {
		return nil
	}
	argument, err := s.argumentFor(u, a)
	if err != nil {
		return err
	}
	call := *s.onSignIn
	call.SigningIn, call.Body = u.ID, value.NewText(string(argument))
	switch err = s.parts.Call(ctx, &call, a.client); {
	case err == nil:
		return nil
	case fault.Is(err, fault.Raised):
		return fault.New(fault.Raised, "%s", fault.From(err).Message)
	}
	s.parts.Logger.Error("the procedure of auth.on_sign_in failed, so the sign-in was refused",
		"procedure", s.opts.OnSignIn, "error", webhook.Describe(err))
	code := fault.CodeOf(err)
	if !code.Info().Retryable {
		code = fault.PreconditionFailed
	}
	return fault.New(code, "the app could not check this sign-in (auth.on_sign_in); try again "+
		"later, or see the server's log for the reason")
}

func (s *Service) argumentFor(u *ddl.User, a signInAttempt) ([]byte, error) {
	before, _, err := s.editableAccount(u.ID)
	if err != nil {
		return nil, err
	}
	argument := signInArgument{
		User: u.ID, New: before.ID == "" || before.Guest != nil, Method: a.method,
		Email: u.Email, EmailVerified: u.EmailVerified, Claims: a.claims,
	}
	if !hasLookalike(u.Email) { // SQL's LOWER would make the domains fİrm and firm equal
		argument.Email = emailKey(u.Email)
	}
	if len(argument.Claims) == 0 {
		argument.Claims = json.RawMessage("{}")
	}
	guest, _, err := s.callingGuest(a.caller)
	if err != nil {
		return nil, err
	}
	if guest.ID != u.ID {
		argument.Guest = guest.ID
	}
	return json.Marshal(argument)
}
