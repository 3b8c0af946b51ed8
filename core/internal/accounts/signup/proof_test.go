package signup_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

func (w *world) wantText(got, part string) {
	w.T.Helper()
	if !strings.Contains(got, part) {
		w.T.Fatalf("%q lacks %q", got, part)
	}
}

// provenAccount signs up, and opens the verification link while logged in.
func (w *world) provenAccount(id, email string) {
	w.T.Helper()
	w.want("", w.signUp(id, email))
	_, err := w.DB.Signup().VerifyAs(w.T.Context(), client, user(ident.UserID(id)), w.token("verify", email))
	w.want("", err)
}

func TestService_MailboxOwnerGetsAFreshAccount(t *testing.T) {
	t.Parallel()
	const email = "ana@example.com"
	for _, state := range []string{"SELECT 1", "ALTER USER 'first' ACCOUNT LOCK", "DROP USER 'first'"} {
		w := openWithProviders(t, "", withGuests)
		w.verifiedAccount("first", email)
		factor := w.enrolled("first")
		w.Run(root, state)
		tokens, warning, err := w.DB.Signup().Exchange(t.Context(), client, nobody, w.ticket("one", person("ana", email, true)))
		ana := w.identify(tokens, err)
		w.wantText(warning, "without proving it")
		w.Want(root, string(ana.User.ID), "SELECT id FROM system.users WHERE email IS NOT NULL OR email_verified")
		w.awaitRows("first", "SELECT object FROM system.audit_log WHERE kind = 'RELEASE EMAIL'")
		if state == "SELECT 1" {
			w.refreshes("", factor.tokens.RefreshToken)
			if _, id := w.loggedIn(email, factor.recovery[0]); id.Caller != "first" {
				t.Errorf("the lost address and its password open %s", id.Caller)
			}
		}
	}
}

func TestService_PasswordKeepsAnUnprovenAccount(t *testing.T) {
	t.Parallel()
	const email = "ana@example.com"
	for _, byCode := range []bool{true, false} {
		w := openWithProviders(t, "", withGuests)
		w.verifiedAccount("ana", email)
		factor := w.enrolled("ana")
		code, ticket := w.newCode(email), w.ticket("one", person("1", email, true))
		try := func(want fault.Code, password, mfa string) auth.Tokens {
			t.Helper()
			if !byCode {
				ticket.AskPassword, ticket.Password, ticket.MFACode = true, password, mfa
				return w.exchange(want, nobody, ticket)
			}
			tokens, _, err := w.DB.Signup().SignInWithCode(t.Context(), client, nobody,
				wire.CodeConfirmRequest{Email: email, Code: code, AskPassword: true, Password: password, MFACode: mfa})
			w.want(want, err)
			return tokens
		}
		try(fault.PasswordRequired, "", "")
		try(fault.InvalidCredentials, newPassword, "")
		try(fault.MFARequired, password, "")
		if u := try("", password, factor.recovery[0]).User; u.ID != "ana" || u.EmailUnproven {
			t.Fatalf("got %+v", u)
		}
		w.refreshes("", factor.tokens.RefreshToken)
		w.loggedIn(email, factor.recovery[1])
		w.signInWith(fault.MFARequired, "two", person("1", email, true))
	}
}

func TestService_SecondLinkProvesTheAddress(t *testing.T) {
	t.Parallel()
	const email, unproven = "ana@example.com", "SELECT email_unproven FROM system.users WHERE id = 'ana'"
	w := openWithProviders(t, "", nil)
	w.verifiedAccount("ana", email)
	w.want("", w.DB.Signup().SendVerification(t.Context(), client, user("ana")))
	link := w.token("verify", email)
	for _, caller := range []ident.UserID{"", "eve", "ana"} {
		w.Want(root, "true", unproven)
		warnings, err := w.DB.Signup().VerifyAs(t.Context(), client, user(caller), link)
		if err != nil || (warnings == nil) != (caller == "ana") {
			t.Fatalf("as %q: %q, %v", caller, warnings, err)
		}
	}
	w.want(fault.InvalidCredentials, w.verify(link))
	w.Want(root, "false", unproven)
	w.opens("ana", "one", person("1", email, true))
}

func TestService_PreviousAddressEndsWithTheProofOfTheNewOne(t *testing.T) {
	t.Parallel()
	const previous, email = "job@example.com", "home@example.com"
	w := openWithProviders(t, "", withGuests)
	ana := w.identify(w.useCode(nobody, previous, w.newCode(previous)))
	w.want("", w.changeEmail(ana, email, ""))
	warnings, err := w.DB.Signup().VerifyAs(t.Context(), client, nobody, w.token("verify", email))
	w.want("", err)
	w.wantText(fmt.Sprint(warnings), "previous address still opens")
	w.nextMail(previous)
	w.signInWith(fault.AlreadyExists, "one", person("her successor", previous, true))
	w.identify(w.useCode(ana.id, email, w.newCode(email)))
	if w.identify(w.useCode(nobody, previous, w.newCode(previous))).User.ID == ana.User.ID {
		t.Error("the previous address still opens the account")
	}

	const third = "third@example.com"
	w.want("", w.changeEmail(ana, third, ""))
	w.want("", w.verify(w.token("verify", third)))
	w.nextMail(email)
	_, warnings, err = w.DB.Signup().ConfirmCode(t.Context(), client, nobody, third, w.newCode(third), "")
	w.want("", err)
	w.wantText(fmt.Sprint(warnings), "previous address still opens")
	w.Want(root, email, "SELECT email FROM system.users WHERE id = '"+string(ana.User.ID)+"'")
}

func TestService_FormerHolderCannotGuessTheOwnersPassword(t *testing.T) {
	t.Parallel()
	const email = "ana@example.com"
	w := openWithProviders(t, "", withGuests)
	w.verifiedAccount("eve", email)
	w.Run(root, "CREATE USER 'ana' WITH PASSWORD $1 EMAIL $2 VERIFIED", newPassword, email)
	for range 5 {
		w.want(fault.InvalidCredentials, w.login(email, "a wrong guess"))
		w.want("", w.login(email, password))
	}
	w.want(fault.AccountLocked, w.login(email, newPassword))
}

func TestService_ResetKeepsProvidersOnlyIfProven(t *testing.T) {
	t.Parallel()
	const email = "ana@example.com"
	for proven, warning := range map[bool]string{true: "still opens", false: "somebody else"} {
		w := openWithProviders(t, "", withGuests)
		if proven {
			w.provenAccount("first", email)
		} else {
			w.verifiedAccount("first", email)
		}
		login, other := w.identify(w.DB.Auth().Login(t.Context(), "first", password)), person("1", "other@example.com", true)
		w.linkWith("", login.id, password, "one", other)
		w.want("", w.requestReset(email))
		token := w.token("reset", email)
		if proven {
			_, err := w.DB.Signup().Reset(t.Context(), client, wire.ResetConfirmRequest{Token: token, Disown: true})
			w.want(fault.PermissionDenied, err)
		}
		warnings, err := w.DB.Signup().Reset(t.Context(), client, wire.ResetConfirmRequest{Token: token, Password: newPassword})
		w.want("", err)
		w.wantText(fmt.Sprint(warnings), warning)
		w.refreshes(fault.InvalidCredentials, login.RefreshToken)
		if opened := w.signInWith("", "one", other).User.ID; (opened == "first") != proven {
			t.Errorf("proven is %t, and the provider opens %s", proven, opened)
		}
		w.opens("first", "two", person("2", email, true))
	}
}

func TestService_DBAVouchesForAnAddress(t *testing.T) {
	t.Parallel()
	const email = "ana@example.com"
	w := openWithProviders(t, "", withGuests)
	w.verifiedAccount("eve", email)
	w.Fails(engine.Identity{Caller: "backend", Role: ident.RoleService}, fault.PermissionDenied, "CREATE USER 'ana' EMAIL $1 VERIFIED", email)
	w.Fails(user("eve"), fault.PermissionDenied, "ALTER USER 'eve' SET EMAIL $1 VERIFIED", email)
	w.Fails(root, fault.InvalidParameter, "CREATE USER 'ana' EMAIL '' VERIFIED")
	w.wantText(w.Run(root, "CREATE USER 'ana' EMAIL $1 VERIFIED PASSWORD $2", email, newPassword).Message, "user eve")
	w.Fails(root, fault.AlreadyExists, "ALTER USER 'eve' SET EMAIL $1 VERIFIED", email)
	w.Run(root, "ALTER USER 'ana' SET EMAIL 'Ana@example.com'; ALTER USER 'ana' SET EMAIL 'ana@example.com'")
	w.opens("ana", "one", person("1", email, true))
	w.identify(w.useCode(nobody, email, w.newCode(email)))
	w.want("", w.login(email, newPassword))
	w.want("", w.requestReset(email))
	warnings, err := w.DB.Signup().Reset(t.Context(), client, wire.ResetConfirmRequest{Token: w.token("reset", email), Password: password})
	w.want("", err)
	w.wantText(fmt.Sprint(warnings), "different passwords")
	w.wantText(w.Run(root, "ALTER USER 'ana' SET EMAIL 'new@example.com'").Message, "add VERIFIED")
	w.Run(root, "ALTER USER 'ana' SET EMAIL 'new@example.com' VERIFIED")
	w.opens("ana", "two", person("1", "new@example.com", true))
}

func TestService_LookalikeAddressesOpenNoAccount(t *testing.T) {
	t.Parallel()
	w := openWithProviders(t, "", withGuests)
	for email, lookalike := range map[string]string{
		"kk@example.com": "\u212ak@example.com", "åsa@example.com": "\u212bsa@example.com",
		"kö@example.com": "\u212aö@example.com",
	} {
		w.refusesCode(email, w.newCode(lookalike))
		w.identify(w.useCode(nobody, email, w.newCode(email)))
		w.signInWith(fault.AlreadyExists, "one", person("1", lookalike, true))
	}
}

func TestService_CodeWarnsOfAnotherAccount(t *testing.T) {
	t.Parallel()
	const email = "ana@example.com"
	w := open(t, "", withGuests)
	w.want("", w.signUp("ana", ""))
	_, warnings, err := w.DB.Signup().ConfirmCode(t.Context(), client, user("ana"), email, w.newCode(email), "")
	w.want("", err)
	w.wantText(fmt.Sprint(warnings), "rows of ana were not moved")
}

func TestService_GuestKeepsItsOnlyCredential(t *testing.T) {
	t.Parallel()
	w := open(t, "", withGuests)
	guest, late, dropped := w.newGuest(), w.newGuest(), w.newGuest()
	run := func(g loggedIn, sql string) string { return w.Run(root, sql, string(g.id.Caller)).Message }
	for _, g := range []loggedIn{guest, late, dropped} {
		run(g, "ALTER USER $1 ACCOUNT LOCK")
	}
	w.refreshes(fault.AccountSuspended, guest.RefreshToken)
	run(guest, "ALTER USER $1 ACCOUNT UNLOCK")
	run(guest, "ALTER USER $1 SET ROLE user")
	w.Fails(root, fault.InvalidParameter, "ALTER USER $1 SET ROLE dba", string(guest.id.Caller))
	w.identify(w.upgrade(w.identify(w.refresh(guest)), "ana@example.com"))

	run(dropped, "DROP USER $1")
	w.wantText(run(dropped, "RESTORE USER $1"), "no longer work")
	run(dropped, "ALTER USER $1 ACCOUNT UNLOCK")
	w.refreshes(fault.InvalidCredentials, dropped.RefreshToken)
	run(dropped, "ALTER USER $1 SET PASSWORD 'long enough'")

	w.advance(100 * day)
	w.want("", w.DB.Signup().ExpireGuest(t.Context(), late.id.Caller))
	if due := w.dueGuests(); len(due) > 0 {
		t.Fatalf("%v expired while suspended", due)
	}
	w.wantText(run(late, "ALTER USER $1 ACCOUNT UNLOCK"), "no longer work")
	if w.advance(29 * day); len(w.dueGuests()) > 0 {
		t.Error("the guest expired soon after its suspension")
	}
}
