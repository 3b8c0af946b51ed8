package issuertest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"math/big"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
)

// The registration of a native app, and the developer's at Apple.
const (
	NativeClientID = "com.example.app"
	AppleTeamID    = "TEAM012345"
	AppleKeyID     = "KEY0123456"
)

// refreshTokenPrefix starts every refresh token, so that a test can search for leaks.
const refreshTokenPrefix = "apple-refresh-token-"

// HasRefreshToken reports whether text contains a refresh token of an Apple.
func HasRefreshToken(text string) bool { return strings.Contains(text, refreshTokenPrefix) }

// Native does the part of a provider's library in an app. It returns an ID token for
// NativeClientID with the hash of the nonce, and an authorization code.
func (p *SignIn) Native(user User, nonce string) (idToken, code string) {
	sum := sha256.Sum256([]byte(nonce))
	g := grant{user, url.Values{
		"client_id": {NativeClientID}, "nonce": {hex.EncodeToString(sum[:])},
	}}
	return p.idToken(g), p.remember(g)
}

// Apple is a SignIn with Apple's rules for client secrets, refresh tokens and their revocation.
type Apple struct {
	*SignIn
	// PrivateKey is the developer's key, in PEM format.
	PrivateKey string
	// Down makes the endpoints for tokens and for revocation return status 503.
	Down atomic.Bool

	public *ecdsa.PublicKey
	tokens map[string]authorization // the valid refresh tokens; guarded by SignIn.mu
}

type authorization struct {
	subject  any
	clientID string
}

// NewApple returns a handler that the caller serves at a URL.
func NewApple(url string) (*Apple, error) { return appleOver(NewSignIn("apple", url)) }

// StartApple serves an Apple on a loopback port until the end of the test.
func StartApple(t testing.TB) *Apple {
	t.Helper()
	a, err := appleOver(StartSignIn(t, "apple"))
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func appleOver(p *SignIn) (*Apple, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	a := &Apple{
		SignIn: p, public: &key.PublicKey, tokens: make(map[string]authorization),
		PrivateKey: string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})),
	}
	a.apple, a.CheckClient = a, a.checkSecret
	a.Metadata = Object{"revocation_endpoint": a.URL + revokePath}
	return a, nil
}

// Setting returns the provider's entry of auth.oauth as JSON.
func (a *Apple) Setting() string {
	return fmt.Sprintf(`{"name": "apple", "provider": "apple", "issuer": %q, "client_id": %q, `+
		`"native_client_ids": %q, "team_id": %q, "key_id": %q, "private_key": %q}`,
		a.URL, ClientID, NativeClientID, AppleTeamID, AppleKeyID, a.PrivateKey)
}

const revokePath = "/revoke"

// checkSecret requires a JWT that the developer has signed for the request's client id.
func (a *Apple) checkSecret(r *http.Request) bool {
	parts := strings.Split(r.PostFormValue("client_secret"), ".")
	var header, claims Object
	if len(parts) != 3 || !decodeJSON(parts[0], &header) || !decodeJSON(parts[1], &claims) {
		return false
	}
	signature, err := base64.RawURLEncoding.DecodeString(parts[2])
	sum := sha256.Sum256([]byte(parts[0] + "." + parts[1]))
	expires, _ := claims["exp"].(float64)
	return err == nil && len(signature) == 64 && header["kid"] == AppleKeyID &&
		claims["iss"] == AppleTeamID && claims["aud"] == a.URL && int64(expires) > a.Now().Unix() &&
		claims["sub"] == r.PostFormValue("client_id") && ecdsa.Verify(a.public, sum[:],
		new(big.Int).SetBytes(signature[:32]), new(big.Int).SetBytes(signature[32:]))
}

func decodeJSON(part string, v any) bool {
	text, err := base64.RawURLEncoding.DecodeString(part)
	return err == nil && json.Unmarshal(text, v) == nil
}

func (a *Apple) newRefreshToken(g grant) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	token := refreshTokenPrefix + rand.Text()
	a.tokens[token] = authorization{g.Claims["sub"], g.request.Get("client_id")}
	return token
}

// serveRevoke ends a user's authorization of a client. An unknown token is no error.
func (a *Apple) serveRevoke(w http.ResponseWriter, r *http.Request) {
	isClient := a.checkSecret(r)
	a.mu.Lock()
	defer a.mu.Unlock()
	revoked, known := a.tokens[r.PostFormValue("token")]
	if !isClient || known && revoked.clientID != r.PostFormValue("client_id") {
		writeJSON(w, http.StatusBadRequest, Object{"error": "invalid_client"})
		return
	}
	for token, other := range a.tokens {
		if other == revoked {
			delete(a.tokens, token)
		}
	}
}

// Authorizations returns the number of clients for which a user has a valid refresh token.
func (a *Apple) Authorizations(subject string) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	clients := make(map[string]bool)
	for _, granted := range a.tokens {
		if granted.subject == subject {
			clients[granted.clientID] = true
		}
	}
	return len(clients)
}
