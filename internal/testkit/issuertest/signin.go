package issuertest

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"
)

// The registration that a SignIn knows, and the app that uses it.
const (
	ClientID     = "the-client"
	ClientSecret = "the secret&of+the client"
	AppURL       = "https://app.example/done"
	// Verifier and Challenge are a pair for PKCE.
	Verifier  = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk"
	Challenge = "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM"
)

// SignIn is a provider at which users sign in with the authorization code flow. It serves the
// routes of OpenID Connect below any path, and those of a GitHub Enterprise Server. Set its fields
// before the first request.
type SignIn struct {
	URL  string
	Kind string // the key provider of auth.oauth
	Key  *Key
	Now  func() time.Time
	// Metadata and JWK override members of the discovery document and of the published key.
	Metadata, JWK Object
	// CheckClient reports whether a token request is the client's. By default it needs ClientSecret,
	// in the header for oidc and otherwise in the body.
	CheckClient func(*http.Request) bool

	apple *Apple // nil unless this is part of one

	mu       sync.Mutex
	grants   map[string]grant // by code, and then by access token
	requests int
}

// User is a user's data at a SignIn.
type User struct {
	// Claims override those of the ID token. For GitHub, they are the user's profile.
	Claims Object
	// Info is the response of the userinfo endpoint, or GitHub's list of addresses.
	Info any
}

// Person returns a user with an address that is verified or not.
func Person(sub, email string, verified bool) User {
	return User{Claims: Object{"sub": sub, "email": email, "email_verified": verified}}
}

type grant struct {
	User
	request url.Values
}

// NewSignIn returns a handler that the caller serves at a URL.
func NewSignIn(kind, url string) *SignIn {
	return &SignIn{URL: url, Kind: kind, Key: NewKey("first", "ES256"), Now: time.Now,
		grants: make(map[string]grant)}
}

// StartSignIn serves a SignIn on a loopback port until the end of the test.
func StartSignIn(t testing.TB, kind string) *SignIn {
	t.Helper()
	server := httptest.NewUnstartedServer(nil)
	p := NewSignIn(kind, "http://"+server.Listener.Addr().String())
	server.Config.Handler = p
	server.Start()
	t.Cleanup(server.Close)
	return p
}

// SignInEnv returns the environment variables with which a server offers one provider, whose name
// is its kind.
func SignInEnv(kind, url string, nativeClientIDs ...string) []string {
	return ProvidersEnv(SignInSetting(kind, url, nativeClientIDs...))
}

// ProvidersEnv is SignInEnv for any entries of auth.oauth.
func ProvidersEnv(entries ...string) []string {
	return []string{"KALAMDB_AUTH_REDIRECT_URLS=" + AppURL,
		"KALAMDB_AUTH_OAUTH=[" + strings.Join(entries, ", ") + "]"}
}

// SignInSetting returns the entry of auth.oauth for a SignIn, as JSON.
func SignInSetting(kind, url string, nativeClientIDs ...string) string {
	native := "" // the previous release refuses the key
	if len(nativeClientIDs) > 0 {
		native = fmt.Sprintf(`, "native_client_ids": %q`, strings.Join(nativeClientIDs, " "))
	}
	return fmt.Sprintf(
		`{"name": %q, "provider": %[1]q, "issuer": %q, "client_id": %q, "client_secret": %q%s}`,
		kind, url, ClientID, ClientSecret, native)
}

// Authorize has a user consent to the request in a location, and returns the response's parameters.
func (p *SignIn) Authorize(location string, user User) (url.Values, error) {
	u, err := url.Parse(location)
	if err != nil {
		return nil, err
	}
	request := u.Query()
	if !strings.HasPrefix(location, p.URL+"/login/oauth/authorize?") ||
		request.Get("client_id") != ClientID || request.Get("response_type") != "code" {
		return nil, fmt.Errorf("%s is not an authorization request", location)
	}
	return url.Values{"code": {p.remember(grant{user, request})}, "state": request["state"]}, nil
}

func (p *SignIn) remember(g grant) (secret string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	secret = rand.Text()
	p.grants[secret] = g
	return secret
}

// TokenRequests returns the number of requests to the token endpoint so far.
func (p *SignIn) TokenRequests() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.requests
}

// ServeHTTP implements http.Handler.
func (p *SignIn) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	g, authorized := p.grants[strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")]
	p.mu.Unlock()
	switch path := r.URL.Path; {
	case strings.HasSuffix(path, DiscoveryPath):
		writeJSON(w, http.StatusOK, merge(Object{
			"issuer": p.URL, "jwks_uri": p.URL + KeysPath, "userinfo_endpoint": p.URL + "/userinfo",
			"authorization_endpoint": p.URL + "/login/oauth/authorize",
			"token_endpoint":         p.URL + "/login/oauth/access_token",
		}, p.Metadata))
	case path == KeysPath:
		writeJSON(w, http.StatusOK, Object{"keys": []Object{merge(p.Key.JWK(), p.JWK)}})
	case p.apple != nil && p.apple.Down.Load():
		w.WriteHeader(http.StatusServiceUnavailable)
	case p.apple != nil && path == revokePath:
		p.apple.serveRevoke(w, r)
	case path == "/login/oauth/access_token":
		p.serveToken(w, r)
	case !authorized:
		w.WriteHeader(http.StatusUnauthorized)
	case path == "/api/v3/user", path == "/userinfo" && g.Info == nil:
		writeJSON(w, http.StatusOK, g.Claims)
	case g.Info != nil && (path == "/api/v3/user/emails" || path == "/userinfo"):
		writeJSON(w, http.StatusOK, g.Info)
	default:
		http.NotFound(w, r)
	}
}

func writeJSON(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(v)
}

func (p *SignIn) isClient(r *http.Request) bool {
	if p.CheckClient != nil {
		return p.CheckClient(r)
	}
	if id, secret, _ := r.BasicAuth(); p.Kind == "oidc" {
		return id == ClientID && secret == url.QueryEscape(ClientSecret)
	}
	return r.FormValue("client_id") == ClientID && r.FormValue("client_secret") == ClientSecret
}

func (p *SignIn) serveToken(w http.ResponseWriter, r *http.Request) {
	isClient, code := p.isClient(r), r.FormValue("code")
	p.mu.Lock()
	p.requests++
	g, known := p.grants[code]
	if isClient {
		delete(p.grants, code)
	}
	p.mu.Unlock()
	refuse := func(standard, github string) {
		if p.Kind != "github" {
			writeJSON(w, http.StatusBadRequest, Object{"error": standard})
			return
		}
		w.Header().Set("Content-Type", "application/x-www-form-urlencoded")
		_, _ = io.WriteString(w, "error="+github)
	}
	challenge := ""
	if verifier := r.FormValue("code_verifier"); verifier != "" {
		sum := sha256.Sum256([]byte(verifier))
		challenge = encode(sum[:])
	}
	switch {
	case !isClient:
		refuse("invalid_client", "incorrect_client_credentials")
	case !known || challenge != g.request.Get("code_challenge") ||
		r.FormValue("redirect_uri") != g.request.Get("redirect_uri") ||
		p.apple != nil && r.FormValue("client_id") != g.request.Get("client_id"):
		refuse("invalid_grant", "bad_verification_code")
	case p.Kind == "github":
		writeJSON(w, http.StatusOK, Object{"access_token": p.remember(g), "token_type": "bearer"})
	default:
		tokens := Object{"access_token": p.remember(g), "token_type": "Bearer", "id_token": p.idToken(g)}
		if p.apple != nil {
			tokens["refresh_token"] = p.apple.newRefreshToken(g)
		}
		writeJSON(w, http.StatusOK, tokens)
	}
}

func (p *SignIn) idToken(g grant) string {
	now := p.Now().Unix()
	return p.Key.Sign(nil, merge(Object{
		"iss": p.URL, "aud": g.request.Get("client_id"), "iat": now, "exp": now + 3600,
		"nonce": g.request.Get("nonce"),
	}, g.Claims))
}

// Ticket does a browser's part of a sign-in with Challenge, which starts at one server's URL and
// returns to another's.
func (p *SignIn) Ticket(ctx context.Context, startURL, returnURL string, user User) (
	string, error,
) {
	path := "/v1/api/auth/oauth/" + p.Kind
	location, cookie, err := Follow(ctx, startURL+path+"?code_challenge="+Challenge+"&redirect_to="+
		url.QueryEscape(AppURL), nil)
	if err != nil {
		return "", err
	}
	response, err := p.Authorize(location, user)
	if err != nil {
		return "", err
	}
	location, _, err = Follow(ctx, returnURL+path+"/callback?"+response.Encode(),
		http.Header{"Cookie": {cookie}})
	ticket, ok := strings.CutPrefix(location, AppURL+"#kalam_ticket=")
	if !ok {
		return "", cmp.Or(err, fmt.Errorf("the sign-in ended at %s", location))
	}
	return ticket, nil
}

// Follow sends a GET that must be redirected. It returns the location, and the cookie that was set
// as name=value.
func Follow(ctx context.Context, address string, header http.Header) (
	location, cookie string, _ error,
) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return "", "", err
	}
	maps.Copy(req.Header, header)
	res, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		return "", "", err
	}
	defer func() { _ = res.Body.Close() }()
	if res.StatusCode != http.StatusFound {
		body, _ := io.ReadAll(res.Body)
		return "", "", fmt.Errorf("status %d: %s", res.StatusCode, body)
	}
	cookie, _, _ = strings.Cut(res.Header.Get("Set-Cookie"), ";")
	return res.Header.Get("Location"), cookie, nil
}
