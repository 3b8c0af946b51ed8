package issuer

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/golang-jwt/jwt/v5"
)

// scheme is a signature scheme and the kind of key that it needs.
type scheme struct {
	method  jwt.SigningMethod
	keyKind string // RSA, or the name of a curve
}

// schemes maps the accepted values of alg. Ed25519 is RFC 9864's name for EdDSA with that curve.
var schemes = map[string]scheme{
	"RS256":   {jwt.SigningMethodRS256, "RSA"},
	"RS384":   {jwt.SigningMethodRS384, "RSA"},
	"RS512":   {jwt.SigningMethodRS512, "RSA"},
	"PS256":   {jwt.SigningMethodPS256, "RSA"},
	"PS384":   {jwt.SigningMethodPS384, "RSA"},
	"PS512":   {jwt.SigningMethodPS512, "RSA"},
	"ES256":   {jwt.SigningMethodES256, "P-256"},
	"ES384":   {jwt.SigningMethodES384, "P-384"},
	"ES512":   {jwt.SigningMethodES512, "P-521"},
	"EdDSA":   {jwt.SigningMethodEdDSA, "Ed25519"},
	"Ed25519": {jwt.SigningMethodEdDSA, "Ed25519"},
}

// schemeNames lists the schemes in messages.
const schemeNames = "RS256, PS256 or ES256 (or their 384 and 512 variants), or EdDSA"

var curves = map[string]elliptic.Curve{
	"P-256": elliptic.P256(), "P-384": elliptic.P384(), "P-521": elliptic.P521(),
}

// The upper limits bound the work for one token, which anyone can send.
const (
	maxKeys    = 100
	minRSABits = 2048 // RFC 7518, section 3.3
	maxRSABits = 8192
)

// signingKey is a provider's public key.
type signingKey struct {
	id     string
	issuer string            // see IDToken.KeyIssuer
	kind   string            // as in scheme
	method jwt.SigningMethod // nil if the provider publishes the key without alg
	public interface{ Equal(crypto.PublicKey) bool }
	// withdrawn is set when the provider no longer publishes the key.
	withdrawn atomic.Bool
}

func (k *signingKey) equal(other *signingKey) bool {
	return k.id == other.id && k.issuer == other.issuer && k.method == other.method &&
		k.public.Equal(other.public)
}

// supports reports whether the key may verify signatures of a scheme.
func (k *signingKey) supports(s scheme) bool {
	return k.kind == s.keyKind && (k.method == nil || k.method == s.method)
}

// jwk is a key in the format of RFC 7517.
type jwk struct {
	Type       string   `json:"kty"`
	ID         string   `json:"kid"`
	Use        string   `json:"use"`
	Operations []string `json:"key_ops"`
	Algorithm  string   `json:"alg"`
	Curve      string   `json:"crv"`
	N          string   `json:"n"`
	E          string   `json:"e"`
	X          string   `json:"x"`
	Y          string   `json:"y"`
	Issuer     string   `json:"issuer"` // Microsoft's extension
}

// parseKeys reads a JWK Set. Providers also publish keys for encryption and for other algorithms,
// so unusable keys are skipped; skipped maps their ids to the reason.
func parseKeys(document []byte) (keys []*signingKey, skipped map[string]error, err error) {
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if json.Unmarshal(document, &set) != nil || set.Keys == nil {
		return nil, nil, errors.New(`the document is not a JSON object with a "keys" array`)
	}
	if len(set.Keys) > maxKeys {
		return nil, nil, fmt.Errorf("the document has more than %d keys", maxKeys)
	}
	skipped = make(map[string]error)
	for _, raw := range set.Keys {
		var j jwk
		if json.Unmarshal(raw, &j) != nil {
			skipped[j.ID] = errMalformedKey
		} else if key, err := j.signingKey(); err != nil {
			skipped[j.ID] = err
		} else {
			keys = append(keys, key)
		}
	}
	return keys, skipped, nil
}

var errMalformedKey = errors.New("it is malformed")

func (j *jwk) signingKey() (*signingKey, error) {
	if j.Use != "" && j.Use != "sig" ||
		len(j.Operations) > 0 && !slices.Contains(j.Operations, "verify") {
		return nil, errors.New("it is not meant for signatures")
	}
	key := &signingKey{id: j.ID, issuer: j.Issuer, kind: j.Curve, method: schemes[j.Algorithm].method}
	var err error
	switch {
	case j.Type == "RSA":
		key.kind = j.Type
		key.public, err = j.rsaKey()
	case j.Type == "EC" && curves[j.Curve] != nil:
		const uncompressed = 4
		point := slices.Concat([]byte{uncompressed}, keyBytes(j.X), keyBytes(j.Y))
		if key.public, err = ecdsa.ParseUncompressedPublicKey(curves[j.Curve], point); err != nil {
			err = errMalformedKey
		}
	case j.Type == "OKP" && j.Curve == "Ed25519":
		x := keyBytes(j.X)
		key.public = ed25519.PublicKey(x)
		if len(x) != ed25519.PublicKeySize {
			err = errMalformedKey
		}
	default:
		err = errors.New("its type is not RSA, P-256, P-384, P-521 or Ed25519")
	}
	if err != nil {
		return nil, err
	}
	if j.Algorithm != "" && !key.supports(schemes[j.Algorithm]) {
		return nil, fmt.Errorf("it is for the algorithm %.32q", j.Algorithm)
	}
	return key, nil
}

func (j *jwk) rsaKey() (*rsa.PublicKey, error) {
	n, e := new(big.Int).SetBytes(keyBytes(j.N)), new(big.Int).SetBytes(keyBytes(j.E))
	if n.Sign() == 0 || e.BitLen() < 2 || e.BitLen() > 31 {
		return nil, errMalformedKey
	}
	if n.BitLen() < minRSABits || n.BitLen() > maxRSABits {
		return nil, fmt.Errorf("it has %d bits, and RSA keys need %d to %d",
			n.BitLen(), minRSABits, maxRSABits)
	}
	return &rsa.PublicKey{N: n, E: int(e.Int64())}, nil
}

// keyBytes decodes a member of a key, or returns nil. Some providers add padding.
func keyBytes(text string) []byte {
	b, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(text, "="))
	if err != nil {
		return nil
	}
	return b
}
