package oauth_test

import (
	"bytes"
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"net/http"
	"net/url"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/internal/issuer"
	"github.com/kalamdb/kalamdb-go/core/internal/oauth"
	"github.com/kalamdb/kalamdb-go/internal/testkit/issuertest"
)

type (
	object = issuertest.Object
	user   = issuertest.User
)

const callbackURL = "https://db.example/v1/api/auth/oauth/p/callback"

var ana = issuertest.Person("ana", "ana@example.com", true)

type rig struct {
	*oauth.Service
	t        *testing.T
	provider *issuertest.SignIn
	options  oauth.Options
	ahead    atomic.Int64
	log      bytes.Buffer
}

func newRig(t *testing.T, kind string, change func(*oauth.Config, *issuertest.SignIn)) *rig {
	r := &rig{t: t, provider: issuertest.StartSignIn(t, kind)}
	c := oauth.Config{Name: "p", Provider: kind, Issuer: r.provider.URL, ClientID: issuertest.ClientID,
		ClientSecret: issuertest.ClientSecret}
	if change != nil {
		change(&c, r.provider)
	}
	second := c
	second.Name, second.CallbackURL = "second", ""
	r.options = oauth.Options{
		Providers: []oauth.Config{c, second}, Keys: [][]byte{bytes.Repeat([]byte{1}, 32)},
		RedirectURLs: []string{issuertest.AppURL, "https://Whole.example:443", "https://app.example/tree/", "com.example.app:/done"},
		Options: issuer.Options{
			Now:    func() time.Time { return time.Now().Add(time.Duration(r.ahead.Load())) },
			Logger: slog.New(slog.NewTextHandler(&r.log, nil)),
		},
	}
	r.restart()
	return r
}

func (r *rig) restart() {
	s, err := oauth.New(r.t.Context(), r.options)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(s.Close)
	r.Service = s
}

// visit is a sign-in at the moment when the provider sends the browser back.
type visit struct {
	request, response url.Values
	cookie            *http.Cookie
}

func (r *rig) begin(u user) visit {
	r.t.Helper()
	location, cookie, err := r.Start(r.t.Context(), "p", callbackURL,
		url.Values{"redirect_to": {issuertest.AppURL}, "code_challenge": {issuertest.Challenge}})
	if err != nil {
		r.t.Fatal(err)
	}
	response, err := r.provider.Authorize(location, u)
	if err != nil {
		r.t.Fatal(err, r.log.String())
	}
	parsed, _ := url.Parse(location)
	return visit{parsed.Query(), response, cookie}
}

func admitAll(string) error { return nil }

// finish returns the fragment with which the browser arrives at the app.
func (r *rig) finish(v visit) url.Values {
	r.t.Helper()
	location, removal, err := r.Callback(r.t.Context(), "p", v.response, []*http.Cookie{v.cookie}, admitAll)
	fragment, ok := strings.CutPrefix(location, issuertest.AppURL+"#")
	if err != nil || !ok || removal.MaxAge >= 0 {
		r.t.Fatalf("the callback returned %q, %v, %v", location, removal, err)
	}
	values, _ := url.ParseQuery(fragment)
	return values
}

func (r *rig) identity(v visit) oauth.Identity {
	r.t.Helper()
	fragment := r.finish(v)
	ticket, _, err := r.OpenTicket(fragment.Get("kalam_ticket"), issuertest.Verifier)
	if err != nil {
		r.t.Fatal(err, fragment, r.log.String())
	}
	return ticket.Identity
}

func (r *rig) refused(v visit, code fault.Code, part string) {
	r.t.Helper()
	r.log.Reset()
	got := r.finish(v)
	if got.Has("kalam_ticket") || got.Get("kalam_error") != string(code) ||
		!strings.Contains(got.Get("kalam_message")+r.log.String(), part) {
		r.t.Errorf("got %v and the log %q, want %s with %q", got, &r.log, code, part)
	}
}

func (r *rig) wantIdentity(u user, want oauth.Identity) {
	r.t.Helper()
	want.Issuer = cmp.Or(want.Issuer, r.provider.URL)
	if got := r.identity(r.begin(u)); !reflect.DeepEqual(got, want) {
		r.t.Errorf("%v: got %+v, want %+v", u, got, want)
	}
}

func claims(o object) user { return user{Claims: o} }

func TestService_Start_redirects(t *testing.T) {
	t.Parallel()
	r := newRig(t, "github", nil)
	start := func(to string, more ...string) error {
		query := url.Values{"redirect_to": {to}, "code_challenge": more}
		if more == nil {
			query.Del("code_challenge")
		}
		location, _, err := r.Start(t.Context(), "p", callbackURL, query)
		if err != nil && location != "" {
			t.Errorf("%q: refused, but sent to %s", to, location)
		}
		return err
	}
	for _, to := range []string{
		issuertest.AppURL, issuertest.AppURL + "?tab=1", "HTTPS://APP.example:443/done", "https://whole.example",
		"https://whole.example/any/path", "https://app.example/tree/", "https://app.example/tree/a%20b", "com.example.app:/done",
	} {
		if err := start(to, issuertest.Challenge); err != nil {
			t.Errorf("%q: %v", to, err)
		}
	}
	for _, to := range []string{
		"", "/done", "//app.example/done", "https:app.example/done", "https:/app.example/done", "http://app.example/done",
		"https://app.example:8443/done", "https://app.example/done/", "https://app.example/done2", "https://app.example/",
		"https://app.example/treetop", "https://whole.example.other.example/", "https://sub.whole.example/",
		"https://whole.example@other.example/", "https://user@whole.example/", `https://whole.example\@other.example/`,
		"https://whole.example./", "https://app.example/tree/../admin", "https://app.example/tree/%2e%2E/admin",
		"https://app.example/tree/..;/admin", "https://app.example/tree/x%2f..%2f..%2fadmin", "https://app.example/tree/%5c",
		"https://app.example/done#", "https://whole.example/\r\nX: y", "https://whole.example/\t", " https://whole.example/",
		"https://whöle.example/", "javascript://whole.example/%0aalert(1)", "com.example.app://other/done", "com.example.app:done",
		"https://whole.example/" + strings.Repeat("a", 1024),
	} {
		if start(to, issuertest.Challenge) == nil {
			t.Errorf("%q was allowed", to)
		}
	}
	if start(issuertest.AppURL) != nil || start("com.example.app:/done") == nil {
		t.Error("exactly the schemes of apps need a challenge")
	}
	for _, challenge := range []string{"", "plain", issuertest.Challenge + "=", issuertest.Challenge + "\n"} {
		if start(issuertest.AppURL, challenge) == nil {
			t.Errorf("the challenge %q was allowed", challenge)
		}
	}
}

func TestService_Callback_state(t *testing.T) {
	t.Parallel()
	r := newRig(t, "oidc", nil)
	first, second := r.begin(ana), r.begin(ana)
	if c := first.cookie; !c.HttpOnly || !c.Secure || !strings.HasPrefix(c.Name, "__Host-") || c.Name == second.cookie.Name {
		t.Errorf("the cookies are %v and %v", c, second.cookie)
	}
	r.refused(visit{response: first.response, cookie: second.cookie}, fault.InvalidCredentials, "another browser")
	r.refused(visit{response: first.response, cookie: &http.Cookie{Name: first.cookie.Name, Value: second.cookie.Value}},
		fault.InvalidCredentials, "another browser")
	ticket := r.finish(second).Get("kalam_ticket")
	state := first.response.Get("state")
	for _, c := range [][2]string{{"p", ""}, {"p", state[1:]}, {"p", ticket}, {"second", state}} {
		location, _, err := r.Callback(t.Context(), c[0], url.Values{"state": {c[1]}}, []*http.Cookie{first.cookie}, admitAll)
		if location != "" || !fault.Is(err, fault.InvalidCredentials) {
			t.Errorf("%v: got %q, %v", c, location, err)
		}
	}
	if n := r.provider.TokenRequests(); n != 1 {
		t.Errorf("%d token requests, want 1", n)
	}

	r.options.Keys = append([][]byte{bytes.Repeat([]byte{2}, 32)}, r.options.Keys...)
	r.restart() // as another node, with a newer secret
	r.identity(first)
	r.refused(first, fault.InvalidCredentials, "already been used")

	stolen, own := r.begin(ana), r.begin(ana)
	own.response["code"] = stolen.response["code"]
	r.refused(own, fault.InvalidCredentials, "refused the code")
	own.response.Set("error", "access_denied")
	r.refused(own, fault.PermissionDenied, "cancelled")
	own.response.Set("error", "Call 555 now")
	r.refused(own, fault.InvalidCredentials, "no code")
	r.ahead.Store(int64(15 * time.Minute))
	r.refused(stolen, fault.TokenExpired, "too long")
}

func TestService_OpenTicket(t *testing.T) {
	t.Parallel()
	r := newRig(t, "oidc", nil)
	v := r.begin(ana)
	ticket := r.finish(v).Get("kalam_ticket")
	location, cookie, _ := r.Start(t.Context(), "p", callbackURL, url.Values{"redirect_to": {issuertest.AppURL}})
	response, _ := r.provider.Authorize(location, ana)
	unbound := r.finish(visit{response: response, cookie: cookie}).Get("kalam_ticket")
	check := func(ticket, verifier, refusal string) {
		t.Helper()
		_, _, err := r.OpenTicket(ticket, verifier)
		if (err == nil) != (refusal == "") || err != nil && !strings.Contains(err.Error(), refusal) {
			t.Errorf("got %v, want %q", err, refusal)
		}
	}
	check(ticket, issuertest.Verifier, "")
	check(unbound, "", "")
	check(ticket, "", "verifier")
	check(ticket, issuertest.Challenge, "verifier")
	check(unbound, issuertest.Verifier, "verifier")
	check(v.response.Get("state"), issuertest.Verifier, "invalid")
	r.options.Providers[0].Issuer += "/other"
	r.restart()
	check(unbound, "", "no longer configured")
	r.ahead.Store(int64(5 * time.Minute))
	check(unbound, "", "expired")
}

func TestOIDC(t *testing.T) {
	t.Parallel()
	r := newRig(t, "oidc", nil)
	r.wantIdentity(ana, oauth.Identity{Subject: "ana", Email: "ana@example.com", Trust: oauth.Verified})
	r.wantIdentity(issuertest.Person("ana", "a@example.com", false), oauth.Identity{Subject: "ana", Email: "a@example.com"})
	r.wantIdentity(user{Claims: object{"sub": "ana"}, Info: ana.Claims},
		oauth.Identity{Subject: "ana", Email: "ana@example.com", Trust: oauth.Verified})
	r.wantIdentity(user{Claims: object{"sub": "ana", "email": "a@example.com"}, Info: object{"sub": "ana", "email_verified": true}},
		oauth.Identity{Subject: "ana", Email: "a@example.com"})
	r.refused(r.begin(user{Claims: object{"sub": "ben"}, Info: ana.Claims}), fault.IssuerUnavailable, "another sub")
	for claim, value := range (object{
		"iss": "https://other.example", "aud": "other", "azp": "other", "nonce": nil, "exp": 1, "sub": 7,
	}) {
		u := issuertest.Person("ana", "ana@example.com", true)
		u.Claims[claim] = value
		r.refused(r.begin(u), fault.InvalidCredentials, claim)
	}
	r.provider.Key, r.provider.JWK = issuertest.NewKey("first", "ES256"), r.provider.Key.JWK()
	r.refused(r.begin(ana), fault.InvalidCredentials, "signature")
}

func TestOIDC_issuerParameter(t *testing.T) {
	t.Parallel()
	r := newRig(t, "oidc", func(_ *oauth.Config, p *issuertest.SignIn) {
		p.Metadata = object{"authorization_response_iss_parameter_supported": true}
	})
	v := r.begin(ana)
	r.refused(v, fault.InvalidCredentials, "iss parameter")
	v.response.Set("iss", r.provider.URL+"/")
	r.refused(v, fault.InvalidCredentials, "iss parameter")
	v.response.Set("iss", r.provider.URL)
	r.identity(v)
}

func TestOIDC_clientAuthentication(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		secret   string
		methods  any
		requests int
	}{
		{issuertest.ClientSecret, []string{"client_secret_post"}, 1},
		{issuertest.ClientSecret, []string{"client_secret_basic", "client_secret_post"}, 2},
		{"", nil, 1},
	} {
		r := newRig(t, "oidc", func(config *oauth.Config, p *issuertest.SignIn) {
			config.ClientSecret, p.Metadata = c.secret, object{"token_endpoint_auth_methods_supported": c.methods}
			p.CheckClient = func(r *http.Request) bool {
				return r.FormValue("client_id") == issuertest.ClientID && r.FormValue("client_secret") == c.secret
			}
		})
		if r.identity(r.begin(ana)); r.provider.TokenRequests() != c.requests {
			t.Errorf("%+v: %d requests", c, r.provider.TokenRequests())
		}
	}
}

func TestOIDC_badDiscovery(t *testing.T) {
	t.Parallel()
	for member, value := range (object{
		"issuer": "https://other.example", "token_endpoint": "http://plain.example/token", "authorization_endpoint": nil,
	}) {
		r := newRig(t, "oidc", func(_ *oauth.Config, p *issuertest.SignIn) { p.Metadata = object{member: value} })
		location, cookie, err := r.Start(t.Context(), "p", callbackURL, url.Values{"redirect_to": {issuertest.AppURL}})
		r.Close() // so that the log is complete
		if !strings.HasPrefix(location, issuertest.AppURL+"#kalam_error=ISSUER_UNAVAILABLE&") || cookie != nil ||
			err != nil || !strings.Contains(r.log.String(), member) {
			t.Errorf("%s: got %q, %v, %v and the log %q", member, location, cookie, err, &r.log)
		}
	}
}

func TestGoogle(t *testing.T) {
	t.Parallel()
	r := newRig(t, "google", nil)
	r.wantIdentity(ana, oauth.Identity{Subject: "ana", Email: "ana@example.com", Trust: oauth.OnceVerified})
	r.wantIdentity(issuertest.Person("1", "a@googlemail.com", true),
		oauth.Identity{Subject: "1", Email: "a@googlemail.com", Trust: oauth.Verified})
	r.wantIdentity(issuertest.Person("1", "a@Gmail.com", true), oauth.Identity{Subject: "1", Email: "a@Gmail.com", Trust: oauth.Verified})
	r.wantIdentity(claims(object{"sub": "1", "email": "a@x.example", "email_verified": true, "hd": "x.example",
		"iss": strings.TrimPrefix(r.provider.URL, "http://")}), oauth.Identity{Subject: "1", Email: "a@x.example", Trust: oauth.Verified})
	r.wantIdentity(claims(object{"sub": "1", "email": "a@x.example", "hd": "x.example"}), oauth.Identity{Subject: "1", Email: "a@x.example"})
}

func TestGitHub(t *testing.T) {
	t.Parallel()
	r := newRig(t, "github", nil)
	octocat := func(verified bool) user {
		return user{Claims: object{"id": 9007199254740993, "login": "octocat", "email": "public@example.com"}, Info: []object{
			{"email": "old@example.com", "verified": true}, {"email": "o@example.com", "primary": true, "verified": verified},
		}}
	}
	r.wantIdentity(octocat(true), oauth.Identity{Subject: "9007199254740993", Email: "o@example.com", Trust: oauth.Verified})
	r.wantIdentity(octocat(false), oauth.Identity{Subject: "9007199254740993", Email: "o@example.com"})
	v := r.begin(octocat(true))
	if v.request.Get("scope") != "user:email" || v.request.Get("code_challenge_method") != "S256" {
		t.Errorf("the request is %v", v.request)
	}
	v.response.Set("iss", r.provider.URL+"/login/oauth")
	r.identity(v)
	r.refused(v, fault.InvalidCredentials, "already been used")
	r.refused(r.begin(claims(object{"login": "octocat"})), fault.IssuerUnavailable, "no id")
	r.refused(r.begin(claims(object{"id": 1})), fault.IssuerUnavailable, "permission")
	r.options.Providers[0].ClientSecret = "wrong"
	r.restart()
	r.refused(r.begin(octocat(true)), fault.IssuerUnavailable, "incorrect_client_credentials")
}

func TestApple(t *testing.T) {
	t.Parallel()
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	der, _ := x509.MarshalPKCS8PrivateKey(key)
	r := newRig(t, "apple", func(c *oauth.Config, p *issuertest.SignIn) {
		c.ClientSecret, c.TeamID, c.KeyID = "", "TEAM", "KEY"
		c.PrivateKey = string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
		p.CheckClient = func(r *http.Request) bool {
			token, err := jwt.Parse(r.FormValue("client_secret"), func(*jwt.Token) (any, error) { return key.Public(), nil },
				jwt.WithValidMethods([]string{"ES256"}), jwt.WithIssuer("TEAM"), jwt.WithSubject(issuertest.ClientID),
				jwt.WithAudience(p.URL), jwt.WithIssuedAt(), jwt.WithExpirationRequired())
			return err == nil && token.Header["kid"] == "KEY"
		}
	})
	const relay = "x1@privaterelay.appleid.com"
	r.wantIdentity(claims(object{"sub": "1", "email": relay, "email_verified": "true", "is_private_email": "true"}),
		oauth.Identity{Subject: "1", Email: relay, Trust: oauth.Verified})
	r.wantIdentity(claims(object{"sub": "1", "email": relay, "email_verified": "false"}), oauth.Identity{Subject: "1", Email: relay})
	r.wantIdentity(claims(object{"sub": "1"}), oauth.Identity{Subject: "1"})
	v := r.begin(ana)
	if v.request.Get("response_mode") != "form_post" || v.request.Has("code_challenge") {
		t.Errorf("the request is %v", v.request)
	}
	v.response["code"] = r.begin(ana).response["code"]
	r.refused(v, fault.InvalidCredentials, "nonce")
	v.response.Set("error", "user_cancelled_authorize")
	r.refused(v, fault.PermissionDenied, "cancelled")
}

func TestMicrosoft(t *testing.T) {
	t.Parallel()
	const work, other, personal = "aaaaaaaa-0000-0000-0000-000000000001", "aaaaaaaa-0000-0000-0000-000000000002",
		"9188040d-6c67-4c5b-b112-36a304b66dad"
	open := func(selector, inDocument, ofKey string) (*rig, func(tenant string, more object) user) {
		r := newRig(t, "microsoft", func(c *oauth.Config, p *issuertest.SignIn) {
			c.Issuer += "/" + selector + "/v2.0"
			p.Metadata, p.JWK = object{"issuer": p.URL + "/" + inDocument + "/v2.0"}, object{"issuer": p.URL + "/" + ofKey + "/v2.0"}
		})
		return r, func(tenant string, more object) user {
			o := object{"sub": "1", "tid": tenant, "iss": r.provider.URL + "/" + tenant + "/v2.0", "email": "a@x.example"}
			for name, value := range more {
				o[name] = value
			}
			return claims(o)
		}
	}
	const template = "{tenantid}"
	for _, c := range [][4]string{ // selector, issuer in its document, an accepted and a refused tenant
		{"common", template, personal, "common"}, {"organizations", template, work, personal},
		{"consumers", personal, personal, work}, {work, work, work, other},
	} {
		r, in := open(c[0], c[1], template)
		want := oauth.Identity{Issuer: r.provider.URL + "/" + c[2] + "/v2.0", Subject: "1", Email: "a@x.example"}
		r.wantIdentity(in(c[2], object{"email_verified": true}), want)
		want.Trust = oauth.Verified
		r.wantIdentity(in(c[2], object{"xms_edov": true}), want)
		r.refused(r.begin(in(c[3], nil)), fault.InvalidCredentials, "allows only")
		r.refused(r.begin(in(c[2], object{"tid": other})), fault.InvalidCredentials, "tid claim")
	}
	r, in := open("common", template, personal)
	r.identity(r.begin(in(personal, nil)))
	r.refused(r.begin(in(work, nil)), fault.InvalidCredentials, "signing key is only for")
}

func TestValidate(t *testing.T) {
	t.Parallel()
	const secret = "do not show"
	for want, change := range map[string]func(*oauth.Config){
		"name must":             func(c *oauth.Config) { c.Name = "a/b" },
		"used twice":            func(c *oauth.Config) { c.Name = "first" },
		"provider must":         func(c *oauth.Config) { c.Provider = "" },
		"client_id":             func(c *oauth.Config) { c.ClientID = "" },
		"client_secret is":      func(c *oauth.Config) { c.ClientSecret = "" },
		"issuer must be a URL":  func(c *oauth.Config) { c.Provider = "oidc" },
		"must use https":        func(c *oauth.Config) { c.Issuer = "http://plain.example" },
		"TENANT":                func(c *oauth.Config) { c.Provider, c.Issuer = "microsoft", "https://login.example/contoso.com/v2.0" },
		"this server's route":   func(c *oauth.Config) { c.CallbackURL = "https://db.example/" },
		"only for the provider": func(c *oauth.Config) { c.TeamID = "T" },
		"not a valid scope":     func(c *oauth.Config) { c.Scopes = "profile,groups" },
		"name and email":        func(c *oauth.Config) { c.Provider, c.Scopes = "apple", "profile" },
		"no ID tokens":          func(c *oauth.Config) { c.Provider, c.NativeClientIDs = "github", "app" },
		"same registration":     func(c *oauth.Config) { c.Provider, c.NativeClientIDs = "microsoft", "app" },
		"set all of":            func(c *oauth.Config) { c.Provider, c.TeamID = "apple", "T" },
		".p8": func(c *oauth.Config) {
			c.Provider, c.ClientSecret, c.TeamID, c.KeyID, c.PrivateKey = "apple", "", "T", "K", secret
		},
	} {
		first := oauth.Config{Name: "first", Provider: "google", ClientID: "id", ClientSecret: secret}
		c := first
		c.Name = "second"
		change(&c)
		err := oauth.Validate([]oauth.Config{first, c}, nil)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	for _, entry := range []string{"*", "https://*.example.com/", "https://a.example/?x", "app.example.com", "javascript:/x"} {
		if oauth.Validate(nil, []string{entry}) == nil {
			t.Errorf("the redirect URL %q was accepted", entry)
		}
	}
}

func FuzzService_OpenIDToken(f *testing.F) {
	provider := issuertest.StartSignIn(f, "apple")
	const secret = "the secret nonce of the app"
	valid, _ := provider.Native(ana, secret)
	f.Add(valid, "")
	f.Add("e30.e30.", secret)
	s, err := oauth.New(f.Context(), oauth.Options{
		Providers: []oauth.Config{{Name: "p", Provider: "apple", Issuer: provider.URL, ClientID: "a", ClientSecret: "b",
			NativeClientIDs: issuertest.NativeClientID}},
		Keys: [][]byte{make([]byte, 32)}, Options: issuer.Options{Now: time.Now},
	})
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(s.Close)
	first, _, err := s.OpenIDToken(f.Context(), wire.ExchangeRequest{Provider: "p", IDToken: valid, Nonce: secret})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(valid+"\n", secret)
	f.Fuzz(func(t *testing.T, token, nonce string) {
		ticket, _, err := s.OpenIDToken(t.Context(), wire.ExchangeRequest{Provider: "p", IDToken: token, Nonce: nonce})
		if err == nil && (nonce != secret || ticket.ID != first.ID) {
			t.Errorf("%q with the nonce %q is another sign-in", token, nonce)
		}
	})
}

func FuzzService_Start(f *testing.F) {
	for _, to := range []string{"https://app.example/tree/x?y", "https://app.example@x/tree/", "https://app.example/tree/%2e./"} {
		f.Add(to)
	}
	s, err := oauth.New(f.Context(), oauth.Options{
		Providers:    []oauth.Config{{Name: "p", Provider: "github", Issuer: "http://127.0.0.1:1", ClientID: "a", ClientSecret: "b"}},
		RedirectURLs: []string{"https://app.example/tree/"}, Keys: [][]byte{make([]byte, 32)}, Options: issuer.Options{Now: time.Now},
	})
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, to string) {
		if _, _, err := s.OpenTicket(to, ""); err == nil {
			t.Errorf("%q is a ticket", to)
		}
		_, _, err := s.Start(t.Context(), "p", callbackURL, url.Values{"redirect_to": {to}})
		path, _, _ := strings.Cut(strings.NewReplacer(":443/", "/", "%2e", ".").Replace(strings.ToLower(to)), "?")
		if err == nil && (!strings.HasPrefix(path, "https://app.example/tree/") || strings.Contains(path, "/..")) {
			t.Errorf("%q was allowed", to)
		}
	})
}
