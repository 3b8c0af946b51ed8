// Package tokenclaim reads the claims of a JWT, so that TOKEN_CLAIM and an issuer's require setting
// see the same values. It verifies nothing, and has no goroutines.
package tokenclaim

import (
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"
)

// Set is the claims of a token as a JSON object. The zero value has no claims.
type Set string

// Deferred stands for the claims of a user whose work runs after their request, as in an import or
// a flow. It has no claims, but unlike the zero value it does not show that a claim is missing.
const Deferred Set = "deferred"

// Of returns the claims of a token in compact form, or none if it has another form.
func Of(token string) Set {
	_, rest, _ := strings.Cut(token, ".")
	payload, _, _ := strings.Cut(rest, ".")
	object, err := base64.RawURLEncoding.DecodeString(payload)
	if err != nil {
		return ""
	}
	return Set(object)
}

// Text returns the content of a claim that is a string, and the JSON of any other. It returns false
// if the claim is missing or null. Names are case-sensitive.
func (s Set) Text(name string) (string, bool) { return text(s.member(name)) }

// Mentions reports whether there is a claim of that name, even if it is null.
func (s Set) Mentions(name string) bool { return s.member(name) != nil }

// Has reports whether the Text of a claim is want, or the claim is a list with such an item.
func (s Set) Has(name, want string) bool {
	claim := s.member(name)
	var items []json.RawMessage
	if json.Unmarshal(claim, &items) != nil {
		items = []json.RawMessage{claim}
	}
	for _, item := range items {
		if got, ok := text(item); ok && got == want {
			return true
		}
	}
	return false
}

// secondFactorMethods are the values of amr that make a second factor together with a password.
// Alone they may be a login without a password. All but totp are from RFC 8176.
var secondFactorMethods = []string{"otp", "totp", "sms", "hwk", "swk"}

// AssertsSecondFactor reports whether the token's login used more than one factor, according to amr
// or to Supabase's aal.
func (s Set) AssertsSecondFactor() bool {
	if !strings.Contains(string(s), `"amr"`) && !strings.Contains(string(s), `"aal"`) {
		return false // without decoding
	}
	uses := func(method string) bool { return s.Has("amr", method) }
	return uses("mfa") || s.Has("aal", "aal2") ||
		uses("pwd") && slices.ContainsFunc(secondFactorMethods, uses)
}

func (s Set) member(name string) json.RawMessage {
	var members map[string]json.RawMessage
	if json.Unmarshal([]byte(s), &members) != nil {
		return nil
	}
	return members[name]
}

func text(claim json.RawMessage) (string, bool) {
	if len(claim) == 0 || string(claim) == "null" {
		return "", false
	}
	var content string
	if json.Unmarshal(claim, &content) != nil {
		return string(claim), true
	}
	return content, true
}
