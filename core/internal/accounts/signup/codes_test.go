package signup_test

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

var nobody engine.Identity

// nextMail returns the body of the next mail, which must be for a recipient.
func (w *world) nextMail(to string) string {
	w.T.Helper()
	select {
	case m := <-w.mails:
		if m.to != to {
			w.T.Fatalf("want a mail to %s, got %+v", to, m)
		}
		return m.body
	case <-time.After(timelimit.Patience):
		w.T.Fatalf("no mail to %s", to)
		return ""
	}
}

var codePattern = regexp.MustCompile(`\d{6,}`)

func (w *world) requestCode(email string) error {
	return w.DB.Signup().RequestCode(w.T.Context(), client, email)
}

func (w *world) newCode(email string) string {
	w.T.Helper()
	w.want("", w.requestCode(email))
	return codePattern.FindString(w.nextMail(email))
}

func (w *world) useCode(caller engine.Identity, email, code string) (auth.Tokens, error) {
	tokens, _, err := w.DB.Signup().ConfirmCode(w.T.Context(), client, caller, email, code, "")
	return tokens, err
}

func (w *world) refusesCode(email, code string) {
	w.T.Helper()
	_, err := w.useCode(nobody, email, code)
	w.want(fault.InvalidCredentials, err)
}

// otherCode returns a wrong code of the same length.
func otherCode(code string) string { return string(code[0]^1) + code[1:] }

func TestService_CodeSignsUpAndIn(t *testing.T) {
	t.Parallel()
	const email = "kim@example.com"
	w := open(t, t.TempDir(), withGuests)
	const kelvin = "\u212aim@example.com"
	w.refusesCode(email, w.newCode(kelvin))
	code := w.newCode(email)
	w.refusesCode("other@example.com", code)
	w.Close()
	if paths := enginetest.FilesContaining(t, w.Dir, email); len(paths) > 0 {
		t.Errorf("the address is stored in %v", paths)
	}
	w.Open()
	kim := w.identify(w.useCode(nobody, email, code[:3]+" "+code[3:]))
	if !kim.User.EmailVerified || kim.User.Email != email {
		t.Fatalf("%+v", kim.User)
	}
	w.refusesCode(email, code)

	code = w.newCode(email)
	w.advance(10 * time.Minute)
	w.refusesCode(email, code)

	code = w.newCode(email)
	var logins atomic.Int32
	var race sync.WaitGroup
	for range 4 {
		race.Go(func() {
			if tokens, err := w.useCode(nobody, "KIM@example.com", code); err == nil && tokens.User.ID == kim.User.ID {
				logins.Add(1)
			}
		})
	}
	if race.Wait(); logins.Load() != 1 {
		t.Errorf("one code gave %d logins", logins.Load())
	}
	w.identify(w.refresh(kim))

	w.want("", w.requestReset(email))
	w.want("", w.confirm(w.token("reset", email), password))
	w.want("", w.login(email, password))
}

func TestService_GuessedCodesGetLonger(t *testing.T) {
	t.Parallel()
	const email = "ana@example.com"
	w := open(t, "", withGuests)
	guess := func(code string, times int) {
		for i := range times {
			_, _, err := w.DB.Signup().ConfirmCode(t.Context(), fmt.Sprint("198.51.100.", i), nobody, email, otherCode(code), "")
			w.want(fault.InvalidCredentials, err)
		}
	}
	for range 2 {
		code := w.newCode(email)
		if guess(code, 5); len(code) != 6 {
			t.Fatalf("the code is %s", code)
		}
		w.refusesCode(email, code)
	}
	code := w.newCode(email)
	if guess(code, 50); len(code) != 12 {
		t.Fatalf("after ten wrong guesses the code is %s", code)
	}
	w.identify(w.useCode(nobody, email, code))
	for range 3 {
		w.newCode(email)
	}
	w.want(fault.RateLimitExceeded, w.requestCode(email))
	if w.advance(day); len(w.newCode(email)) != 6 {
		t.Error("the budget has not refilled")
	}
}

func TestService_CodeTakesAnUnverifiedAddress(t *testing.T) {
	t.Parallel()
	const email = "ana@example.com"
	w := open(t, "", withGuests)
	w.want("", w.signUp("eve", email))
	w.token("verify", email)
	eve := w.identify(w.DB.Auth().Login(t.Context(), "eve", password))
	w.want("", w.changeEmail(eve, "eve@example.com", password))
	change := w.token("verify", "eve@example.com")

	if ana := w.identify(w.useCode(nobody, email, w.newCode(email))); ana.User.ID == "eve" || !ana.User.EmailVerified {
		t.Fatalf("%+v", ana.User)
	}
	w.want("", w.login("eve", password))
	w.want(fault.InvalidCredentials, w.verify(change))
	if u := w.identify(w.refresh(eve)).User; u.Email != "" {
		t.Fatalf("%+v", u)
	}
	w.want("", w.requestReset(email))
	w.want("", w.confirm(w.token("reset", email), newPassword))
	w.identify(w.useCode(nobody, email, w.newCode(email)))
	w.want("", w.login(email, newPassword))
}

func TestService_CodeNeedsTheSecondFactor(t *testing.T) {
	t.Parallel()
	const email = "ana@example.com"
	w := open(t, "", withGuests)
	ana := w.enrolled("ana")
	w.Run(root, "ALTER USER 'ana' SET EMAIL $1 VERIFIED", email)
	code := w.newCode(email)
	confirm := func(mfaCode string) error {
		_, _, err := w.DB.Signup().ConfirmCode(t.Context(), client, nobody, email, code, mfaCode)
		return err
	}
	for range 6 {
		w.want(fault.MFARequired, confirm(""))
	}
	w.want(fault.InvalidCredentials, confirm(otherCode(w.nextTOTP(ana.secret))))
	w.refreshes("", ana.tokens.RefreshToken)
	w.Run(root, "ALTER USER 'ana' ACCOUNT LOCK")
	w.want(fault.AccountSuspended, confirm(ana.recovery[0]))
	w.Run(root, "ALTER USER 'ana' ACCOUNT UNLOCK")
	w.want("", confirm(ana.recovery[0]))
	code = w.newCode(email)
	w.want(fault.MFARequired, confirm(""))
}

func TestService_CodeWithAGuest(t *testing.T) {
	t.Parallel()
	const email = "ana@example.com"
	w := open(t, "", withGuests)
	first, second := w.newGuest(), w.newGuest()
	if ana := w.identify(w.useCode(first.id, email, w.newCode(email))); ana.User.ID != first.User.ID || ana.User.Guest != nil {
		t.Fatalf("%+v", ana.User)
	}
	_, err := w.refresh(first)
	w.want(fault.InvalidCredentials, err)
	tokens, warnings, err := w.DB.Signup().ConfirmCode(t.Context(), client, second.id, email, w.newCode(email), "")
	if err != nil || tokens.User.ID != first.User.ID || !strings.Contains(fmt.Sprint(warnings), "not moved") {
		t.Fatalf("%+v, %q, %v", tokens.User, warnings, err)
	}
}

func TestService_CodesAreOnlyForOrdinaryAccounts(t *testing.T) {
	t.Parallel()
	w := open(t, "", withGuests)
	for i, account := range []string{"'a' WITH PASSWORD 'long enough' ROLE dba", "'b' WITH API KEY", "'app:1'", "'dropped'"} {
		email := fmt.Sprint(i, "@example.com")
		code := w.newCode(email)
		w.Run(root, "CREATE USER "+account+" EMAIL '"+email+"' VERIFIED")
		w.Run(root, "DROP USER IF EXISTS 'dropped'")
		_, err := w.useCode(nobody, email, code)
		w.want(fault.PermissionDenied, err)
		w.want("", w.requestCode(email))
	}
	w.newCode("other@example.com")
	if w.Close(); len(w.mails) > 0 {
		t.Errorf("unexpected mail: %+v", <-w.mails)
	}
}

func TestService_CodeSurvivesAnOutage(t *testing.T) {
	t.Parallel()
	var relay outage
	w := open(t, "", func(o *engine.Options) { withGuests(o); relay.install(o) })
	w.want("", w.requestCode("ana@example.com"))
	testkit.Eventually(t, "an attempt has failed", func() bool { return relay.lastBody.Load() != nil })
	relay.over.Store(true)
	w.identify(w.useCode(nobody, "ana@example.com", codePattern.FindString(w.nextMail("ana@example.com"))))
}

func (w *world) changeEmail(l loggedIn, email, password string) error {
	return w.DB.Signup().RequestEmailChange(w.T.Context(), client, l.id, email, password, "")
}

func TestService_EmailChange(t *testing.T) {
	t.Parallel()
	w := open(t, "", withGuests)
	w.want("", w.signUp("ana", ""))
	ana := w.identify(w.DB.Auth().Login(t.Context(), "ana", password))
	link := func(email string) string {
		w.want("", w.changeEmail(ana, email, password))
		return w.token("verify", email)
	}
	const address = "SELECT email FROM system.users WHERE id = 'ana'"
	w.want(fault.InvalidCredentials, w.changeEmail(ana, "first@example.com", "wrong password"))
	w.want(fault.PermissionDenied, w.changeEmail(w.newGuest(), "first@example.com", ""))
	w.want("", w.verify(link("first@example.com")))

	replaced, taken := link("replaced@example.com"), link("taken@example.com")
	w.Run(root, "CREATE USER 'ben' EMAIL 'TAKEN@example.com'")
	w.want(fault.InvalidCredentials, w.verify(replaced))
	w.want(fault.AlreadyExists, w.verify(taken))
	w.want(fault.PermissionDenied, w.changeEmail(loggedIn{id: user("ben")}, "ben@example.com", ""))

	token := link("second@example.com")
	w.Want(root, "first@example.com", address)
	w.want("", w.verify(token))
	if notice := w.nextMail("first@example.com"); strings.Contains(notice, "second@") || strings.Contains(notice, "http") {
		t.Errorf("the notice is %q", notice)
	}
	w.want(fault.InvalidCredentials, w.verify(token))
	w.want("", w.login("second@example.com", password))
	w.want(fault.InvalidCredentials, w.login("first@example.com", password))

	cancelled := link("third@example.com")
	w.want("", w.requestReset("second@example.com"))
	w.want("", w.confirm(w.token("reset", "second@example.com"), newPassword))
	w.want(fault.InvalidCredentials, w.verify(cancelled))
	w.Want(root, "second@example.com", address)
}
