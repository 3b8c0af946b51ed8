package auth_test

import (
	"encoding/json"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/internal/issuer"
	"github.com/kalamdb/kalamdb-go/internal/testkit/issuertest"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// wantEmail uses a token, and checks its account's address and whether that is verified.
func (w *world) wantEmail(t *testing.T, token, want string) {
	t.Helper()
	u, err := w.User(t.Context(), w.mustVerify(t, token).Caller)
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(u.Email, " ", u.EmailVerified); got != want {
		t.Errorf("the account has %q, want %q", got, want)
	}
}

func TestService_AccountFollowsItsProvidersAddress(t *testing.T) {
	t.Parallel()
	p := issuertest.Start(t, "EdDSA")
	w := newWorld(t).trust(t, p)
	next := func(email, verified any) string {
		w.now = w.now.Add(time.Second)
		return p.Token("ana", issuertest.Object{"email": email, "email_verified": verified})
	}
	unverified := next("a@example.com", false)
	w.wantEmail(t, unverified, " false")
	first := next("a@example.com", true)
	w.wantEmail(t, first, "a@example.com true")

	flagless, again := next("a@example.com", nil), next("a@example.com", true)
	w.wantEmail(t, flagless, "a@example.com true")
	w.wantEmail(t, again, "a@example.com true")
	_, before, _ := w.accounts.Account("idp:ana")
	for _, token := range []string{unverified, next(nil, nil), first, flagless, again} {
		w.wantEmail(t, token, "a@example.com true")
	}
	if _, after, _ := w.accounts.Account("idp:ana"); after != before {
		t.Error("a used token, or one without an address, changed the account")
	}

	w.wantEmail(t, next("b@example.com", false), " false")
	w.wantEmail(t, next("b@example.com", "true"), "b@example.com true")
	w.wantEmail(t, first, "b@example.com true")
	w.wantEmail(t, next("b@example.com", false), "b@example.com false")
	w.wantEmail(t, next("c@example.com", nil), "c@example.com false")

	w.alter(t, "idp:ana", func(u *ddl.User) { u.EmailVerified = true }) // by a mailed link
	w.wantEmail(t, next("c@example.com", false), "c@example.com true")
	w.alter(t, "idp:ana", func(u *ddl.User) { u.Email, u.EmailVerified = "dba@example.com", false })
	w.wantEmail(t, next("c@example.com", nil), "dba@example.com false")
	w.wantEmail(t, next("d@example.com", true), "d@example.com true")

	const routed = "e%other.test@example.com"
	w.wantEmail(t, next(routed, true), " false")
	w.alter(t, "idp:ana", func(u *ddl.User) { u.Email, u.EmailVerified = routed, true }) // as release 0.5 stored it
	w.wantEmail(t, next(routed, true), routed+" true")
}

func TestService_AccountOfRelease03FollowsItsProvider(t *testing.T) {
	t.Parallel()
	p := issuertest.Start(t, "EdDSA")
	w := newWorld(t).trust(t, p)
	for sub, c := range map[string]struct {
		changes int64
		want    string
	}{"stale": {0, "new@example.com true"}, "set by a dba": {1, "old@example.com false"}} {
		w.alter(t, w.mustVerify(t, p.Token(sub, nil)).Caller, func(u *ddl.User) { u.Email, u.EmailChanges = "old@example.com", c.changes })
		w.wantEmail(t, p.Token(sub, issuertest.Object{"email": "new@example.com", "email_verified": true}), c.want)
	}
}

func TestService_OwnServiceCanVerifyAnAddress(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.wantEmail(t, w.foreign(t, "app:1", map[string]any{"email": "a@example.com"}), "a@example.com false")
	w.wantEmail(t, w.foreign(t, "app:1", map[string]any{"email": "b@example.com"}), "a@example.com false")
	verified := map[string]any{"email": "b@example.com", "email_verified": true}
	w.wantEmail(t, w.foreign(t, "app:1", verified), "b@example.com true")
	w.add(t, "ben", ident.RoleUser)
	w.alter(t, "ben", func(u *ddl.User) { u.Secret = "a hash" })
	w.wantEmail(t, w.foreign(t, "ben", verified), " false")
}

func TestService_SignInAtEntraAfterALogoutEverywhere(t *testing.T) {
	t.Parallel()
	for host, backdating := range map[string]int64{
		"login.microsoftonline.com": 300, "login.microsoftonline.us": 300, "sts.chinacloudapi.cn": 300,
		"tenant.ciamlogin.com": 300, "tenant.b2clogin.com": 0, "notciamlogin.com": 0,
	} {
		t.Run(host, func(t *testing.T) { signInAfterLogout(t, "https://"+host+"/tenant/v2.0", backdating) })
	}
}

func signInAfterLogout(t *testing.T, iss string, backdating int64) {
	p, w := issuertest.Start(t, "RS256"), newWorld(t)
	p.Now = func() time.Time { return w.now }
	v, err := issuer.New(t.Context(), issuer.Options{Now: p.Now, Issuers: []auth.Issuer{
		{Name: "entra", Issuer: iss, JWKSURL: p.URL + issuertest.KeysPath, Audience: []string{issuertest.Audience}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(v.Close)
	w = w.with(t, auth.Options{Issuers: v})
	token := func(device string, backdated int64) string {
		return p.Token("ana", issuertest.Object{"iss": iss, "sid": device, "iat": w.now.Unix() - backdated})
	}
	w.now = w.now.Truncate(time.Second).Add(990 * time.Millisecond)
	phone, exact := token("phone", 300), token("tablet", 0)
	if err := w.LogoutEverywhere(t.Context(), w.mustVerify(t, token("laptop", backdating))); err != nil {
		t.Fatal(err)
	}
	w.now = w.now.Add(10 * time.Millisecond)
	w.mustRefuse(t, phone, "has ended")
	w.mustRefuse(t, token("watch", backdating+1), "has ended")
	w.mustRefuse(t, exact, "has ended")
	w.mustVerify(t, token("laptop", backdating))
}

func TestService_TokensOfOneSecond(t *testing.T) {
	t.Parallel()
	p := issuertest.Start(t, "EdDSA")
	w := newWorld(t).trust(t, p)
	claims := func(email string, verified any) issuertest.Object {
		return issuertest.Object{"email": email, "email_verified": verified}
	}
	verified := claims("a@example.com", true)
	for name, c := range map[string]struct {
		other issuertest.Object
		want  string
	}{
		"unverified":      {claims("a@example.com", false), " false"},
		"another address": {claims("b@example.com", true), " false"},
		"an empty one":    {claims("", nil), " false"},
		"without a flag":  {claims("a@example.com", nil), "a@example.com true"},
		"without a claim": {nil, "a@example.com true"},
	} {
		for first := range 2 {
			sub := fmt.Sprint(name, first)
			t.Run(sub, func(t *testing.T) {
				tokens := []string{p.Token(sub, verified), p.Token(sub, c.other)}
				w.mustVerify(t, tokens[first])
				for i := 1; i <= 3; i++ {
					w.wantEmail(t, tokens[(first+i)%2], c.want)
				}
				w.now = w.now.Add(time.Second)
				w.wantEmail(t, p.Token(sub, verified), "a@example.com true")
			})
		}
	}
}

func TestService_TokenWithAnEmptyAddress(t *testing.T) {
	t.Parallel()
	p := issuertest.Start(t, "EdDSA")
	w := newWorld(t).trust(t, p)
	for name, sign := range map[string]func(email any) string{
		"a provider": func(email any) string {
			return p.Token("ana", issuertest.Object{"email": email, "email_verified": true})
		},
		"the app's service": func(email any) string {
			return w.foreign(t, "app:1", map[string]any{"email": email, "email_verified": true, "iat": w.now.Unix()})
		},
	} {
		t.Run(name, func(t *testing.T) {
			for _, none := range []any{"", json.RawMessage("null"), "a@example.com\r\n"} {
				w.now = w.now.Add(time.Second)
				older := sign("a@example.com")
				w.wantEmail(t, older, "a@example.com true")
				w.now = w.now.Add(time.Second)
				w.wantEmail(t, sign(none), " false")
				w.wantEmail(t, older, " false")
			}
		})
	}
}

func TestService_OlderTokenThatIsFirstUsedLater(t *testing.T) {
	t.Parallel()
	const a, b = "a@example.com", "b@example.com"
	for name, c := range map[string]struct {
		address         string
		flag, newerFlag any
		want            string
	}{
		"another address":                    {b, true, true, a + " true"},
		"another address, then no flag":      {b, true, nil, a + " true"},
		"unverified, then verified again":    {a, false, true, a + " true"},
		"unverified, and not verified since": {a, false, nil, a + " false"},
	} {
		t.Run(name, func(t *testing.T) {
			p := issuertest.Start(t, "EdDSA")
			w := newWorld(t).trust(t, p)
			next := func(email string, verified any) string {
				w.now = w.now.Add(time.Second)
				return p.Token("ana", issuertest.Object{"email": email, "email_verified": verified})
			}
			w.wantEmail(t, next(a, true), a+" true")
			older := next(c.address, c.flag)
			w.wantEmail(t, next(a, c.newerFlag), a+" true")
			w = w.trust(t, p) // another node, or a restart
			w.wantEmail(t, older, c.want)
		})
	}
}

func TestService_RecordingATokenRevokesNone(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.add(t, "app:1", ident.RoleUser)
	w.alter(t, "app:1", func(u *ddl.User) { u.Epoch = 1 }) // as a release without Changed stored it
	token := w.foreign(t, "app:1", map[string]any{"email": "a@example.com", "email_verified": true, "iat": w.now.Unix()})
	w.accounts.seq = math.MaxInt64 / 2 // the next write is later than the token
	for range 2 {
		w.wantEmail(t, token, "a@example.com true")
	}
}

func TestService_TokenWithoutTheClaimOverrulesNone(t *testing.T) {
	t.Parallel()
	p := issuertest.Start(t, "EdDSA")
	w := newWorld(t).trust(t, p)
	w.wantEmail(t, p.Token("ana", issuertest.Object{"email": "a@example.com"}), "a@example.com false")
	w.now = w.now.Add(time.Second)
	idToken := p.Token("ana", issuertest.Object{"email": "b@example.com"})
	w.now = w.now.Add(time.Second)
	w.wantEmail(t, p.Token("ana", nil), "a@example.com false")
	w.wantEmail(t, idToken, "b@example.com false")
}

func TestService_RepeatThatWasNotStoredOverrulesOlderTokens(t *testing.T) {
	t.Parallel()
	const a, b = "a@example.com", "b@example.com"
	for _, flag := range []any{true, nil} {
		p := issuertest.Start(t, "EdDSA")
		w := newWorld(t).trust(t, p)
		next := func(email string, verified any) string {
			w.now = w.now.Add(time.Second)
			return p.Token("ana", issuertest.Object{"email": email, "email_verified": verified})
		}
		w.wantEmail(t, next(a, true), a+" true")
		older := next(b, true)
		w.accounts.full = true
		w.wantEmail(t, next(a, flag), a+" true")
		w.accounts.full = false
		w.wantEmail(t, older, a+" true")

		older = next(b, true)
		inPause := next(a, flag)
		w.wantEmail(t, inPause, a+" true")
		w.wantEmail(t, older, a+" true")

		w.now = w.now.Add(30 * time.Second)
		w.wantEmail(t, inPause, a+" true") // stores the note
		w = w.trust(t, p)                  // another node, or a restart
		w.wantEmail(t, older, a+" true")
		w.wantEmail(t, next(b, true), b+" true")
	}
}
