package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/testkit/issuertest"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

func exchangeBody(ticket string) string {
	return fmt.Sprintf(`{"ticket": %q, "verifier": %q}`, ticket, issuertest.Verifier)
}

func TestOAuth_formPostBehindProxy(t *testing.T) {
	t.Parallel()
	apple := issuertest.StartSignIn(t, "apple")
	s := servertest.Start(t, issuertest.SignInEnv("apple", apple.URL)...)
	const path = wire.PathOAuth + "/apple"
	for target, status := range map[string]int{
		path + "?redirect_to=https://other.example/": 403, path: 400, wire.PathOAuth + "/other": 404, path + "/callback?state=x": 401,
	} {
		if res, body := s.Do(t, http.MethodGet, target, nil); res.StatusCode != status {
			t.Errorf("%s: got %d %s, want %d", target, res.StatusCode, body, status)
		}
	}
	location, cookie, err := issuertest.Follow(t.Context(), s.URL+path+"?code_challenge="+issuertest.Challenge+
		"&redirect_to="+issuertest.AppURL, http.Header{"X-Forwarded-Proto": {"https"}})
	if err != nil || !strings.Contains(location, url.QueryEscape("https://"+s.Addr+path+"/callback")) {
		t.Fatal(location, err)
	}
	form, err := apple.Authorize(location, issuertest.Person("1", "ana@example.com", true))
	if err != nil {
		t.Fatal(err)
	}
	form.Set("user", `{"name": "Ana"}`)
	post, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, s.URL+path+"/callback", strings.NewReader(form.Encode()))
	post.Header.Set("Origin", "https://provider.example")
	res, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(post)
	if err != nil {
		t.Fatal(err)
	}
	_ = res.Body.Close()
	next, err := res.Location()
	if err != nil || res.StatusCode != http.StatusSeeOther || next.Query().Has("user") || res.Header.Get("Access-Control-Allow-Origin") != "" {
		t.Fatalf("got %d %v, %v", res.StatusCode, res.Header, err)
	}
	location, _, err = issuertest.Follow(t.Context(), next.String(), http.Header{"Cookie": {cookie}})
	ticket, ok := strings.CutPrefix(location, issuertest.AppURL+"#kalam_ticket=")
	if !ok {
		t.Fatal(location, err)
	}

	body := exchangeBody(ticket)
	postAuth(t, s, wire.PathExchange, body, 403, "origin", servertest.With("Origin", "https://provider.example"))
	postAuth(t, s, wire.PathExchange, body, 401, "INVALID_CREDENTIALS", servertest.Bearer("expired"))
	postAuth(t, s, wire.PathExchange, `{"link": true, `+body[1:], 401, "AUTH_REQUIRED")
	postAuth(t, s, wire.PathExchange, body, 200, `"email":"ana@example.com","email_verified":true`)
	postAuth(t, s, wire.PathExchange, body, 401, "already been used")

	settings, _ := json.Marshal(s.MustSQL(t, servertest.Root(), "SELECT * FROM system.settings WHERE name IN ('auth.oauth', 'auth.deny')"))
	if text := string(settings); !strings.Contains(text, issuertest.ClientID) || !strings.Contains(text, "IMPORT USER DATA") {
		t.Errorf("the settings are %s", text)
	}
	for _, secret := range []string{"the secret", ticket, form.Get("code")} {
		if strings.Contains(string(settings)+s.Log.String(), secret) {
			t.Errorf("%q is in the settings or the log", secret)
		}
	}
}

func TestOAuth_acrossNodes_system(t *testing.T) {
	t.Parallel()
	provider := issuertest.StartSignIn(t, "oidc")
	nodes := servertest.StartNodes(t, 3, append(issuertest.SignInEnv("oidc", provider.URL), "KALAMDB_CLUSTER_REPLICAS=1")...)
	ticket := func(i int) string {
		text, err := provider.Ticket(t.Context(), nodes[i%3].URL, nodes[(i+1)%3].URL, issuertest.Person("1", "", false))
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	// race sends one ticket to each node at once, and returns the users of the logins.
	race := func(tickets ...string) (users []string) {
		logins := make([]wire.TokenResponse, len(nodes))
		var wg sync.WaitGroup
		for i, node := range nodes {
			wg.Go(func() {
				_, body := node.Do(t, http.MethodPost, wire.PathExchange, strings.NewReader(exchangeBody(tickets[i])))
				if err := json.Unmarshal(body, &logins[i]); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		for _, login := range logins {
			if login.AccessToken != "" {
				users = append(users, string(login.User.ID))
			}
		}
		return users
	}
	users := race(ticket(0), ticket(1), ticket(2))
	if len(users) != 3 || users[0] != users[1] || users[0] != users[2] {
		t.Fatalf("three first sign-ins of one person opened %v", users)
	}
	once := ticket(0)
	if again := race(once, once, once); len(again) != 1 || again[0] != users[0] {
		t.Errorf("one ticket opened %v", again)
	}
}
