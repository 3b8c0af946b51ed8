package signup_test

import (
	"archive/zip"
	"bytes"
	"io/fs"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit/issuertest"
)

var person = issuertest.Person

// providerWorld has the providers one and two.
type providerWorld struct {
	*world
	providers map[string]*issuertest.SignIn
}

func openWithProviders(t *testing.T, dir string, change func(*engine.Options)) *providerWorld {
	t.Helper()
	w := &providerWorld{providers: map[string]*issuertest.SignIn{
		"one": issuertest.StartSignIn(t, "oidc"), "two": issuertest.StartSignIn(t, "oidc"),
	}}
	w.world = open(t, dir, func(o *engine.Options) {
		o.Signup.RedirectURLs = []string{issuertest.AppURL}
		for _, name := range []string{"one", "two"} {
			o.Signup.OAuth = append(o.Signup.OAuth, engine.OAuthProvider{Name: name, Provider: "oidc",
				Issuer: w.providers[name].URL, ClientID: issuertest.ClientID, ClientSecret: issuertest.ClientSecret})
		}
		if change != nil {
			change(o)
		}
	})
	return w
}

// startSignIn returns a function that finishes one sign-in, and returns the fragment for the app.
func (w *providerWorld) startSignIn(name string, query url.Values) func(issuertest.User) string {
	w.T.Helper()
	query.Set("redirect_to", issuertest.AppURL)
	location, cookie, err := w.DB.Signup().StartSignIn(w.T.Context(), name, "http://localhost/callback", query)
	w.want("", err)
	return func(u issuertest.User) string {
		w.T.Helper()
		response, err := w.providers[name].Authorize(location, u)
		w.want("", err)
		end, _, err := w.DB.Signup().FinishSignIn(w.T.Context(), client, name, response, []*http.Cookie{cookie})
		w.want("", err)
		return strings.TrimPrefix(strings.TrimPrefix(end, issuertest.AppURL+"#"), "kalam_ticket=")
	}
}

func (w *providerWorld) ticket(name string, u issuertest.User) wire.ExchangeRequest {
	w.T.Helper()
	finish := w.startSignIn(name, url.Values{"code_challenge": {issuertest.Challenge}})
	return wire.ExchangeRequest{Ticket: finish(u), Verifier: issuertest.Verifier}
}

func (w *providerWorld) exchange(code fault.Code, id engine.Identity, req wire.ExchangeRequest) auth.Tokens {
	w.T.Helper()
	tokens, _, err := w.DB.Signup().Exchange(w.T.Context(), client, id, req)
	w.want(code, err)
	return tokens
}

func (w *providerWorld) signInWith(code fault.Code, name string, u issuertest.User) auth.Tokens {
	w.T.Helper()
	return w.exchange(code, engine.Identity{}, w.ticket(name, u))
}

func (w *providerWorld) opens(want ident.UserID, name string, u issuertest.User) {
	w.T.Helper()
	if got := w.signInWith("", name, u).User.ID; got != want {
		w.T.Fatalf("%v signed in as %s, want %s", u, got, want)
	}
}

func (w *providerWorld) bearerOf(tokens auth.Tokens) engine.Identity {
	w.T.Helper()
	id, err := w.DB.Auth().Verify(w.T.Context(), tokens.AccessToken)
	w.want("", err)
	return id
}

func (w *providerWorld) linkWith(code fault.Code, id engine.Identity, password, name string, u issuertest.User) {
	w.T.Helper()
	req := w.ticket(name, u)
	req.Link, req.Password = true, password
	w.exchange(code, id, req)
}

func (w *providerWorld) unlinkFrom(code fault.Code, id engine.Identity, password, name string) {
	w.T.Helper()
	w.want(code, w.DB.Signup().Unlink(w.T.Context(), client, id, wire.UnlinkRequest{Name: name, Password: password}))
}

func (w *providerWorld) verifiedAccount(id, email string) {
	w.T.Helper()
	w.want("", w.signUp(id, email))
	w.want("", w.verify(w.token("verify", email)))
}

func TestService_Exchange_newAccounts(t *testing.T) {
	t.Parallel()
	w := openWithProviders(t, "", func(o *engine.Options) { o.Signup.PerHour = 3 })
	ana := w.signInWith("", "one", person("1", "ana@example.com", true)).User
	if ana.Role != ident.RoleUser || ana.Email != "ana@example.com" || !ana.EmailVerified {
		t.Errorf("the account is %+v", ana)
	}
	w.opens(ana.ID, "one", person("1", "changed@example.com", false))
	w.Want(root, "1", "SELECT COUNT(*) FROM system.audit_log WHERE kind = 'SIGN UP'")

	// The same subject at another issuer is someone else, and can't reserve an address.
	if other := w.signInWith("", "two", person("1", "ben@example.com", false)).User; other.ID == ana.ID || other.Email != "" {
		t.Errorf("the account is %+v", other)
	}
	w.want("", w.signUp("ben", "ben@example.com"))
	w.signInWith(fault.RateLimitExceeded, "one", person("2", "", false))
	w.opens(ana.ID, "one", person("1", "ana@example.com", true))

	finish, before := w.startSignIn("two", url.Values{}), w.providers["two"].TokenRequests()
	for range 70 {
		finish(person("3", "c@example.com", true))
	}
	if n := w.providers["two"].TokenRequests() - before; n > 60 {
		t.Errorf("a flood of callbacks caused %d requests", n)
	}
}

func TestService_Exchange_isSingleUse(t *testing.T) {
	t.Parallel()
	w := openWithProviders(t, t.TempDir(), nil)
	ana, ben := person("1", "ana@example.com", true), person("2", "ben@example.com", true)
	race := func(requests ...wire.ExchangeRequest) (successes int) {
		errs := make([]error, len(requests))
		var wg sync.WaitGroup
		for i, req := range requests {
			wg.Go(func() { _, _, errs[i] = w.DB.Signup().Exchange(t.Context(), client, engine.Identity{}, req) })
		}
		wg.Wait()
		for _, err := range errs {
			if err == nil {
				successes++
			}
		}
		return successes
	}
	for range 2 { // for a new account, and for an existing one
		if req := w.ticket("one", ana); race(req, req, req, req) != 1 {
			t.Error("a ticket must work exactly once")
		}
	}
	if n := race(w.ticket("one", ben), w.ticket("one", ben), w.ticket("one", ben)); n != 3 {
		t.Errorf("%d of 3 tabs signed in", n)
	}
	w.Want(root, "2", "SELECT COUNT(*) FROM system.users WHERE role = 'user'")

	finish := w.startSignIn("one", url.Values{})
	first, second := finish(ana), finish(person("3", "eve@example.com", true))
	w.exchange("", engine.Identity{}, wire.ExchangeRequest{Ticket: first})
	w.Close()
	w.Open()
	w.exchange(fault.InvalidCredentials, engine.Identity{}, wire.ExchangeRequest{Ticket: first})
	w.exchange(fault.InvalidCredentials, engine.Identity{}, wire.ExchangeRequest{Ticket: second})
	if fragment := finish(ana); !strings.Contains(fragment, "already%20been%20used") {
		t.Errorf("a used state returned %s", fragment)
	}
	w.advance(25 * time.Minute)
	if used := w.signInWith("", "one", ana).User.Identities.Used; len(used) != 1 {
		t.Errorf("the account remembers %v", used)
	}
}

func TestService_Exchange_sameAddress(t *testing.T) {
	t.Parallel()
	w := openWithProviders(t, "", nil)
	w.provenAccount("ana", "ana@example.com")
	w.verifiedAccount("dba", "dba@example.com")
	w.verifiedAccount("key", "key@example.com")
	w.want("", w.signUp("ben", "ben@example.com"))
	w.Run(root, "ALTER USER 'dba' SET ROLE dba")
	w.Run(root, "ALTER USER 'key' SET API KEY")
	w.signInWith(fault.AlreadyExists, "one", person("1", "ana@example.com", false))
	w.signInWith(fault.AlreadyExists, "one", person("1", "ben@example.com", false))
	for _, email := range []string{"dba@example.com", "key@example.com"} {
		w.signInWith(fault.AlreadyExists, "one", person("1", email, true))
	}
	w.Want(root, "5", "SELECT COUNT(*) FROM system.users")

	w.opens("ana", "one", person("1", "Ana@example.com", true))
	w.Want(root, "ana", "SELECT actor FROM system.audit_log WHERE kind = 'LINK IDENTITY'")
	w.signInWith(fault.AlreadyExists, "one", person("her successor", "ana@example.com", true))

	// What she has unlinked stays so until she links it herself.
	tokens, err := w.DB.Auth().Login(t.Context(), "ana", password)
	w.want("", err)
	w.unlinkFrom(fault.InvalidCredentials, w.bearerOf(tokens), "not her password", "one")
	w.unlinkFrom("", w.bearerOf(tokens), password, "one")
	w.signInWith(fault.AlreadyExists, "one", person("1", "ana@example.com", true))
	w.linkWith("", w.bearerOf(tokens), password, "one", person("1", "ana@example.com", true))
	w.opens("ana", "one", person("1", "ana@example.com", true))
}

func TestService_Exchange_link(t *testing.T) {
	t.Parallel()
	w := openWithProviders(t, "", nil)
	tokens, _, err := w.DB.Signup().SignUp(t.Context(), client, "ana", password, "ana@example.com")
	w.want("", err)
	ana, hers := w.bearerOf(tokens), person("1", "other@example.com", false)
	unbound := w.startSignIn("one", url.Values{})(hers)
	w.exchange(fault.InvalidParameter, ana, wire.ExchangeRequest{Ticket: unbound, Link: true, Password: password})
	req := w.ticket("one", hers)
	req.Link = true
	w.exchange(fault.InvalidCredentials, ana, req)
	req.Password = password
	if u := w.exchange("", ana, req).User; u.ID != "ana" || u.Email != "ana@example.com" || u.EmailVerified {
		t.Errorf("the account is %+v", u)
	}
	w.opens("ana", "one", hers)
	w.linkWith(fault.AlreadyExists, ana, password, "one", person("2", "x@example.com", true))

	// Without link, a bearer adds nothing to its account.
	ben := w.bearerOf(w.exchange("", ana, w.ticket("two", person("2", "ben@example.com", true))))
	w.linkWith(fault.AlreadyExists, ana, password, "two", person("2", "ben@example.com", true))
	w.linkWith(fault.AlreadyExists, ben, "", "one", hers)
	list, err := w.DB.Signup().Providers(t.Context(), ben.Caller)
	if err != nil || len(list) != 2 || list[0].Linked || !list[1].Linked {
		t.Errorf("ben's providers are %v, %v", list, err)
	}
	w.unlinkFrom(fault.NotFound, ben, "", "one")
	w.unlinkFrom(fault.InUse, ben, "", "two")
	w.linkWith("", ben, "", "one", person("3", "ben@example.com", true))
	w.unlinkFrom("", ben, "", "two")
	w.advance(11 * time.Minute)
	w.linkWith(fault.PermissionDenied, ben, "", "two", person("2", "ben@example.com", true))

	// The owner of the address takes the account over, and the earlier holder's identity goes.
	w.token("verify", "ana@example.com")
	w.want("", w.requestReset("ana@example.com"))
	w.want("", w.confirm(w.token("reset", "ana@example.com"), newPassword))
	if got := w.signInWith("", "one", hers).User.ID; got == "ana" {
		t.Error("an identity outlived the reset of an unverified account")
	}
}

func TestService_Exchange_removedAccounts(t *testing.T) {
	t.Parallel()
	w := openWithProviders(t, t.TempDir(), nil)
	ana := person("subject-of-ana", "ana@example.com", true)
	id := w.signInWith("", "one", ana).User.ID
	var export bytes.Buffer
	w.want("", w.DB.Owners().Write(t.Context(), id, &export))
	archive, err := zip.NewReader(bytes.NewReader(export.Bytes()), int64(export.Len()))
	w.want("", err)
	if text, err := fs.ReadFile(archive, "linked_providers.ndjson"); !bytes.Contains(text, []byte(`"subject":"subject-of-ana"`)) {
		t.Errorf("the export has %q, %v", text, err)
	}

	w.Run(root, "DROP USER ?", string(id))
	w.signInWith(fault.PermissionDenied, "one", ana)
	w.signInWith(fault.PermissionDenied, "two", ana)
	w.Run(root, "RESTORE USER ?", string(id))
	w.opens(id, "one", ana)

	storage := "CREATE STORAGE safe TYPE filesystem WITH (uri = '" + t.TempDir() + "')"
	w.Run(root, storage)
	w.Chat()
	w.complete("BACKUP DATABASE TO STORAGE 'safe' PATH 'all'")
	restored := &providerWorld{providers: w.providers}
	restored.world = open(t, t.TempDir(), func(o *engine.Options) {
		// The providers have swapped their names.
		o.Signup.RedirectURLs, o.Signup.OAuth = []string{issuertest.AppURL}, nil
		restored.providers = map[string]*issuertest.SignIn{"one": w.providers["two"], "two": w.providers["one"]}
		for name, p := range restored.providers {
			o.Signup.OAuth = append(o.Signup.OAuth, engine.OAuthProvider{Name: name, Provider: "oidc", Issuer: p.URL,
				ClientID: issuertest.ClientID, ClientSecret: issuertest.ClientSecret})
		}
	})
	restored.Run(root, storage)
	restored.complete("RESTORE DATABASE FROM STORAGE 'safe' PATH 'all'")
	restored.opens(id, "two", ana)
	if restored.signInWith("", "one", person("subject-of-ana", "x@example.com", true)).User.ID == id {
		t.Error("another issuer under the provider's old name opened the account")
	}

	w.Run(root, "ERASE USER ?", string(id))
	if w.signInWith("", "one", ana).User.ID == id {
		t.Error("an erased account was opened")
	}
}

func TestService_Exchange_secondFactorAndSuspension(t *testing.T) {
	t.Parallel()
	w := openWithProviders(t, "", nil)
	w.provenAccount("ana", "ana@example.com")
	enrolled, ana := w.enrolled("ana"), person("1", "ana@example.com", true)
	const linked = "SELECT providers FROM system.users WHERE id = 'ana'"
	for i := range 2 { // by her address, and then by her identity
		req, before := w.ticket("one", ana), w.Rows(root, linked)
		w.exchange(fault.MFARequired, engine.Identity{}, req)
		req.MFACode = "not a code"
		w.exchange(fault.InvalidCredentials, engine.Identity{}, req)
		w.Want(root, before, linked)
		req.MFACode = enrolled.recovery[i]
		w.Want(w.bearerOf(w.exchange("", engine.Identity{}, req)), "true", "SELECT MFA_VERIFIED()")
		w.Want(root, "one", linked)
	}
	w.linkWith(fault.MFARequired, w.bearerOf(enrolled.tokens), password, "two", ana)
	w.unlinkFrom(fault.MFARequired, w.bearerOf(enrolled.tokens), password, "one")
	w.Run(root, "ALTER USER 'ana' ACCOUNT LOCK")
	w.signInWith(fault.AccountSuspended, "one", ana)
	w.signInWith(fault.AccountSuspended, "two", ana)
	w.Want(root, "one", linked)
}

func TestService_Exchange_guests(t *testing.T) {
	t.Parallel()
	w := openWithProviders(t, "", func(o *engine.Options) { o.Signup.Guests = true })
	w.Run(root, "CREATE NAMESPACE app; CREATE USER TABLE app.notes (id INT PRIMARY KEY)")
	newGuest := func() (auth.Tokens, engine.Identity) {
		tokens, err := w.DB.Signup().CreateGuest(t.Context(), client)
		w.want("", err)
		return tokens, w.bearerOf(tokens)
	}
	ana := person("1", "ana@example.com", true)
	before, guest := newGuest()
	w.Run(guest, "INSERT INTO app.notes VALUES (7)")
	w.exchange(fault.InvalidParameter, guest, wire.ExchangeRequest{Ticket: w.startSignIn("one", url.Values{})(ana)})
	after := w.exchange("", guest, w.ticket("one", ana))
	if u := after.User; u.ID != guest.Caller || u.Guest != nil || !u.EmailVerified {
		t.Errorf("the account is %+v", u)
	}
	w.Want(w.bearerOf(after), "7", "SELECT id FROM app.notes")
	w.refreshes(fault.InvalidCredentials, before.RefreshToken)
	w.Want(root, string(guest.Caller), "SELECT actor FROM system.audit_log WHERE kind = 'UPGRADE GUEST'")

	_, second := newGuest()
	w.linkWith(fault.AlreadyExists, second, "", "one", ana)
	w.exchange(fault.AlreadyExists, second, w.ticket("two", person("1", "ana@example.com", false)))
	for _, name := range []string{"one", "two"} { // by her identity, and by her address
		tokens, warning, err := w.DB.Signup().Exchange(t.Context(), client, second, w.ticket(name, ana))
		if err != nil || tokens.User.ID != guest.Caller || !strings.Contains(warning, "not moved") {
			t.Errorf("got %s, %q, %v", tokens.User.ID, warning, err)
		}
	}
	w.Want(second, "true", "SELECT IS_GUEST()")
	w.want("", w.DB.Auth().LogoutEverywhere(t.Context(), second))
	w.exchange(fault.InvalidCredentials, second, w.ticket("one", person("2", "ben@example.com", true)))
}
