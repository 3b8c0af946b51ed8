package issuer_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/issuer"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/issuertest"
)

func TestMain(m *testing.M) { testkit.Main(m) }

type object = issuertest.Object

// fixture is a provider and a Verifier that share a manual clock.
type fixture struct {
	*issuertest.Provider
	t        testing.TB
	verifier *issuer.Verifier
	elapsed  atomic.Int64

	mu  sync.Mutex
	log bytes.Buffer
}

func newFixture(t testing.TB, algorithm string, adjust ...func(*issuer.Config)) *fixture {
	t.Helper()
	f := &fixture{t: t, Provider: issuertest.Start(t, algorithm)}
	f.Now = func() time.Time { return time.Unix(1_800_000_000, f.elapsed.Load()) }
	c := issuer.Config{Name: "idp", Issuer: f.URL, Audience: []string{"mail", issuertest.Audience}}
	for _, change := range adjust {
		change(&c)
	}
	var err error
	f.verifier, err = issuer.New(t.Context(), issuer.Options{
		Issuers: []issuer.Config{c}, Now: f.Now, Logger: slog.New(slog.NewTextHandler(f, nil)),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.verifier.Close)
	return f
}

func withoutDiscovery(c *issuer.Config) { c.JWKSURL = c.Issuer + issuertest.KeysPath }

func (f *fixture) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.log.Write(p)
}

func (f *fixture) logged() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.log.String()
}

func (f *fixture) advance(d time.Duration) { f.elapsed.Add(int64(d)) }

func (f *fixture) accepts(token string) *issuer.Token {
	f.t.Helper()
	verified, _, err := f.verifier.Verify(f.t.Context(), token)
	if err != nil {
		f.t.Fatalf("refused: %v", err)
	}
	return verified
}

func (f *fixture) refuses(token string, code fault.Code, words string) error {
	f.t.Helper()
	_, _, err := f.verifier.Verify(f.t.Context(), token)
	if !fault.Is(err, code) || !strings.Contains(err.Error(), words) {
		f.t.Errorf("got %v, want %s with %q", err, code, words)
	}
	return err
}

func TestVerifier_Algorithms(t *testing.T) {
	t.Parallel()
	for _, algorithm := range []string{
		"RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA", "Ed25519",
	} {
		t.Run(algorithm, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, algorithm)
			token := f.Token("ana", nil)
			if got := f.accepts(token); got.User != "idp:ana" || got != f.accepts(token) {
				t.Errorf("got %+v, or it was not cached", got)
			}
			f.accepts(f.Key.Sign(object{"kid": nil}, f.Claims("ana", nil)))
			if f.Requests() != 2 {
				t.Errorf("%d requests, want discovery and keys", f.Requests())
			}
			other := f.Token("ben", nil)
			altered := other[:strings.LastIndexByte(other, '.')] + token[strings.LastIndexByte(token, '.'):]
			f.refuses(altered, fault.InvalidCredentials, algorithm+" signature")
			f.refuses(token[:strings.LastIndexByte(token, '.')+1], fault.InvalidCredentials, "signature")
		})
	}
}

func TestVerifier_NamesTheHeaderThatFailed(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "ES256")
	claims := f.Claims("ana", nil)
	for words, header := range map[string]object{
		`alg is "none"`:   {"alg": "none"},
		`alg is "NoNe"`:   {"alg": "NoNe"},
		`alg is ""`:       {"alg": nil},
		`alg is "HS512"`:  {"alg": "HS512"},
		`alg is "ES256K"`: {"alg": "ES256K"},
		"alg is ES384":    {"alg": "ES384"},
		"alg is RS256":    {"alg": "RS256"},
		`kid "other"`:     {"kid": "other"},
		"crit":            {"crit": []string{"b64"}},
		"typ header":      {"typ": "logout+jwt"},
	} {
		token := f.Key.Sign(header, claims)
		f.refuses(token, fault.InvalidCredentials, words)
		f.refuses(token[:strings.LastIndexByte(token, '.')+1], fault.InvalidCredentials, words)
	}
	f.accepts(f.Key.Sign(object{"typ": "application/at+JWT"}, claims))
}

func TestVerifier_IgnoresKeysThatATokenBrings(t *testing.T) {
	t.Parallel()
	f, other := newFixture(t, "ES256"), issuertest.Start(t, "ES256")
	token := other.Key.Sign(object{"jku": other.URL + issuertest.KeysPath, "jwk": other.Key.JWK()}, f.Claims("ana", nil))
	f.refuses(token, fault.InvalidCredentials, "signature")
	f.refuses(other.Token("ana", nil), fault.InvalidCredentials, "iss claim")
	if other.Requests() != 0 {
		t.Error("an address from a token was fetched")
	}
}

func TestVerifier_NamesTheClaimThatFailed(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "EdDSA")
	now := f.Now().Unix()
	for _, c := range []struct {
		claims object
		words  string // "" if the token is accepted
	}{
		{object{"aud": []string{"other", "chat"}}, ""},
		{object{"aud": "other"}, `aud claim is "other"`},
		{object{"aud": []any{1, "Chat"}}, `aud claim is "Chat"`},
		{object{"aud": nil, "AUD": "chat"}, "no aud claim"},
		{object{"aud": []string{}}, "no aud claim"},
		{object{"iss": f.URL + "/"}, "iss claim"},
		{object{"iss": nil}, "iss claim"},
		{object{"exp": nil}, "no exp claim"},
		{object{"exp": "soon"}, "exp claim"},
		{object{"exp": 1e300}, "exp claim"},
		{object{"exp": float64(now) + 0.5, "iat": nil}, ""},
		{object{"nbf": now + 30, "iat": now + 30}, ""},
		{object{"nbf": now + 31}, "nbf claim"},
		{object{"iat": now + 31}, "iat claim"},
		{object{"sub": nil}, "sub claim"},
		{object{"sub": ""}, "sub claim"},
		{object{"sub": 7}, "sub claim"},
		{object{"sub": "a\xffb"}, "sub claim"},
		{object{"typ": "Bearer", "role": []int{1}, "email": 5, "email_verified": []int{1}}, ""},
		{object{"typ": "Refresh"}, "typ claim"},
		{object{"cnf": object{"jkt": "x"}}, "cnf claim"},
	} {
		if token := f.Token("ana", c.claims); c.words == "" {
			f.accepts(token)
		} else {
			f.refuses(token, fault.InvalidCredentials, c.words)
		}
	}
}

func TestVerifier_AuthorizedParty(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "EdDSA", func(c *issuer.Config) { c.Audience, c.AuthorizedParties = nil, []string{"app"} })
	f.accepts(f.Token("ana", object{"azp": "app", "aud": nil}))
	f.accepts(f.Token("ana", object{"client_id": "app"}))
	f.refuses(f.Token("ana", object{"azp": "other", "client_id": "app"}), fault.InvalidCredentials, `azp claim is "other"`)
	f.refuses(f.Token("ana", nil), fault.InvalidCredentials, "no azp claim")

	both := newFixture(t, "EdDSA", func(c *issuer.Config) { c.AuthorizedParties = []string{"app"} })
	both.accepts(both.Token("ana", object{"azp": "app"}))
	both.refuses(both.Token("ana", object{"azp": "app", "aud": "other"}), fault.InvalidCredentials, "aud claim")
	both.refuses(both.Token("ana", nil), fault.InvalidCredentials, "azp claim")
}

func TestVerifier_Expiry(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "EdDSA")
	expires := f.Now().Add(time.Minute)
	token := f.Token("ana", object{"exp": expires.Unix()})
	for _, want := range []time.Time{expires, expires.Add(30 * time.Second)} {
		if _, until, err := f.verifier.Verify(t.Context(), token); err != nil || !until.Equal(want) {
			t.Errorf("valid until %v, %v; want %v", until, err, want)
		}
		f.advance(61 * time.Second)
	}
	f.refuses(token, fault.TokenExpired, "exp claim")
	// A client renews its token only after TOKEN_EXPIRED, also if the key is gone by now.
	f.refuses(issuertest.NewKey("gone", "EdDSA").Sign(nil, f.Claims("ana", object{"exp": 1})), fault.TokenExpired, "exp claim")
}

func TestVerifier_Subjects(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "EdDSA")
	for _, sub := range []string{
		"auth0|6553da60a54af58e29493993", "samlp|corp|Ana.B@example.com", "user_2abcDEF", "f:1234:ana", "abc@clients",
		"https://example.com/people/../ana?x=1", `"a'b\`, "José 李", "root", "system", "..", strings.Repeat("x", 252),
	} {
		if got := f.accepts(f.Token(sub, nil)).User; string(got) != "idp:"+sub {
			t.Errorf("%q has the id %q", sub, got)
		}
	}
	hash := func(sub string) string { return fmt.Sprintf("sha256-%x", sha256.Sum256([]byte(sub))) }
	for _, sub := range []string{
		strings.Repeat("x", 253), strings.Repeat("x", 5000), "ana ", "a\x00b", "a\nb", "a\u200bb", hash("ana "),
	} {
		if got := f.accepts(f.Token(sub, nil)).User; string(got) != "idp:"+hash(sub) {
			t.Errorf("%.40q has the id %q", sub, got)
		}
	}
}

func TestVerifier_KeyIsBoundToItsAlgorithm(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "PS256")
	named, unnamed := f.Key.JWK(), f.Key.JWK()
	named["alg"], named["kid"] = "RS256", "named"
	delete(unnamed, "alg")
	f.Publish(named, unnamed)
	f.accepts(f.Token("ana", nil))
	f.refuses(f.Key.Sign(object{"kid": "named"}, f.Claims("ana", nil)), fault.InvalidCredentials, "alg is PS256")
}

func TestVerifier_PendingSession(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "EdDSA")
	f.accepts(f.Token("ana", object{"sts": "active"}))
	f.refuses(f.Token("ana", object{"sts": "pending"}), fault.InvalidCredentials, "sts claim")
}

func TestVerifier_Require(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "EdDSA", func(c *issuer.Config) { c.Require = map[string]string{"org": "7", "staff": "true"} })
	for _, org := range []any{"7", 7, []any{"1", "7"}} {
		f.accepts(f.Token("ana", object{"org": org, "staff": true}))
	}
	for _, org := range []any{nil, "", "77", " 7", []any{}, []any{[]any{"7"}}, object{"7": "7"}} {
		f.refuses(f.Token("ana", object{"org": org, "Org": "7", "staff": true}), fault.InvalidCredentials, `"org" claim`)
	}
	f.refuses(f.Token("ana", object{"org": "7", "staff": false}), fault.InvalidCredentials, `"staff" claim`)
}

func TestVerifier_EmailVerified(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "EdDSA")
	for want, all := range map[bool][]object{
		true: {{"email_verified": true}, {"email_verified": "true"}, {"emailVerified": true}, {"xms_edov": true},
			{"xms_edov": "1"}},
		false: {{}, {"email_verified": "yes"}, {"email_verified": true, "xms_edov": false},
			{"email_verified": true, "xms_edov": "0"},
			{"user_metadata": object{"email_verified": true}}},
	} {
		for _, claims := range all {
			claims["email"] = "ana@example.com"
			if got := f.accepts(f.Token("ana", claims)).EmailClaim.Verified; got != want {
				t.Errorf("%v gives %v", claims, got)
			}
		}
	}
}

func TestVerifier_Email(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "EdDSA")
	const email = "ana@example.com"
	for _, c := range []struct {
		claims object
		want   string
	}{
		{object{"email": email}, email},
		{object{"email": email, "email_verified": true}, email},
		{object{"email": email, "email_verified": false}, ""},
		{object{"email": email, "email_verified": "false"}, ""},
		{object{"email": email, "emailVerified": false}, ""},
		{object{"email": email + "\r\nBcc: x"}, ""},
		{object{"email": strings.Repeat("a", 250) + email}, ""},
	} {
		if got := f.accepts(f.Token("ana", c.claims)).Email; got != c.want {
			t.Errorf("%v gives %q", c.claims, got)
		}
	}
}

func TestVerifier_Explain(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "EdDSA")
	for token, words := range map[string]string{
		"an-opaque-token": "not a signed JWT",
		"a.b.c.d.e":       "not a signed JWT",
		f.Token("ana", object{"roles": strings.Repeat("x", 16<<10)}): "16 KiB",
		f.Key.Sign(object{"alg": "HS256"}, f.Claims("ana", nil)):     "HS256",
	} {
		if _, _, err := f.verifier.Verify(t.Context(), token); !errors.Is(err, issuer.ErrNotOutside) {
			t.Errorf("%s: %v", words, err)
		}
		if err := f.verifier.Explain(token); !fault.Is(err, fault.InvalidCredentials) || !strings.Contains(err.Error(), words) {
			t.Errorf("%s: %v", words, err)
		}
	}
}

func TestValidate(t *testing.T) {
	t.Parallel()
	good := issuer.Config{Name: "idp", Issuer: "https://idp.example/", Audience: []string{"chat"}}
	for _, c := range []struct {
		change func(*issuer.Config)
		words  string // "" if it is valid
	}{
		{func(c *issuer.Config) { c.Issuer = "http://localhost:3000" }, ""},
		{func(c *issuer.Config) { c.Issuer = "http://[::1]:3000" }, ""},
		{func(c *issuer.Config) { c.Issuer, c.JWKSURL = "my app", "http://127.0.0.1:3000/keys" }, ""},
		{func(c *issuer.Config) { c.Issuer = "http://idp.example" }, "https"},
		{func(c *issuer.Config) { c.Issuer = "http://localhost.idp.example" }, "https"},
		{func(c *issuer.Config) { c.JWKSURL = "http://idp.example/keys" }, "jwks_url must use https"},
		{func(c *issuer.Config) { c.JWKSURL = "file:///keys.json" }, "must be a URL"},
		{func(c *issuer.Config) { c.JWKSURL = "https://a:b@idp.example/keys" }, "password"},
		{func(c *issuer.Config) { c.Issuer = "idp.example" }, "must be a URL"},
		{func(c *issuer.Config) { c.Issuer += "?tenant=1" }, "query"},
		{func(c *issuer.Config) { c.Issuer = "" }, "issuer is required"},
		{func(c *issuer.Config) { c.Name = "" }, "name"},
		{func(c *issuer.Config) { c.Name = "a:b" }, "name"},
		{func(c *issuer.Config) { c.Audience = nil }, "audience or azp"},
		{func(c *issuer.Config) { c.Audience = []string{""} }, "empty"},
		{func(c *issuer.Config) { c.Name = "first" }, "twice"},
		{func(c *issuer.Config) { c.Issuer = "https://first.example" }, "same issuer"},
	} {
		second := good
		c.change(&second)
		err := issuer.Validate([]issuer.Config{{Name: "first", Issuer: "https://first.example", Audience: good.Audience}, second})
		if (err == nil) != (c.words == "") || err != nil && !strings.Contains(err.Error(), c.words) {
			t.Errorf("%+v: %v, want %q", second, err, c.words)
		}
	}
}

// FuzzVerifier_Verify signs any header and claims, so that it reaches the checks after the signature.
func FuzzVerifier_Verify(f *testing.F) {
	fx := newFixture(f, "EdDSA")
	f.Add("a.b.c", "auth0|1", "aud", "chat")
	f.Add(base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"EdDSA"}`))+".bnVsbA.", "\u200b", "email", "\n")
	f.Add("..", "", "exp", "1")
	f.Fuzz(func(t *testing.T, text, sub, claim, value string) {
		if _, _, err := fx.verifier.Verify(t.Context(), text); err == nil {
			t.Errorf("%q was accepted", text)
		}
		token, _, err := fx.verifier.Verify(t.Context(), fx.Token(sub, object{claim: value}))
		if err != nil {
			return
		}
		if _, err := ident.ParseUserID(string(token.User)); err != nil || !strings.HasPrefix(string(token.User), "idp:") {
			t.Errorf("the id is %q: %v", token.User, err)
		}
	})
}
