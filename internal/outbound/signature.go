package outbound

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strings"
)

// This file decodes the signing secrets of Standard Webhooks and computes signatures, for the
// server's settings and for flows.

// SigningSecretAdvice completes an error message about an invalid secret.
const SigningSecretAdvice = "use whsec_ followed by 32 random bytes in base64, as printed by " +
	"echo whsec_$(openssl rand -base64 32)"

// SigningKey returns the signing key in a secret, which is standard base64 after an optional
// "whsec_". Padding is optional too. ok is false for an empty key and for any other text, which the
// reference libraries either reject or decode in different ways.
func SigningKey(secret string) (key []byte, ok bool) {
	text := strings.TrimRight(strings.TrimPrefix(secret, "whsec_"), "=\r\n")
	key, err := base64.RawStdEncoding.DecodeString(text)
	return key, err == nil && len(key) > 0
}

// SigningKeys returns the keys in one secret, or in two that are separated by a space or comma, as
// during a rotation. Both of those need the prefix "whsec_", or a phrase of two words would be
// valid.
func SigningKeys(secrets string) (keys [][]byte, ok bool) {
	if key, ok := SigningKey(secrets); ok {
		return [][]byte{key}, true
	}
	both := strings.Fields(strings.Replace(secrets, ",", " ", 1))
	if len(both) != 2 {
		return nil, false
	}
	for _, secret := range both {
		key, ok := SigningKey(secret)
		if !ok || !strings.HasPrefix(secret, "whsec_") {
			return nil, false
		}
		keys = append(keys, key)
	}
	return keys, true
}

// Sign returns the header webhook-signature, with one signature for each key.
func Sign(keys [][]byte, id, timestamp, body string) string {
	signatures := make([]string, len(keys))
	for i, key := range keys {
		h := hmac.New(sha256.New, key)
		fmt.Fprintf(h, "%s.%s.%s", id, timestamp, body)
		signatures[i] = "v1," + base64.StdEncoding.EncodeToString(h.Sum(nil))
	}
	return strings.Join(signatures, " ")
}
