package issuer

import (
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// EmailClaim is a token's statement about its user's email address.
type EmailClaim struct {
	// Present is false if the token has no email claim, and so says nothing about the address.
	Present bool
	// Address is "" if the token has none, or one that can't be stored.
	Address string
	// At most one of these is set, and neither if the token does not mention verification.
	Verified, Unverified bool
}

const maxEmailBytes = 254 // RFC 5321

// verificationClaims are the names of the flag in OpenID Connect, Better Auth and Microsoft Entra.
// Supabase's user_metadata.email_verified is not among them, because users can edit it.
var verificationClaims = []string{"email_verified", "emailVerified", "xms_edov"}

// EmailIn reads the address in a token's decoded claims. If the flags disagree, it is unverified.
func EmailIn(claims map[string]any) EmailClaim {
	_, present := claims["email"]
	e := EmailClaim{Present: present, Address: stringIn(claims, "email")}
	if e.Address == "" || len(e.Address) > maxEmailBytes ||
		strings.ContainsFunc(e.Address, unicode.IsControl) {
		return EmailClaim{Present: present}
	}
	for _, name := range verificationClaims {
		switch claims[name] {
		case true, "true", "1":
			e.Verified = true
		case false, "false", "0":
			e.Unverified = true
		}
	}
	e.Verified = e.Verified && !e.Unverified
	return e
}

// RoutesElsewhere reports whether a mail server may forward an address to another domain than the
// one that it ends in, as with a%other.test@example.com, other.test!a@example.com or a second @.
// Whoever reads that mail would then seem to have an address at example.com. A server may also
// decode an RFC 2047 word (=?...?=) into those signs, or end a domain at a sign that no host name
// has, as in a@other.test#.example.com. Full-width forms count too, in case it normalizes them.
func RoutesElsewhere(address string) bool {
	address = norm.NFKC.String(address)
	_, domain, _ := strings.Cut(address, "@")
	return strings.ContainsAny(address, "%!") || strings.Contains(address, "=?") ||
		strings.ContainsFunc(domain, func(r rune) bool {
			return r != '.' && r != '-' && !unicode.In(r, unicode.Letter, unicode.Mark, unicode.Digit)
		})
}

// Usable returns the address, or "" if it routes elsewhere or is marked as unverified. Anyone can
// enter an unverified address, and an account that had it would keep its owner from signing up.
func (e EmailClaim) Usable() string {
	if e.Unverified || RoutesElsewhere(e.Address) {
		return ""
	}
	return e.Address
}
