package principal

import (
	"crypto/rand"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// This file makes and recognizes the user ids that the server chooses, for the accounts of guests,
// mailed codes and providers. Sign-up refuses such ids.

// GeneratedPrefix starts every generated id. It is followed by characters of lower-case base32.
const GeneratedPrefix = "u_"

const digitCount = 26

// GenerateID returns a random id, which nobody can have chosen or stored anything for.
func GenerateID() ident.UserID {
	return ident.UserID(GeneratedPrefix + strings.ToLower(rand.Text()[:digitCount]))
}

// IsGenerated reports whether an id has the form of those that GenerateID returns.
func IsGenerated(id ident.UserID) bool {
	digits, ok := strings.CutPrefix(string(id), GeneratedPrefix)
	return ok && len(digits) == digitCount &&
		strings.Trim(digits, "abcdefghijklmnopqrstuvwxyz234567") == ""
}
