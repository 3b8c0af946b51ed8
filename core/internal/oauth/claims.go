package oauth

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// maxClaimsBytes keeps a ticket below maxSealedBytes. Microsoft's 200 group ids fit.
const maxClaimsBytes = 10 << 10

// claimSet is a decoded JSON object. Its numbers are json.Number, so they stay exact.
type claimSet map[string]any

// protocolClaims are credentials, or describe the token instead of the user. _claim_sources can
// contain access tokens; _claim_names stays, and shows which claims the provider has left out.
var protocolClaims = []string{
	"nonce", "nonce_supported", "at_hash", "c_hash", "s_hash", "jti", "exp", "nbf", "iat",
	"access_token", "refresh_token", "id_token", "_claim_sources", "aio", "rh", "uti",
}

// addMissing copies the claims that c does not have.
func (c claimSet) addMissing(from claimSet) {
	for name, value := range from {
		if c[name] == nil {
			c[name] = value
		}
	}
}

// encodeClaims returns the value of Identity.Claims. It refuses claims that are too large instead
// of cutting them, because an app may refuse users by any part, such as one of their groups.
func (p *Provider) encodeClaims(identity Identity, claims claimSet) (json.RawMessage, error) {
	maps.DeleteFunc(claims, func(name string, value any) bool {
		return value == nil || slices.Contains(protocolClaims, name)
	})
	// Merging could pair the address of one source with the flag of another.
	delete(claims, "email")
	delete(claims, "email_verified")
	if identity.Email != "" {
		claims["email"], claims["email_verified"] = identity.Email, identity.Trust != Unverified
	}
	claims["iss"], claims["sub"] = identity.Issuer, identity.Subject
	encoded, err := json.Marshal(claims)
	if err != nil || len(encoded) <= maxClaimsBytes {
		return encoded, err
	}
	return nil, fault.New(fault.InvalidCredentials, "the provider %q returned more than %d KiB of "+
		"claims, of which %.64q is the largest; have it send less, or remove a scope from auth.oauth",
		p.Name(), maxClaimsBytes>>10, claims.largest())
}

func (c claimSet) largest() (largest string) {
	size := 0
	for name, value := range c {
		if encoded, err := json.Marshal(value); err == nil && len(encoded) > size {
			largest, size = name, len(encoded)
		}
	}
	return largest
}
