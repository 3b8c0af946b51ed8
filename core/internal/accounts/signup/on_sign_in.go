package signup

import (
	"cmp"
	"context"
	"encoding/json"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/internal/accounts/totp"
	"github.com/kalamdb/kalamdb-go/core/internal/webhook"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// A new account is committed in the transaction of the procedure of Options.OnSignIn. So neither a
// crash nor a lost race leaves one without the other, and a flow on the procedure's rows finds the
// account. See docs/adr/0102-sign-in-procedure.md.

// The values of the argument's member method.
const (
	methodPassword = "password"
	methodGuest    = "guest"
	methodCode     = "code"
	methodProvider = "oauth:" // and the provider's name
)

// signInAttempt is a sign-in whose factors have passed.
type signInAttempt struct {
	client string
	caller session.Identity // the zero value if the request has no token
	method string
	claims json.RawMessage // of a provider, or nil
}

// signInArgument is the parameter of the procedure. No member is JSON's null, which ->> turns into
// the text "null". Email is "" rather than missing, so that a check with NOT LIKE refuses it.
type signInArgument struct {
	User          ident.UserID    `json:"user"`
	New           bool            `json:"new"`
	Method        string          `json:"method"`
	Email         string          `json:"email"`
	EmailVerified bool            `json:"email_verified"`
	EmailProven   bool            `json:"email_proven"`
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

// ApproveLogin runs a login with a password, and then the procedure of Options.OnSignIn. identify
// returns the sender of the request's bearer token, or the zero value; it is called only if there
// is a procedure.
func (s *Service) ApproveLogin(
	ctx context.Context, client string, login func(context.Context) (auth.Tokens, error),
	identify func() (session.Identity, error),
) (_ auth.Tokens, warning string, err error) {
	ctx, spent := totp.WithSpent(ctx)
	defer s.refundOnFailure(ctx, spent, &err)
	tokens, err := login(ctx)
	if err != nil || s.onSignIn == nil || tokens.User.Role != ident.RoleUser {
		return tokens, "", err
	}
	caller, err := identify()
	if err != nil { // apps send outdated tokens with a login, which needs none
		caller = session.Identity{}
		warning = "the request's token was ignored, so no guest was passed on to the app: " +
			fault.From(err).Message
	}
	attempt := signInAttempt{client: client, caller: caller, method: methodPassword}
	if err := s.askApp(ctx, &tokens.User, attempt, nil); err != nil {
		return auth.Tokens{}, "", err
	}
	return tokens, warning, nil
}

// putApproved is putTakingAddress for a sign-in, which the app may refuse. plan must return the
// same id each time.
func (s *Service) putApproved(
	ctx context.Context, a signInAttempt, plan accountPlan, also ...furtherWrites,
) (*ddl.User, error) {
	if s.onSignIn != nil {
		if u, err := s.approve(ctx, a, plan, also...); u != nil || err != nil {
			return u, err
		}
	}
	return s.putTakingAddress(ctx, a.client, plan, also...)
}

// approve calls the procedure for the account that plan returns. It returns that account if it was
// committed with the procedure's writes, and nil if it is still to be stored.
func (s *Service) approve(
	ctx context.Context, a signInAttempt, plan accountPlan, also ...furtherWrites,
) (*ddl.User, error) {
	if err := s.catchUp(ctx); err != nil {
		return nil, err
	}
	u, _, err := plan(ctx)
	if err != nil {
		return nil, err
	}
	before, _, err := s.editableAccount(u.ID)
	if err != nil {
		return nil, err
	}
	if !isSignUp(before) {
		return nil, s.askApp(ctx, u, a, nil)
	}
	// This does not wait for s.creating, or one slow call would hold up all sign-ups. Calls that
	// conflict on signUpCounter take turns, as for any row.
	var released releases
	var endsLogins bool
	also = append(also, s.releasing(ctx, &released))
	joint := &webhook.JointWrites{Plan: func(ctx context.Context) ([]writeset.Write, error) {
		planned, seq, writes, err := s.planExclusively(ctx, plan, also)
		if err != nil {
			return nil, err
		}
		u = planned
		if endsLogins, _ = u.EndsLogins(before); endsLogins {
			// The commit delivers the procedure's rows before it ends any login.
			s.parts.EndLiveQueries(ctx, u.ID)
		}
		account, err := catalog.KeptUsers.Put(string(u.ID), u, seq)
		return append(writes, account), err
	}}
	err = s.askApp(ctx, u, a, joint)
	if fault.Is(err, fault.Raised) { // another tab may have just used the invitation
		_, _, outdated := plan(ctx)
		return nil, cmp.Or(outdated, err)
	}
	if err != nil || !joint.Included {
		return nil, err
	}
	if endsLogins {
		s.parts.Accounts.Ended(u.ID, true)
	}
	if s.parts.Accounts.Revoked != nil && (before.Guest != nil || u.EmailVerified) {
		s.parts.Accounts.Revoked(ctx)
	}
	s.announce(ctx, released, u.ID, a.client)
	return u, s.catchUp(ctx)
}

// isSignUp reports whether a sign-in to an account, which may be the zero value, counts as new.
func isSignUp(before *ddl.User) bool { return before.ID == "" || before.Guest != nil }

// askApp calls the procedure for an account as it will be after the sign-in. joint may be nil.
func (s *Service) askApp(
	ctx context.Context, u *ddl.User, a signInAttempt, joint *webhook.JointWrites,
) error {
	if u.Role != ident.RoleUser {
		return nil
	}
	argument, err := s.argumentFor(u, a)
	if err != nil {
		return err
	}
	call := *s.onSignIn
	call.SigningIn, call.Joint, call.Body = u.ID, joint, value.NewText(string(argument))
	err = system.Retry(ctx, func() error { // all nodes' sign-ups conflict on signUpCounter
		if joint != nil {
			joint.Err = nil
		}
		return s.parts.Call(ctx, &call, a.client)
	})
	switch {
	case err == nil:
		return nil
	case joint != nil && joint.Err != nil:
		return joint.Err
	case ctx.Err() != nil:
		return fault.From(ctx.Err())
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
		User: u.ID, New: isSignUp(before), Method: a.method,
		Email: u.Email, EmailVerified: u.EmailVerified, EmailProven: isProven(u), Claims: a.claims,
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
