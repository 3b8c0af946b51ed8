// Package issuertest runs an identity provider on a loopback port for tests. It serves a discovery
// document and keys, and signs tokens. Its server stops at the end of the test.
package issuertest

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	_ "crypto/sha256" // for crypto.SHA256
	_ "crypto/sha512" // for crypto.SHA384 and crypto.SHA512
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Audience is the aud claim of the provider's tokens.
const Audience = "chat"

// The paths that the provider serves.
const (
	DiscoveryPath = "/.well-known/openid-configuration"
	KeysPath      = "/keys"
)

// Object is a JSON object: a header, claims or a key.
type Object = map[string]any

// Key is a private key.
type Key struct {
	ID, Algorithm string
	private       crypto.Signer
}

// NewKey generates a key for an algorithm such as RS256, PS384, ES512 or EdDSA.
func NewKey(id, algorithm string) *Key {
	k := &Key{ID: id, Algorithm: algorithm}
	var err error
	switch algorithm[:2] {
	case "RS", "PS":
		k.private, err = rsa.GenerateKey(rand.Reader, 2048)
	case "ES":
		curves := map[string]elliptic.Curve{
			"ES256": elliptic.P256(), "ES384": elliptic.P384(), "ES512": elliptic.P521(),
		}
		k.private, err = ecdsa.GenerateKey(curves[algorithm], rand.Reader)
	default:
		_, k.private, err = ed25519.GenerateKey(rand.Reader)
	}
	check(err)
	return k
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

var encode = base64.RawURLEncoding.EncodeToString

// JWK returns the public key as a provider publishes it.
func (k *Key) JWK() Object {
	jwk := Object{"kid": k.ID, "alg": k.Algorithm, "use": "sig"}
	switch public := k.private.Public().(type) {
	case *rsa.PublicKey:
		jwk["kty"], jwk["n"], jwk["e"] = "RSA", encode(public.N.Bytes()), "AQAB"
	case *ecdsa.PublicKey:
		point, err := public.Bytes()
		check(err)
		jwk["kty"], jwk["crv"] = "EC", public.Params().Name
		middle := 1 + len(point)/2
		jwk["x"], jwk["y"] = encode(point[1:middle]), encode(point[middle:])
	case ed25519.PublicKey:
		jwk["kty"], jwk["crv"], jwk["x"] = "OKP", "Ed25519", encode(public)
	}
	return jwk
}

// Sign returns a token. header overrides the usual members, and nil removes one.
func (k *Key) Sign(header, claims Object) string {
	header = merge(Object{"alg": k.Algorithm, "kid": k.ID, "typ": "JWT"}, header)
	text := segment(header) + "." + segment(claims)
	hash := cmp.Or(map[string]crypto.Hash{"384": crypto.SHA384, "512": crypto.SHA512}[k.Algorithm[2:]],
		crypto.SHA256)
	digest := hash.New()
	digest.Write([]byte(text))
	sum := digest.Sum(nil)
	var signature []byte
	var err error
	switch private := k.private.(type) {
	case *rsa.PrivateKey:
		var options crypto.SignerOpts = hash
		if k.Algorithm[0] == 'P' {
			options = &rsa.PSSOptions{Hash: hash, SaltLength: rsa.PSSSaltLengthEqualsHash}
		}
		signature, err = private.Sign(rand.Reader, sum, options)
	case *ecdsa.PrivateKey:
		r, s, err := ecdsa.Sign(rand.Reader, private, sum)
		check(err)
		size := (private.Params().BitSize + 7) / 8
		signature = append(r.FillBytes(make([]byte, size)), s.FillBytes(make([]byte, size))...)
	case ed25519.PrivateKey:
		signature = ed25519.Sign(private, []byte(text))
	}
	check(err)
	return text + "." + encode(signature)
}

func segment(o Object) string {
	b, err := json.Marshal(o)
	check(err)
	return encode(b)
}

func merge(base, changes Object) Object {
	maps.Copy(base, changes)
	maps.DeleteFunc(base, func(_ string, v any) bool { return v == nil })
	return base
}

// Provider is a running provider. Its methods are safe for concurrent use.
type Provider struct {
	URL string           // also its iss
	Key *Key             // signs the tokens of Token; published at the start
	Now func() time.Time // for iat and exp; set it before the first token

	requests atomic.Int64
	mu       sync.Mutex
	keys     []Object
	override http.HandlerFunc
}

// Start starts a provider with one key for the algorithm.
func Start(t testing.TB, algorithm string) *Provider {
	t.Helper()
	p := &Provider{Key: NewKey("first", algorithm), Now: time.Now}
	p.Publish(p.Key.JWK())
	server := httptest.NewUnstartedServer(http.HandlerFunc(p.serve))
	p.URL = "http://" + server.Listener.Addr().String()
	server.Start()
	t.Cleanup(server.Close)
	return p
}

func (p *Provider) serve(w http.ResponseWriter, r *http.Request) {
	p.requests.Add(1)
	p.mu.Lock()
	override := p.override
	p.mu.Unlock()
	if override != nil {
		override(w, r)
	} else {
		p.ServeDocuments(w, r)
	}
}

// ServeDocuments is the provider's usual handler.
func (p *Provider) ServeDocuments(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	keys := p.keys
	p.mu.Unlock()
	switch r.URL.Path {
	case DiscoveryPath:
		_ = json.NewEncoder(w).Encode(Object{"issuer": p.URL, "jwks_uri": p.URL + KeysPath})
	case KeysPath:
		_ = json.NewEncoder(w).Encode(Object{"keys": keys})
	default:
		http.NotFound(w, r)
	}
}

// Publish replaces the published keys.
func (p *Provider) Publish(keys ...Object) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.keys = append([]Object{}, keys...)
}

// Override has h answer all requests; nil restores the usual handler.
func (p *Provider) Override(h http.HandlerFunc) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.override = h
}

// Down is a handler for a provider that is down.
func Down(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }

// Requests returns the number of requests so far.
func (p *Provider) Requests() int { return int(p.requests.Load()) }

// Claims returns the claims of a token that lasts an hour. changes overrides them, and nil removes
// one.
func (p *Provider) Claims(sub string, changes Object) Object {
	now := p.Now().Unix()
	usual := Object{"iss": p.URL, "sub": sub, "aud": Audience, "iat": now, "exp": now + 3600}
	return merge(usual, changes)
}

// Token returns a token with Claims(sub, changes).
func (p *Provider) Token(sub string, changes Object) string {
	return p.Key.Sign(nil, p.Claims(sub, changes))
}

// Env returns the environment variable with which a server accepts the provider under a name.
func (p *Provider) Env(name string) string {
	return fmt.Sprintf(`KALAMDB_AUTH_ISSUERS=[{"name": %q, "issuer": %q, "audience": %q}]`,
		name, p.URL, Audience)
}
