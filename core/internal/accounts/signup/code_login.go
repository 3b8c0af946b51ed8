package signup

import (
	"context"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/internal/accounts/totp"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/ratelimit"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

var errNoCodeLogin = fault.New(fault.PermissionDenied,
	"the account with this address can't sign in with a code; log in the way you did before")

// acceptsCodes excludes the accounts for which access to a mailbox must not be enough.
func acceptsCodes(u *ddl.User) bool {
	return u.Role == ident.RoleUser && u.Deleted == nil && u.APIKey == "" && !followsTokens(u)
}

// followsTokens reports whether an outside issuer or the application decides who opens an account,
// and which address it has.
func followsTokens(u *ddl.User) bool {
	return u.Issuer != "" || u.Secret == "" && !isSelfManaged(u) &&
		(u.TokenEmail != nil || strings.ContainsAny(string(u.ID), ":|"))
}

// accountForCode returns the account that a code for an address opens. If there is none, it returns
// the accounts that have the address but have not proven it.
func (s *Service) accountForCode(ctx context.Context, email string) (
	proven *ddl.User, unproven []*ddl.User, _ error,
) {
	holders, err := s.holdersOf(ctx, email, "")
	if err != nil || len(holders.reserving) == 0 {
		return nil, holders.unproven, err
	}
	accounts := slices.DeleteFunc(holders.reserving, func(u *ddl.User) bool {
		stored := provenAddress(u)
		return !acceptsCodes(u) || !reaches(email, stored) || checkEmail(stored) != nil
	})
	if len(accounts) != 1 {
		return nil, nil, errNoCodeLogin
	}
	return accounts[0], nil, nil
}

// codeLogin is a login with a code that has been checked.
type codeLogin struct {
	*Service
	claimant
	email, code string
	newAccount  ddl.User // used if the code opens no account

	codeRemoval writeset.Write
	auditKind   string
	warnings    []string
}

// ConfirmCode is SignInWithCode without a password.
func (s *Service) ConfirmCode(
	ctx context.Context, client string, caller session.Identity, email, code, mfaCode string,
) (_ auth.Tokens, warnings []string, _ error) {
	return s.SignInWithCode(ctx, client, caller,
		wire.CodeConfirmRequest{Email: email, Code: code, MFACode: mfaCode})
}

// SignInWithCode uses up a mailed code, and logs in to the account that has proven the address, or
// proves it now. If there is none, a caller who is a guest gets the address, and anyone else a new
// account. caller is the zero value for a request without credentials.
func (s *Service) SignInWithCode(
	ctx context.Context, client string, caller session.Identity, req wire.CodeConfirmRequest,
) (_ auth.Tokens, warnings []string, err error) {
	ctx, spent := totp.WithSpent(ctx)
	defer s.refundOnFailure(ctx, spent, &err)
	l := &codeLogin{
		Service: s, email: req.Email, code: withoutSpaces(req.Code), newAccount: *s.generatedAccount(),
		claimant: claimant{
			client: client, caller: caller, password: req.Password, askPassword: req.AskPassword,
		},
	}
	if err := s.guessCode(ctx, client, l.email, l.code); err != nil {
		return auth.Tokens{}, nil, err
	}
	admitted, _, err := l.findAccount(ctx)
	var admission auth.Admission
	if err == nil && admitted.ID != "" {
		admission, err = s.parts.Auth.Admit(auth.WithSource(ctx, client), admitted, req.MFACode)
	}
	if err != nil {
		return auth.Tokens{}, nil, err
	}
	u, err := s.putApproved(ctx,
		signInAttempt{client: client, caller: caller, method: methodCode},
		func(ctx context.Context) (*ddl.User, clock.Seq, error) { return l.plan(ctx, admitted) },
		func(*ddl.User) ([]writeset.Write, error) { return []writeset.Write{l.codeRemoval}, nil })
	if err == nil {
		err = s.record(ctx, l.auditKind, u.ID, client)
	}
	if err != nil {
		return auth.Tokens{}, nil, err
	}
	tokens, err := s.parts.Auth.IssueAdmitted(u, admission)
	return tokens, l.warnings, err
}

// guessCode is checkCode within the client's limit of wrong codes.
func (s *Service) guessCode(ctx context.Context, client, email, code string) error {
	if err := s.checkCodeRequest(email); err != nil {
		return err
	}
	err := s.codeGuesses.Take(ratelimit.NetworkOf(client),
		"wrong codes from your address (auth.signup_rate)")
	if err != nil {
		return err
	}
	if err = s.checkCode(ctx, email, code); fault.Is(err, fault.InvalidCredentials) {
		s.counters.wrongCodes.Add(1)
	} else {
		s.codeGuesses.Refund(ratelimit.NetworkOf(client))
	}
	return err
}

// findAccount returns a copy of the account to log in to, or the zero value for a new one.
func (l *codeLogin) findAccount(ctx context.Context) (*ddl.User, clock.Seq, error) {
	holder, unproven, err := l.accountForCode(ctx, l.email)
	if err == nil && holder == nil {
		holder, err = l.heldAccount(ctx, &l.claimant, unproven)
	}
	if err != nil {
		return nil, 0, err
	}
	if l.warnings = nil; holder == nil {
		if err := checkNewEmail(l.email); err != nil {
			return nil, 0, err
		}
		l.warnings = passedOverWarnings(unproven)
		u, seq, err := l.callingGuest(l.caller)
		if err == nil && u.ID != "" {
			err = l.caller.CheckWrite("upgrading a guest")
		}
		return u, seq, err
	}
	u, seq, err := l.editableAccount(holder.ID)
	if err == nil && (u.EmailChanges != holder.EmailChanges || u.Epoch != holder.Epoch ||
		!acceptsCodes(u)) {
		err = errAccountChanged
	}
	return u, seq, err
}

var errAccountChanged = fault.New(fault.TransactionConflict,
	"the account with this address has changed meanwhile; repeat the request")

// plan returns the account as it is after the login. admitted is the account that Admit has
// accepted, or the zero value for a new one.
func (l *codeLogin) plan(ctx context.Context, admitted *ddl.User) (*ddl.User, clock.Seq, error) {
	var err error
	if l.codeRemoval, err = l.useCode(l.email, l.code); err != nil {
		return nil, 0, err
	}
	u, seq, err := l.findAccount(ctx)
	if err != nil {
		return nil, 0, err
	}
	if u.ID != admitted.ID || u.Epoch != admitted.Epoch {
		return nil, 0, errAccountChanged
	}
	guest, _, err := l.callingGuest(l.caller)
	if err != nil {
		return nil, 0, err
	}
	l.auditKind = auditCodeLogin
	switch {
	case u.ID == "":
		u, l.auditKind = new(l.newAccount), auditSignUp
		u.Email, u.EmailVerified = l.email, true
	case u.ID == guest.ID:
		l.auditKind = auditUpgradeGuest
		setEmail(u, l.email, true)
		auth.EndLogins(u, l.parts.Now())
	case reaches(l.email, u.Email): // and not the fallback address
		markProven(u)
	}
	switch caller := l.caller.Caller; {
	case caller == "" || caller == u.ID:
	case caller == guest.ID && l.onSignIn != nil: // the app decides about the guest's rows
	case caller == guest.ID:
		l.warnings = append(l.warnings, "the address already has an account, and you are signed in "+
			"to it; the rows of guest "+string(guest.ID)+" were not moved")
	default:
		l.warnings = append(l.warnings, "you are now signed in to another account, and the rows of "+
			string(caller)+" were not moved; to give an account an address, use /v1/api/auth/email")
	}
	u.Guest, u.CodeLogin = nil, u.CodeLogin || u.Secret == ""
	return u, seq, nil
}
