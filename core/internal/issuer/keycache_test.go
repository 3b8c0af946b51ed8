package issuer_test

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/internal/issuer"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/issuertest"
)

func (f *fixture) longToken() string {
	return f.Token("ana", object{"exp": f.Now().Add(100 * time.Hour).Unix()})
}

func TestVerifier_Rotation(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "EdDSA", withoutDiscovery)
	old := f.Token("ana", nil)
	cached := f.accepts(old)

	second := issuertest.NewKey("second", "ES256")
	f.Publish(f.Key.JWK(), second.JWK())
	f.accepts(second.Sign(nil, f.Claims("ana", nil)))
	if f.accepts(old) != cached {
		t.Error("a token whose key stayed was verified again")
	}

	sameID := issuertest.NewKey("first", "EdDSA")
	f.Publish(sameID.JWK())
	f.accepts(sameID.Sign(nil, f.Claims("ana", nil)))
	f.refuses(old, fault.InvalidCredentials, "signature")
}

func TestVerifier_KeysExpire(t *testing.T) {
	t.Parallel()
	for cacheControl, ttl := range map[string]time.Duration{
		"":                    10 * time.Minute,
		"public, max-age=120": 2 * time.Minute,
		"max-age=86400":       10 * time.Minute,
		"max-age=-1":          10 * time.Minute,
		"no-store":            time.Minute,
	} {
		t.Run(cacheControl, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, "EdDSA", withoutDiscovery)
			f.Override(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Cache-Control", cacheControl)
				f.ServeDocuments(w, r)
			})
			token := f.longToken()
			f.accepts(token)
			f.Publish()
			f.advance(ttl * 3 / 4)
			if f.accepts(token); f.Requests() != 1 {
				t.Errorf("%d requests while the keys were fresh", f.Requests())
			}
			f.advance(ttl / 4)
			f.refuses(token, fault.InvalidCredentials, `kid "first"`)
		})
	}
}

func TestVerifier_RefreshesAheadOfExpiry(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "EdDSA", withoutDiscovery)
	token := f.longToken()
	f.accepts(token)
	release := make(chan struct{})
	f.Override(func(w http.ResponseWriter, r *http.Request) {
		<-release
		f.ServeDocuments(w, r)
	})
	f.Publish()
	f.advance(9 * time.Minute)
	f.accepts(token) // while the provider has not answered
	close(release)
	testkit.Eventually(t, "the withdrawn key is refused", func() bool {
		_, _, err := f.verifier.Verify(t.Context(), token)
		return fault.Is(err, fault.InvalidCredentials)
	})
}

func TestVerifier_BoundsFetches(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "EdDSA", withoutDiscovery)
	var wg sync.WaitGroup
	for i := range 20 {
		wg.Go(func() {
			if _, _, err := f.verifier.Verify(t.Context(), f.Token(fmt.Sprint(i), nil)); err != nil {
				t.Error(err)
			}
		})
	}
	if wg.Wait(); f.Requests() != 1 {
		t.Errorf("%d requests for the first tokens", f.Requests())
	}
	for _, want := range []int{3, 4, 5} {
		for i := range 50 {
			f.refuses(f.Key.Sign(object{"kid": fmt.Sprint(i)}, f.Claims("ana", nil)), fault.InvalidCredentials, "kid")
		}
		if f.Requests() != want {
			t.Errorf("%d requests, want %d", f.Requests(), want)
		}
		f.advance(5 * time.Second)
	}
	next := issuertest.NewKey("next", "EdDSA")
	f.Publish(next.JWK())
	f.accepts(next.Sign(nil, f.Claims("ana", nil)))
}

func TestVerifier_ProviderIsDown(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "EdDSA", withoutDiscovery)
	token := f.longToken()
	f.Override(issuertest.Down)
	var err error
	for range 20 {
		err = f.refuses(token, fault.IssuerUnavailable, `"idp"`)
	}
	if e := fault.From(err); !e.Code.Info().Retryable || e.RetryAfter != 5*time.Second || f.Requests() != 3 {
		t.Errorf("retry after %s, %d requests", e.RetryAfter, f.Requests())
	}
	f.Override(nil)
	f.advance(5 * time.Second)
	f.accepts(token)

	f.Override(issuertest.Down)
	f.advance(23 * time.Hour)
	f.accepts(token)
	f.accepts(f.Token("ben", nil))
	f.refuses(issuertest.NewKey("new", "EdDSA").Sign(nil, f.Claims("ana", nil)), fault.IssuerUnavailable, "try again")
	f.refuses(issuertest.NewKey("first", "EdDSA").Sign(nil, f.Claims("ana", nil)), fault.InvalidCredentials, "signature")

	f.advance(time.Hour)
	f.refuses(token, fault.IssuerUnavailable, "try again")
	f.Override(nil)
	f.accepts(token)
}

func TestVerifier_ProviderHangs(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "EdDSA", withoutDiscovery)
	token := f.longToken()
	f.accepts(token)
	asked := make(chan struct{}, 10)
	f.Override(func(_ http.ResponseWriter, r *http.Request) {
		asked <- struct{}{}
		<-r.Context().Done()
	})
	f.advance(time.Hour)
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		<-asked
		cancel()
	})
	if _, _, err := f.verifier.Verify(ctx, token); !fault.Is(err, fault.Cancelled) {
		t.Errorf("a request that is cancelled while it waits: %v", err)
	}
	wg.Wait()
	f.advance(2 * time.Second)
	f.accepts(token)
	f.verifier.Close()
	if f.Requests() != 2 || f.logged() != "" {
		t.Errorf("%d requests; the fetch should have lasted until Close: %s", f.Requests(), f.logged())
	}
}

func TestVerifier_BadDocuments(t *testing.T) {
	t.Parallel()
	reply := func(text string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			_, _ = fmt.Fprint(w, strings.ReplaceAll(text, "SELF", "http://"+r.Host))
		}
	}
	redirect := func(to string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, to, http.StatusFound) }
	}
	endless := func(w http.ResponseWriter, _ *http.Request) {
		for err := error(nil); err == nil; {
			_, err = fmt.Fprint(w, strings.Repeat(" ", 4096))
		}
	}
	const discovery, keys = issuertest.DiscoveryPath, issuertest.KeysPath
	for _, c := range []struct {
		path    string
		handler http.HandlerFunc
		logged  string
	}{
		{discovery, http.NotFound, "set jwks_url"},
		{discovery, reply("<html>"), "not a discovery document"},
		{discovery, reply(`{"issuer": "SELF/other", "jwks_uri": "SELF/keys"}`), "is for the issuer"},
		{discovery, reply(`{"issuer": "SELF"}`), "jwks_uri must be a URL"},
		{discovery, reply(`{"issuer": "SELF", "jwks_uri": "http://keys.invalid/"}`), "jwks_uri must use https"},
		{discovery, endless, "larger than 512 KiB"},
		{keys, endless, "larger than 512 KiB"},
		{keys, reply(`{"first": "-----BEGIN CERTIFICATE-----"}`), "not a JSON object with"},
		{keys, reply(`{"keys": [` + strings.Repeat("{},", 100) + `{}]}`), "more than 100 keys"},
		{keys, redirect(keys), "more than 3 redirects"},
		{keys, redirect("http://keys.invalid/"), "a redirect must use https"},
	} {
		f := newFixture(t, "EdDSA")
		f.Override(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == c.path {
				c.handler(w, r)
			} else {
				f.ServeDocuments(w, r)
			}
		})
		f.refuses(f.Token("ana", nil), fault.IssuerUnavailable, "log")
		if !strings.Contains(f.logged(), c.logged) {
			t.Errorf("the log lacks %q: %s", c.logged, f.logged())
		}
	}
}

func TestVerifier_ChecksCertificates(t *testing.T) {
	t.Parallel()
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	f := newFixture(t, "EdDSA", func(c *issuer.Config) { c.JWKSURL = server.URL })
	f.refuses(f.Token("ana", nil), fault.IssuerUnavailable, "log")
	if !strings.Contains(f.logged(), "certificate") {
		t.Error(f.logged())
	}
}

func TestVerifier_DiscoveryWithTrailingSlash(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "EdDSA", func(c *issuer.Config) { c.Issuer += "/" })
	f.Override(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == issuertest.DiscoveryPath {
			_, _ = fmt.Fprintf(w, `{"issuer": "%s/", "jwks_uri": "%[1]s/keys"}`, f.URL)
		} else {
			f.ServeDocuments(w, r)
		}
	})
	f.accepts(f.Token("ana", object{"iss": f.URL + "/"}))
}

func TestVerifier_SkipsUnusableKeys(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "RS256")
	unusable := map[string]object{
		"not meant for signatures": {"use": "enc"},
		"meant for signatures":     {"key_ops": []string{"encrypt"}},
		"RSA-OAEP":                 {"alg": "RSA-OAEP"},
		"ES256":                    {"alg": "ES256"},
		"bits":                     {"n": strings.Repeat("_", 172)},
		"is malformed":             {"e": "AQ"},
		"malformed":                {"kty": "EC", "crv": "P-256", "x": "AQ", "y": "AQ"},
		"its type":                 {"kty": "oct", "k": "c2VjcmV0"},
	}
	keys := []object{f.Key.JWK()}
	for words, change := range unusable {
		key := f.Key.JWK()
		maps.Copy(key, change)
		key["kid"] = "key " + words
		keys = append(keys, key)
	}
	f.Publish(keys...)
	f.accepts(f.Token("ana", nil))
	for words := range unusable {
		err := f.refuses(f.Key.Sign(object{"kid": "key " + words}, f.Claims("ana", nil)), fault.InvalidCredentials, "can't be used")
		if _, reason, _ := strings.Cut(err.Error(), "can't be used"); !strings.Contains(reason, words) {
			t.Errorf("%v, want %q", err, words)
		}
	}
}
