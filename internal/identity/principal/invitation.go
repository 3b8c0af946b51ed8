package principal

import (
	"crypto/rand"
	"encoding/base64"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// This file defines the format of invitation tokens: 26 random base32 characters, then the group's
// id in base64url. The id tells any node which shard to ask, and tokens need no escaping in a URL.

// secretLength is the number of random characters. They carry 130 bits.
const secretLength = 26

// NewInvitationToken returns a new token for a group.
func NewInvitationToken(g ident.GroupID) string {
	return rand.Text()[:secretLength] + base64.RawURLEncoding.EncodeToString([]byte(g))
}

// InvitationGroup returns the group that a token is for, or "" if the token is malformed.
func InvitationGroup(token string) ident.GroupID {
	if len(token) <= secretLength ||
		len(token) > secretLength+base64.RawURLEncoding.EncodedLen(ident.MaxUserID) {
		return ""
	}
	raw, err := base64.RawURLEncoding.DecodeString(token[secretLength:])
	if err != nil {
		return ""
	}
	g, err := ident.ParseGroupID(string(raw))
	if err != nil {
		return ""
	}
	return g
}
