package signup

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// Verify is VerifyAs for a request without credentials.
func (s *Service) Verify(ctx context.Context, client, text string) error {
	_, err := s.VerifyAs(ctx, client, session.Identity{}, text)
	return err
}

// VerifyAs marks the address that a verification token was sent to as verified, and as proven if
// the caller is logged in to its account. A new address from RequestEmailChange replaces the
// account's.
func (s *Service) VerifyAs(
	ctx context.Context, client string, caller session.Identity, text string,
) (warnings []string, _ error) {
	t, err := parseToken(verifyAction, text)
	if err != nil {
		return nil, err
	}
	u, err := s.tokenAccount(ctx, t)
	if err != nil {
		return nil, err
	}
	change := *t
	if change.action = changeAction; u.NewEmail != "" && s.isSignedFor(&change, u) {
		return s.completeEmailChange(ctx, client, caller, &change)
	}
	if err := s.checkToken(t, u); err != nil { // so that forged tokens hold up no sign-ups
		return nil, err
	}
	u, err = s.putExclusively(ctx, s.editing(t.user, func(_ context.Context, u *ddl.User) error {
		err := s.checkToken(t, u)
		if u.EmailVerified, u.EmailUnproven = true, true; isLoggedInTo(caller, u) {
			markProven(u)
		}
		return err
	}))
	if err != nil {
		return nil, err
	}
	return s.unprovenWarnings(u), s.record(ctx, auditVerifyEmail, t.user, client)
}

// tokenAccount returns the current account that a token names, or the zero value.
func (s *Service) tokenAccount(ctx context.Context, t *token) (*ddl.User, error) {
	if err := s.catchUp(ctx); err != nil {
		return nil, err
	}
	u, _, err := s.editableAccount(t.user)
	return u, err
}

// SendVerification queues a verification mail for the caller's address.
func (s *Service) SendVerification(ctx context.Context, client string, id session.Identity) error {
	u, err := s.ownAccount(ctx, id)
	switch {
	case err != nil:
		return err
	case u.Email == "":
		return fault.New(fault.InvalidParameter,
			"your account has no email address; set one with /v1/api/auth/email")
	case u.EmailVerified && !s.needsProof(u):
		return fault.New(fault.AlreadyExists, "your email address is already verified")
	}
	if err := checkEmail(u.Email); err != nil { // it may come from a token's claim
		return err
	}
	if err := s.admitMailRequest(client); err != nil {
		return err
	}
	return s.queueVerification(ctx, u)
}

func (s *Service) queueVerification(ctx context.Context, u *ddl.User) error {
	if s.opts.SendMail == nil {
		return errNoMail
	}
	if err := s.verifications.Take(emailKey(u.Email), "mails to this address"); err != nil {
		return err
	}
	return s.storeMail(ctx, verifyAction, u)
}
