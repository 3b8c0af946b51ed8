// Package webhook decodes the signing secrets of Standard Webhooks, for the server's settings and
// for flows. It does not sign or send requests, has no state and starts no goroutines.
package webhook

import (
	"encoding/base64"
	"strings"
)

// Advice completes an error message about an invalid secret.
const Advice = "use whsec_ followed by 32 random bytes in base64, as printed by " +
	"echo whsec_$(openssl rand -base64 32)"

// Key returns the signing key in a secret, which is standard base64 after an optional "whsec_".
// Padding is optional too. ok is false for an empty key and for any other text, which the reference
// libraries either reject or decode in different ways.
func Key(secret string) (key []byte, ok bool) {
	text := strings.TrimRight(strings.TrimPrefix(secret, "whsec_"), "=\r\n")
	key, err := base64.RawStdEncoding.DecodeString(text)
	return key, err == nil && len(key) > 0
}
