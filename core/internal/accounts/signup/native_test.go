package signup_test

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit/issuertest"
)

// nativeWorld also has the providers apple and google, which accept an app's ID tokens.
type nativeWorld struct {
	*providerWorld
	apple *issuertest.Apple
}

func openNative(t *testing.T, dir string, apple *issuertest.Apple, change func(*engine.Options)) *nativeWorld {
	t.Helper()
	google := issuertest.StartSignIn(t, "google")
	w := openWithProviders(t, dir, func(o *engine.Options) {
		o.Signup.OAuth = append(o.Signup.OAuth, engine.OAuthProvider{
			Name: "apple", Provider: "apple", Issuer: apple.URL, ClientID: issuertest.ClientID,
			NativeClientIDs: issuertest.NativeClientID, TeamID: issuertest.AppleTeamID,
			KeyID: issuertest.AppleKeyID, PrivateKey: apple.PrivateKey,
		}, engine.OAuthProvider{
			Name: "google", Provider: "google", Issuer: google.URL, ClientID: issuertest.ClientID,
			ClientSecret: issuertest.ClientSecret, NativeClientIDs: issuertest.NativeClientID + " " + issuertest.ClientID,
		})
		if change != nil {
			change(o)
		}
	})
	w.providers["apple"], w.providers["google"] = apple.SignIn, google
	return &nativeWorld{w, apple}
}

// native returns an app's request, with a code if the provider is apple.
func (w *nativeWorld) native(name string, u issuertest.User) wire.ExchangeRequest {
	req := wire.ExchangeRequest{Provider: name, Nonce: rand.Text()}
	var code string
	if req.IDToken, code = w.providers[name].Native(u, req.Nonce); name == "apple" {
		req.AuthorizationCode = code
	}
	return req
}

func TestService_Exchange_nativeOpensTheWebsAccount(t *testing.T) {
	t.Parallel()
	w := openNative(t, "", issuertest.StartApple(t), nil)
	for name, claims := range map[string]issuertest.Object{
		"an iPhone": {},
		"Android":   {"aud": issuertest.ClientID, "azp": "the Android client"},
		"bare iss":  {"iss": strings.TrimPrefix(w.providers["google"].URL, "http://")},
	} {
		web := w.signInWith("", "google", person(name, "", false)).User.ID
		claims["sub"] = name
		if got := w.exchange("", nobody, w.native("google", issuertest.User{Claims: claims})).User.ID; got != web {
			t.Errorf("%s opened %s, want %s", name, got, web)
		}
	}
	const relay = "x7k2@privaterelay.appleid.com"
	hidden := issuertest.User{Claims: issuertest.Object{"sub": "1", "email": relay, "email_verified": "true", "is_private_email": "true"}}
	u := w.exchange("", nobody, w.native("apple", hidden)).User
	if u.Email != relay || !u.EmailVerified {
		t.Errorf("the account is %+v", u)
	}
	w.opens(u.ID, "apple", hidden)

	// Google does not vouch for an address that it does not host, and "false" is false.
	w.provenAccount("ana", "ana@example.com")
	w.exchange(fault.AlreadyExists, nobody, w.native("google", person("2", "ana@example.com", true)))
	w.exchange(fault.AlreadyExists, nobody, w.native("apple",
		issuertest.User{Claims: issuertest.Object{"sub": "2", "email": "ana@example.com", "email_verified": "false"}}))
	if got := w.exchange("", nobody, w.native("apple", person("2", "ana@example.com", true))).User.ID; got != "ana" {
		t.Errorf("a proven address opened %s", got)
	}
}

func TestService_Exchange_nativeRefusals(t *testing.T) {
	t.Parallel()
	w := openNative(t, "", issuertest.StartApple(t), nil)
	now := time.Now().Unix()
	for part, claims := range map[string]issuertest.Object{
		"aud claim":   {"aud": issuertest.ClientID},
		"azp claim":   {"azp": "another app"},
		"iss claim":   {"iss": w.providers["google"].URL},
		"nonce claim": {"nonce": nil},
		"has expired": {"exp": now - 600},
		"too old":     {"iat": now - 16*60},
		"is missing":  {"iat": nil},
	} {
		claims["sub"] = "1"
		_, _, err := w.DB.Signup().Exchange(t.Context(), client, nobody, w.native("apple", issuertest.User{Claims: claims}))
		if !fault.Is(err, fault.InvalidCredentials) || !strings.Contains(err.Error(), part) {
			t.Errorf("%v: got %v, want %q", claims, err, part)
		}
	}
	ana := person("1", "", false)
	refused := func(code fault.Code, name string, change func(*wire.ExchangeRequest)) {
		t.Helper()
		req := w.native(name, ana)
		change(&req)
		w.exchange(code, nobody, req)
	}
	refused(fault.InvalidCredentials, "apple", func(r *wire.ExchangeRequest) { // all that the token reveals
		sum := sha256.Sum256([]byte(r.Nonce))
		r.Nonce = hex.EncodeToString(sum[:])
	})
	refused(fault.InvalidCredentials, "google", func(r *wire.ExchangeRequest) { r.Provider = "apple" })
	refused(fault.InvalidCredentials, "apple", func(r *wire.ExchangeRequest) { r.IDToken = "a.b.c" })
	refused(fault.InvalidCredentials, "apple", func(r *wire.ExchangeRequest) { r.AuthorizationCode = "unknown" })
	refused(fault.InvalidCredentials, "apple", func(r *wire.ExchangeRequest) {
		r.AuthorizationCode = w.native("apple", person("2", "", false)).AuthorizationCode
	})
	refused(fault.InvalidParameter, "google", func(r *wire.ExchangeRequest) {
		r.Nonce = r.Nonce[:15]
		r.IDToken, _ = w.providers["google"].Native(ana, r.Nonce)
	})
	refused(fault.PermissionDenied, "one", func(*wire.ExchangeRequest) {})
	refused(fault.NotFound, "apple", func(r *wire.ExchangeRequest) { r.Provider = "other" })
	refused(fault.InvalidParameter, "google", func(r *wire.ExchangeRequest) { r.AuthorizationCode = "x" })
	refused(fault.InvalidParameter, "apple", func(r *wire.ExchangeRequest) { r.GivenName = "a\nb" })
	w.Want(root, "0", "SELECT COUNT(*) FROM system.users WHERE role = 'user'")
}

func TestService_Exchange_nativeIsLimited(t *testing.T) {
	t.Parallel()
	w := openNative(t, "", issuertest.StartApple(t), func(o *engine.Options) { o.Signup.PerHour = 1 })
	w.exchange("", nobody, w.native("google", person("1", "", false)))
	w.exchange(fault.RateLimitExceeded, nobody, w.native("google", person("2", "", false)))
	for range 18 {
		w.exchange(fault.InvalidCredentials, nobody, wire.ExchangeRequest{Provider: "google", IDToken: "x", Nonce: rand.Text()})
	}
	w.exchange(fault.RateLimitExceeded, nobody, w.native("google", person("1", "", false)))
}

func TestService_Exchange_nativeIsSingleUse(t *testing.T) {
	t.Parallel()
	w := openNative(t, t.TempDir(), issuertest.StartApple(t), nil)
	ana := person("1", "", false)
	var req wire.ExchangeRequest
	for range 2 { // for a new account, and for an existing one
		req = w.native("google", ana)
		var successes atomic.Int32
		var wg sync.WaitGroup
		for range 4 {
			wg.Go(func() {
				if _, _, err := w.DB.Signup().Exchange(t.Context(), client, nobody, req); err == nil {
					successes.Add(1)
				}
			})
		}
		if wg.Wait(); successes.Load() != 1 {
			t.Errorf("a token worked %d times", successes.Load())
		}
	}
	w.Close()
	w.Open()
	w.exchange(fault.InvalidCredentials, nobody, req)

	ticket := w.ticket("google", ana)
	id := w.bearerOf(w.exchange("", nobody, ticket))
	w.eraseSelf(id)
	w.Close()
	w.Open()
	w.exchange(fault.InvalidCredentials, nobody, req)
	w.exchange(fault.InvalidCredentials, nobody, ticket)
	if again := w.exchange("", nobody, w.native("google", ana)).User.ID; again == id.Caller {
		t.Error("the erased account was opened")
	}

	removeUsed := func() int {
		for _, entry := range w.DB.Signup().Entries() {
			w.want("", entry.Run(t.Context()))
		}
		return w.countDocuments("sign_in.")
	}
	if n := removeUsed(); n != 3 {
		t.Errorf("%d used sign-ins are stored, want 3", n)
	}
	w.advance(25 * time.Minute)
	if n := removeUsed(); n != 0 {
		t.Errorf("%d expired sign-ins are stored", n)
	}
	w.exchange(fault.InvalidCredentials, nobody, req)
}

func TestService_Exchange_nativeCanBeRepeatedAfterARefusal(t *testing.T) {
	t.Parallel()
	w := openNative(t, "", issuertest.StartApple(t), func(o *engine.Options) {
		withGuests(o)
		o.Signup.OnSignIn = "app.p"
	})
	w.Run(root, `CREATE NAMESPACE app; CREATE SHARED TABLE app.closed (id INT PRIMARY KEY);
		CREATE TABLE app.log (id BIGINT PRIMARY KEY DEFAULT SNOWFLAKE_ID(), entry TEXT);
		CREATE PROCEDURE app.p(s JSON) DO (
			INSERT INTO @user(s->>'$.user').log (entry) VALUES (CONCAT_WS(',', s->>'$.method', s->>'$.claims.name'));
			RAISE 'we are closed' WHEN EXISTS (SELECT 1 FROM closed))`)
	guest, req := w.newGuest(), w.native("apple", person("1", "", false))
	req.GivenName, req.FamilyName = "Ben", "Ito"
	w.apple.Down.Store(true)
	w.exchange(fault.IssuerUnavailable, guest.id, req)
	w.apple.Down.Store(false)
	w.Run(root, "INSERT INTO app.closed VALUES (1)")
	w.exchange(fault.Raised, guest.id, req)
	w.Run(root, "DELETE FROM app.closed WHERE id = 1")
	ben := w.bearerOf(w.exchange("", guest.id, req))
	if ben.Caller != guest.id.Caller {
		t.Errorf("the guest became %s", ben.Caller)
	}
	w.Want(ben, "oauth:apple,Ben Ito", lastSignIn)
	w.eraseSelf(ben)
	w.awaitRevoked("1")
	w.eraseSelf(w.newGuest().id)

	enrolled := w.enrolled("ana")
	link := w.native("google", person("2", "", false))
	link.Link, link.Password = true, password
	w.exchange(fault.MFARequired, w.bearerOf(enrolled.tokens), link)
	link.MFACode = enrolled.recovery[0]
	w.exchange("", w.bearerOf(enrolled.tokens), link)

	link = w.native("apple", person("2", "", false))
	link.Link, link.Password, link.MFACode = true, password, enrolled.recovery[1]
	w.exchange("", w.bearerOf(enrolled.tokens), link)
	req, before := w.native("apple", person("2", "", false)), w.apple.TokenRequests()
	w.exchange(fault.MFARequired, nobody, req)
	if w.apple.TokenRequests() != before {
		t.Error("the code was used up, so another node could not take the repeated request")
	}
	req.MFACode = enrolled.recovery[2]
	w.Want(w.bearerOf(w.exchange("", nobody, req)), "true", "SELECT MFA_VERIFIED()")
}
