// Package webpush defines a browser's Web Push subscription and the server's VAPID key, and
// validates them. It does no I/O and has no goroutines; core/internal/integrations/push stores
// subscriptions, and the module flows sends to them.
package webpush

import (
	"crypto/ecdh"
	"crypto/rand"
	"encoding/base64"
	"net/mail"
	"net/url"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// MaxEndpointBytes limits the URL of a subscription. Those of WNS, the longest, have about 500.
const MaxEndpointBytes = 2048

// authSecretBytes is the size of the authentication secret; see RFC 8291, section 3.2.
const authSecretBytes = 16

// Subscription is the result of a browser's PushSubscription.toJSON.
type Subscription struct {
	Endpoint string `json:"endpoint"`
	Keys     struct {
		P256dh string `json:"p256dh"`
		Auth   string `json:"auth"`
	} `json:"keys"`
	// ExpirationTime is in milliseconds since 1970, or 0 if the subscription does not expire.
	ExpirationTime float64 `json:"expirationTime,omitempty"`
}

// Normalize validates a subscription, and rewrites its keys as base64url without padding. Its
// errors quote neither the URL nor a key.
func (s *Subscription) Normalize() error {
	if len(s.Endpoint) > MaxEndpointBytes {
		return invalid("endpoint is longer than the limit of 2048 bytes")
	}
	u, err := url.Parse(s.Endpoint)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Hostname() == "" ||
		u.User != nil || strings.ContainsFunc(s.Endpoint, notInEndpoint) {
		return invalid("endpoint must be an https URL without a user, password or fragment")
	}
	public := decodeKey(s.Keys.P256dh)
	if _, err := ecdh.P256().NewPublicKey(public); err != nil {
		return invalid("keys.p256dh must be an uncompressed P-256 public key in base64url")
	}
	secret := decodeKey(s.Keys.Auth)
	if len(secret) != authSecretBytes {
		return invalid("keys.auth must be 16 bytes in base64url")
	}
	const year10000 = 253402300800000
	if !(s.ExpirationTime >= 0 && s.ExpirationTime < year10000) {
		return invalid("expirationTime must be null, or a time in milliseconds since 1970")
	}
	s.Keys.P256dh, s.Keys.Auth = encodeKey(public), encodeKey(secret)
	return nil
}

func notInEndpoint(r rune) bool { return r <= ' ' || r > '~' || r == '#' }

func invalid(problem string) error {
	return fault.New(fault.InvalidParameter,
		"%s; send the result of the browser's PushSubscription.toJSON()", problem)
}

// decodeKey accepts both alphabets of base64, with or without padding. It returns nil for an error.
func decodeKey(text string) []byte {
	text = strings.NewReplacer("+", "-", "/", "_").Replace(strings.TrimRight(text, "="))
	key, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return nil
	}
	return key
}

func encodeKey(key []byte) string { return base64.RawURLEncoding.EncodeToString(key) }

// Host returns the endpoint's host, with its port if it has one. Unlike the path, it is no secret.
func (s *Subscription) Host() string {
	u, err := url.Parse(s.Endpoint)
	if err != nil {
		return ""
	}
	return strings.ToLower(u.Host)
}

// Expires returns ExpirationTime, or the zero time if there is none.
func (s *Subscription) Expires() time.Time {
	if s.ExpirationTime == 0 {
		return time.Time{}
	}
	return time.UnixMilli(int64(s.ExpirationTime)).UTC()
}

// Expired reports whether ExpirationTime has passed.
func (s *Subscription) Expired(now time.Time) bool {
	return s.ExpirationTime != 0 && !s.Expires().After(now)
}

// Key is a VAPID key pair (RFC 8292) in base64url.
type Key struct{ Public, Private string }

// NewKey generates a key pair.
func NewKey() (Key, error) {
	key, err := ecdh.P256().GenerateKey(rand.Reader)
	if err != nil {
		return Key{}, fault.Wrap(fault.Internal, err, "generate a VAPID key")
	}
	return Key{Public: encodeKey(key.PublicKey().Bytes()), Private: encodeKey(key.Bytes())}, nil
}

// ContactAdvice describes the texts that ValidContact accepts.
const ContactAdvice = "use an email address such as mailto:ops@example.com, or an https URL, " +
	"with a public domain name"

// ValidContact reports whether text can be the subject of a VAPID token: an email address, with or
// without "mailto:", or an https URL. Apple rejects display names, spaces and localhost.
func ValidContact(text string) bool {
	if strings.ContainsFunc(text, notInEndpoint) {
		return false
	}
	var host string
	if u, err := url.Parse(text); err == nil && strings.HasPrefix(text, "https://") {
		host = u.Hostname()
	} else if a, err := mail.ParseAddress(strings.TrimPrefix(text, "mailto:")); err == nil &&
		a.Address == strings.TrimPrefix(text, "mailto:") {
		_, host, _ = strings.Cut(a.Address, "@")
	}
	return strings.Contains(host, ".") && !strings.HasSuffix(host, ".localhost")
}
