package auth_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/internal/issuer"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/testkit/issuertest"
)

// trust restarts the service with p as the issuer "idp".
func (w *world) trust(t testing.TB, p *issuertest.Provider, former ...string) *world {
	t.Helper()
	p.Now = func() time.Time { return w.now }
	v, err := issuer.New(t.Context(), issuer.Options{Now: p.Now, Issuers: []auth.Issuer{
		{Name: "idp", Issuer: p.URL, Audience: []string{issuertest.Audience}, FormerIssuers: former},
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(v.Close)
	return w.with(t, auth.Options{Issuers: v, Audience: "for our own tokens"})
}

func (w *world) mustVerify(t testing.TB, token string) session.Identity {
	t.Helper()
	id, err := w.Verify(t.Context(), token)
	if err != nil {
		t.Fatal(err)
	}
	return id
}

func (w *world) mustRefuse(t testing.TB, token, words string) {
	t.Helper()
	if _, err := w.Verify(t.Context(), token); !fault.Is(err, fault.InvalidCredentials) || !strings.Contains(err.Error(), words) {
		t.Errorf("got %v, want %q", err, words)
	}
}

func TestService_OutsideTokenCreatesAnOrdinaryUser(t *testing.T) {
	t.Parallel()
	p := issuertest.Start(t, "EdDSA")
	w := newWorld(t).trust(t, p)
	token := p.Token("root", issuertest.Object{"role": "dba", "epoch": 99, "email": "ana@example.com"})
	var wg sync.WaitGroup
	for range 10 {
		wg.Go(func() {
			if id, err := w.Verify(t.Context(), token); err != nil || id.Caller != "idp:root" || id.Role != ident.RoleUser || id.Epoch != 0 {
				t.Errorf("%+v, %v", id, err)
			}
		})
	}
	wg.Wait()
	if u, err := w.User(t.Context(), "idp:root"); err != nil || u.Issuer != p.URL || u.Email != "ana@example.com" {
		t.Errorf("%+v, %v", u, err)
	}
	_, err := w.Refresh(t.Context(), token)
	wantCode(t, "an outside token as a refresh token", err, fault.InvalidCredentials)
}

func TestService_OutsideTokenOpensOnlyItsIssuersAccounts(t *testing.T) {
	t.Parallel()
	first, second := issuertest.Start(t, "EdDSA"), issuertest.Start(t, "EdDSA")
	w := newWorld(t).trust(t, first)
	w.add(t, "idp:admin", ident.RoleDBA)
	w.mustRefuse(t, first.Token("admin", nil), "not created by the issuer")
	w.mustVerify(t, w.foreign(t, "idp:ours", nil))
	w.mustRefuse(t, first.Token("ours", nil), "not created by the issuer")

	w.mustVerify(t, first.Token("ana", nil))
	w.trust(t, second).mustRefuse(t, second.Token("ana", nil), "former_issuers")
	w.trust(t, second, first.URL).mustVerify(t, second.Token("ana", nil))
	w.mustRefuse(t, first.Token("ana", nil), "iss claim")
}

func TestService_OwnTokensBesideIssuers(t *testing.T) {
	t.Parallel()
	p := issuertest.Start(t, "EdDSA")
	w := newWorld(t).trust(t, p)
	if id := w.mustVerify(t, w.foreign(t, "ana", map[string]any{"iss": p.URL})); id.Caller != "ana" {
		t.Errorf("the caller is %s", id.Caller)
	}
	unsigned := p.Key.Sign(issuertest.Object{"alg": "HS256"}, p.Claims("ana", nil))
	w.mustRefuse(t, unsigned[:strings.LastIndexByte(unsigned, '.')+1]+strings.Repeat("A", 43), "HS256")
	w.mustRefuse(t, "opaque", "not a signed JWT")
}

func TestService_LogoutWithOutsideTokens(t *testing.T) {
	t.Parallel()
	p := issuertest.Start(t, "ES256")
	w := newWorld(t).trust(t, p)
	w.now = w.now.Truncate(time.Second).Add(990 * time.Millisecond) // a logout everywhere waits for the next second
	phone, laptop := p.Token("ana", issuertest.Object{"sid": "phone"}), p.Token("ana", issuertest.Object{"sid": "laptop"})
	undated := p.Token("ana", issuertest.Object{"iat": nil})

	id := w.mustVerify(t, phone)
	if err := w.Logout(t.Context(), id); err != nil {
		t.Fatal(err)
	}
	w.mustRefuse(t, phone, "has ended")
	w.mustRefuse(t, p.Token("ana", issuertest.Object{"sid": "phone"}), "has ended") // the same but for its signature
	wantCode(t, "a connection of the ended login", w.Current(id), fault.InvalidCredentials)
	w.mustVerify(t, undated)

	id = w.mustVerify(t, laptop)
	id.Login = ""
	if err := w.Logout(t.Context(), id); err != nil {
		t.Fatal(err)
	}
	w.mustRefuse(t, laptop, "has ended")
	w.mustRefuse(t, undated, "iat")
	w.now = w.now.Add(10 * time.Millisecond)
	w.mustVerify(t, p.Token("ana", nil))
}

func TestService_LogoutEverywhereEndsATokenFromAFastClock(t *testing.T) {
	t.Parallel()
	p := issuertest.Start(t, "ES256")
	w := newWorld(t).trust(t, p)
	w.now = w.now.Truncate(time.Second).Add(990 * time.Millisecond)
	ahead := p.Token("ana", issuertest.Object{"iat": w.now.Unix() + 20})
	if err := w.LogoutEverywhere(t.Context(), w.mustVerify(t, ahead)); err != nil {
		t.Fatal(err)
	}
	w.mustRefuse(t, ahead, "has ended")
	w.now = w.now.Add(10 * time.Millisecond)
	w.mustVerify(t, p.Token("ana", nil))
}

// BenchmarkService_VerifyCached compares the server's own token with outside ones. They take turns
// in short rounds, so that changes in the machine's speed affect both, and the medians are compared.
func BenchmarkService_VerifyCached(b *testing.B) {
	p := issuertest.Start(b, "RS256")
	w := newWorld(b).trust(b, p)
	login, err := w.Login(b.Context(), "root", "root-password")
	if err != nil {
		b.Fatal(err)
	}
	for i := range 20 { // a Go map with few entries does not hash its keys
		w.mustVerify(b, w.foreign(b, fmt.Sprint(i), nil))
		w.mustVerify(b, p.Token(fmt.Sprint(i), nil))
		w.mustVerify(b, p.Token(fmt.Sprint(i), issuertest.Object{"scope": strings.Repeat("x", 2000)}))
	}
	for _, extra := range []int{200, 1000, 2600} {
		outside := p.Token("auth0|6553da60a54af58e29493993", issuertest.Object{"scope": strings.Repeat("x", extra)})
		w.mustVerify(b, outside)
		b.Run(fmt.Sprintf("%d bytes", len(outside)), func(b *testing.B) {
			const round = 100
			var rounds [2][]time.Duration
			ctx := b.Context()
			for b.Loop() {
				for i, token := range []string{login.AccessToken, outside} {
					start := time.Now()
					for range round {
						if _, err := w.Verify(ctx, token); err != nil {
							b.Fatal(err)
						}
					}
					rounds[i] = append(rounds[i], time.Since(start))
				}
			}
			median := func(d []time.Duration) float64 {
				slices.Sort(d)
				return float64(d[len(d)/2]) / round
			}
			own, other := median(rounds[0]), median(rounds[1])
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(own, "ns/own")
			b.ReportMetric(other, "ns/outside")
			b.ReportMetric(other/own, "outside/own")
		})
	}
}
