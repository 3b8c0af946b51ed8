package auth

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/accounts/totp"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// Every way to log in takes three steps. It checks its own first factor, such as a password or a
// mailed code. It calls Admit, before it changes the account or uses up that factor. Then it calls
// IssueAdmitted, which is the only place where a login starts, so none can skip the second step.

// Admission is the proof that Admit has accepted an account. The zero value is enough for an
// account without a second factor.
type Admission struct {
	secondFactorOf ident.UserID
}

var (
	errSuspended = fault.New(fault.AccountSuspended,
		"this account is suspended; ask the operator of this service to unlock it")
	errCodeRequired = fault.New(fault.MFARequired, "this account has a second factor; repeat the "+
		"request with a code from its authenticator app, or with a recovery code")
	errLoginRequired = fault.New(fault.MFARequired, "this account has a second factor, so a "+
		"password or API key is not enough; log in with a code at /v1/api/auth/login, and use the "+
		"access token instead")
	errTokenLacksFactor = fault.New(fault.MFARequired, "this account has a second factor, but the "+
		`token does not assert one; log in with a code, or have its issuer put "mfa" in the amr claim`)
)

// Admit refuses a suspended account, and checks and uses up the code of its second factor, if it
// has one. It may store the account, so u is outdated afterwards.
func (s *Service) Admit(ctx context.Context, u *ddl.User, code string) (Admission, error) {
	if err := checkAdmission(u, Admission{}); err != error(errCodeRequired) || code == "" {
		return Admission{}, err
	}
	_, err := s.attemptCode(ctx, u.ID, func(current *ddl.User) totp.Outcome {
		if current.Epoch != u.Epoch || !current.HasSecondFactor() {
			return totp.Outcome{Refusal: fault.New(fault.InvalidCredentials,
				"the account's credentials have just changed; log in again")}
		}
		return totp.Use(current.TOTP, code, s.opts.Now())
	})
	if err != nil {
		return Admission{}, err
	}
	return Admission{secondFactorOf: u.ID}, nil
}

func checkAdmission(u *ddl.User, a Admission) error {
	switch {
	case u.Suspended != nil:
		return errSuspended
	case u.HasSecondFactor() && a.secondFactorOf != u.ID:
		return errCodeRequired
	}
	return nil
}

// identityWithoutLogin returns the identity for a password or API key that has been checked.
// Neither can carry a code.
func identityWithoutLogin(u *ddl.User) (session.Identity, error) {
	switch {
	case u.Suspended != nil:
		return session.Identity{}, errSuspended
	case u.HasSecondFactor():
		return session.Identity{}, errLoginRequired
	}
	return identityOf(u, time.Time{}), nil
}

// Issue is IssueAdmitted for an account without a second factor.
func (s *Service) Issue(u *ddl.User) (Tokens, error) { return s.IssueAdmitted(u, Admission{}) }

// IssueAdmitted starts a login for an account whose first factor the caller has checked, and
// returns its tokens.
func (s *Service) IssueAdmitted(u *ddl.User, a Admission) (Tokens, error) {
	if err := checkAdmission(u, a); err != nil {
		return Tokens{}, err
	}
	id, err := newLogin()
	if err != nil {
		return Tokens{}, err
	}
	return s.issue(u, loginFacts{id: id, started: s.opts.Now().Unix()}, 0)
}

// recentLogin is how long a login stands in for the password of an account that has none.
const recentLogin = 10 * time.Minute

// Reauthenticate makes a signed-in caller prove who they are before their credentials change, so
// that a stolen token is not enough. An account with a password needs it, and one without needs a
// recent login. code is for the second factor. It returns the account as it was checked.
func (s *Service) Reauthenticate(ctx context.Context, id session.Identity, password, code string) (
	*ddl.User, Admission, error,
) {
	u, err := s.checkFirstFactor(ctx, id, password)
	if err != nil {
		return nil, Admission{}, err
	}
	admission, err := s.Admit(ctx, u, code)
	if err != nil {
		return nil, Admission{}, err
	}
	return u, admission, nil
}

func (s *Service) checkFirstFactor(ctx context.Context, id session.Identity, password string) (
	*ddl.User, error,
) {
	if err := checkOwnCredentials(id); err != nil {
		return nil, err
	}
	if err := s.catchUp(ctx); err != nil {
		return nil, err
	}
	u, err := s.User(ctx, id.Caller)
	switch {
	case err != nil:
		return nil, err
	case u.Secret == "":
		return u, s.checkRecentLogin(id, u)
	case password == "":
		return nil, fault.New(fault.InvalidCredentials,
			"this change needs the account's current password; repeat the request with it")
	}
	u, err = s.check(ctx, string(id.Caller), password)
	if fault.Is(err, fault.InvalidCredentials) {
		err = fault.New(fault.InvalidCredentials, "the current password is wrong")
	}
	return u, err
}

// checkOwnCredentials refuses a caller who may not change their credentials.
func checkOwnCredentials(id session.Identity) error {
	if id.User() != id.Caller {
		return fault.New(fault.PermissionDenied,
			"this request applies only to the caller's own account; omit X-USER-ID")
	}
	return id.CheckWrite("changing an account's credentials")
}

// checkRecentLogin accepts only this server's logins. An API key or another issuer's token must not
// add credentials, which would keep working after that issuer has locked the user out.
func (s *Service) checkRecentLogin(id session.Identity, u *ddl.User) error {
	if err := checkCurrent(id, u); err != nil {
		return err
	}
	login, own := ownLogin(id)
	switch {
	case !own || u.Issuer != "":
		return fault.New(fault.PermissionDenied, "this account has no password, so this change "+
			"needs a login at this server; an API key or another issuer's token is not enough")
	case s.opts.Now().Sub(time.Unix(login.started, 0)) > recentLogin:
		return fault.New(fault.PermissionDenied, "this account has no password, so this change "+
			"needs a login from the last %.0f minutes; log in again and repeat the request",
			recentLogin.Minutes())
	}
	return nil
}

func (s *Service) catchUp(ctx context.Context) error {
	if s.opts.CatchUp == nil {
		return nil
	}
	return s.opts.CatchUp(ctx)
}
