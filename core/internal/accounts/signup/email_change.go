package signup

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// RequestEmailChange mails a link to a new address, and Verify with that link changes the caller's
// address. password and code are for auth.Service.Reauthenticate. The result does not say whether
// the address is in use.
func (s *Service) RequestEmailChange(
	ctx context.Context, client string, id session.Identity, email, password, code string,
) error {
	u, err := s.ownAccount(ctx, id)
	if err == nil {
		err = checkEmailChange(u, email)
	}
	if err == nil {
		err = s.admitMailRequest(client)
	}
	if err == nil {
		u, _, err = s.parts.Auth.Reauthenticate(auth.WithSource(ctx, client), id, password, code)
	}
	if err == nil {
		err = s.verifications.Take(emailKey(email), "mails to this address")
	}
	if err != nil {
		return err
	}
	var m mailRef
	_, err = s.updateReauthenticated(ctx, u, func(current *ddl.User) error {
		m = s.newMail(ctx, changeAction, current)
		m.To = email
		current.NewEmail, current.PendingEmailChange = email, &m.PendingMail
		return nil
	})
	if err != nil {
		return err
	}
	s.queueFirstAttempt(m)
	return s.record(ctx, auditRequestEmailChange, id.Caller, client)
}

// checkEmailChange returns why an account can't ask for an address, or nil.
func checkEmailChange(u *ddl.User, email string) error {
	switch {
	case u.Guest != nil:
		return fault.New(fault.PermissionDenied, "a guest gets an address with "+
			"/v1/api/auth/upgrade, or by confirming a mailed code")
	case u.Secret == "" && !isSelfManaged(u):
		// A mailbox is a credential, and would outlast a replaced key or a lockout by the issuer.
		return fault.New(fault.PermissionDenied, "user %s has no password, and can't choose its own "+
			"address; change it at the token's issuer, or ask a dba to run ALTER USER ... SET EMAIL",
			u.ID)
	case email == u.Email && isProven(u):
		return fault.New(fault.AlreadyExists, "that is already your email address")
	}
	return checkEmailFor(u, email)
}

// checkEmailFor is checkNewEmail, except that an account may prove the address that it has.
func checkEmailFor(u *ddl.User, email string) error {
	if email == u.Email {
		return checkEmail(email)
	}
	return checkNewEmail(email)
}

// isSelfManaged reports whether an account without a password signs in with mailed codes or with a
// provider of auth.oauth, and not with what a dba or an outside issuer controls.
func isSelfManaged(u *ddl.User) bool {
	return u.Guest == nil && u.Issuer == "" && u.APIKey == "" &&
		(u.CodeLogin || u.Identities != nil || principal.IsGenerated(u.ID))
}

// setEmail replaces an account's address, which ends the links that were mailed so far.
func setEmail(u *ddl.User, email string, proven bool) {
	u.Email, u.EmailVerified, u.EmailUnproven, u.FallbackEmail = email, proven, false, ""
	u.NewEmail, u.PendingEmailChange = "", nil
	u.EmailChanges++
}

// checkNewEmailFree refuses an account's new address if another account reserves it. Without proof,
// every account does, or a stranger could take an address from its owner's own unproven account.
func (s *Service) checkNewEmailFree(ctx context.Context, u *ddl.User, proven bool) error {
	holders, err := s.holdersOf(ctx, u.NewEmail, u.ID)
	switch {
	case len(holders.reserving) > 0:
		return fault.New(fault.AlreadyExists,
			"the email address is already in use; log in to its account, or use another address")
	case len(holders.unproven) > 0 && !proven:
		return fault.New(fault.AlreadyExists, "the email address is already in use by an account "+
			"that has not proven it; to take it, open this link while you are logged in")
	}
	return err
}

// adoptNewEmail replaces an account's address with the new one, which has just been verified.
func adoptNewEmail(u *ddl.User, proven bool) {
	previous := provenAddress(u)
	if setEmail(u, u.NewEmail, true); proven {
		return
	}
	if u.EmailUnproven = true; u.Secret == "" && len(linkedTo(u)) == 0 {
		u.FallbackEmail = previous // its only way in
	}
}

// completeEmailChange gives an account the address that a token was sent to.
func (s *Service) completeEmailChange(
	ctx context.Context, client string, caller session.Identity, t *token,
) (warnings []string, _ error) {
	var notice *mailRef
	var noticeLost bool
	change := func(ctx context.Context, u *ddl.User) error {
		if err := s.checkToken(t, u); err != nil {
			return err
		}
		if err := checkEmailFor(u, u.NewEmail); err != nil { // an earlier release may have sent the link
			return err
		}
		proven := isLoggedInTo(caller, u) || reaches(provenAddress(u), u.NewEmail)
		if err := s.checkNewEmailFree(ctx, u, proven); err != nil {
			return err
		}
		// An earlier notice is kept, so that a second change can't suppress it.
		needed := checkEmail(u.Email) == nil && emailKey(u.Email) != emailKey(u.NewEmail)
		if notice, noticeLost = nil, needed && u.PendingNotice != nil; needed && !noticeLost {
			notice = new(s.newMail(ctx, noticeAction, u))
			notice.To = u.Email
			u.PendingNotice = &notice.PendingMail
		}
		adoptNewEmail(u, proven)
		return nil
	}
	u, err := s.putTakingAddress(ctx, client, s.editing(t.user, change))
	if err != nil {
		return nil, err
	}
	if notice != nil {
		s.queueFirstAttempt(*notice)
	}
	if noticeLost {
		s.counters.lost.Add(1)
		s.parts.Logger.Warn("an address changed again before the notice of its previous change was "+
			"sent; only that notice is sent", "user", t.user)
	}
	return s.unprovenWarnings(u), s.record(ctx, auditChangeEmail, t.user, client)
}
