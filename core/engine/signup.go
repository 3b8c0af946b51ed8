package engine

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/accounts/guestcleanup"
	"github.com/kalamdb/kalamdb-go/core/internal/accounts/signup"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/secrets"
)

// SignupOptions is the type of Options.Signup. Its fields are:
//
//   - Enabled lets anyone create an account with the role user.
//   - Guests lets anyone create an account without credentials, up to MaxGuests (100,000) of
//     them. Each expires after an absence of GuestTTL (30 days).
//   - EmailCodes lets anyone sign in, or create an account, with a mailed code.
//   - PerHour limits the sign-ups, and the requests for mail, of one client address; 30 by default.
//   - SendMail delivers verification and reset mails; nil disables them.
//   - Link is the page that those mails point to, with the placeholder {token}.
//   - MailTemplates is a folder with your own texts for them; see docs/access/accounts.md.
//   - OAuth lists the providers with which anyone can sign in; see [OAuthProvider].
//   - RedirectURLs lists the pages to which such a sign-in may return.
//   - OnSignIn names a procedure that may refuse a sign-in. Wrap a login through Engine.Auth in
//     ApproveLogin to run it.
//
// Unlike the server's setting auth.signup, it doesn't change the defaults of Options.Deny and
// Options.UserLimits.
type SignupOptions = signup.Options

// Signup returns the service for sign-up, email verification, and resets and changes of passwords.
func (e *Engine) Signup() *signup.Service { return e.signup }

func (e *Engine) openSignup(ctx context.Context) error {
	secret, err := e.secrets.Get(ctx, secrets.Tokens, e.opts.JWTSecret)
	if err != nil {
		return err
	}
	if err := e.openOAuth(ctx); err != nil {
		return err
	}
	e.signup, err = signup.New(signup.Parts{
		EndLiveQueries: e.openRevocations(), OAuth: e.oauth, Call: e.callForEvent, Now: e.opts.Now,
		Tables: e.tables, Accounts: e.accounts, Catalog: e.catalog, Groups: e.groups, Nodes: e.nodes,
		Auth: e.auth, Audit: e.audit, Secrets: append([]string{secret}, e.opts.FormerJWTSecrets...),
		Logger: e.opts.Logger, Leads: func() bool { return e.Leads(ident.SystemShard) },
	}, e.opts.Signup)
	return err
}

// openGuestCleanup returns the kind of cleanup jobs, which includes the removal of expired guests.
func (e *Engine) openGuestCleanup() job.Kind {
	e.guests = &guestcleanup.Remover{
		Tables: e.tables, Cleaner: e.cleaner, Groups: e.groups, Signup: e.Signup,
		Jobs: func() *job.Manager { return e.jobs }, History: e.opts.HistoryRetention,
	}
	return e.guests.Extend(e.cleaner.Kind(), e.nodes)
}

// resolveLogin is auth.Options.ResolveLogin.
func (e *Engine) resolveLogin(ctx context.Context, name ident.UserID) (
	account ident.UserID, canonical string, err error,
) {
	return e.signup.ResolveLogin(ctx, name)
}

// formerHolders is auth.Options.FormerHolders.
func (e *Engine) formerHolders(ctx context.Context, email string) ([]ident.UserID, error) {
	return signup.FormerHolders(ctx, e.signup, email)
}
