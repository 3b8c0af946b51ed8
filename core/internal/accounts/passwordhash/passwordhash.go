// Package passwordhash verifies the password hashes of other systems, which accounts keep from
// CREATE USER ... PASSWORD HASH until their first login. Anyone can make the server verify such a
// hash, so its cost is limited. Errors never contain a part of a hash.
//
// The package has no state. Callers limit how many hashes are verified at once.
package passwordhash

import (
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"hash"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/crypto/argon2"
	"golang.org/x/crypto/bcrypt"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// importedPrefix marks an account's secret as a hash of another system.
const importedPrefix = "imported:"

// The highest costs. Each takes about a second, and is above the defaults of common frameworks.
const (
	maxBcryptCost       = 14
	maxPBKDF2Iterations = 3_000_000
	maxArgonKiB         = 128 << 10
	maxArgonTotalKiB    = 1 << 20 // memory times passes
	maxArgonThreads     = 16
)

// verifier reports whether a password has a certain hash.
type verifier func(password string) bool

// Import validates a hash, and returns the secret to store in the account.
func Import(encoded string) (secret string, err error) {
	if _, err := parse(encoded); err != nil {
		return "", err
	}
	return importedPrefix + encoded, nil
}

// IsImported reports whether an account's secret came from Import.
func IsImported(secret string) bool { return strings.HasPrefix(secret, importedPrefix) }

// Verify reports whether a password matches a secret from Import. An empty one never does.
func Verify(secret, password string) bool {
	verify, err := parse(strings.TrimPrefix(secret, importedPrefix))
	return err == nil && verify(password) && password != ""
}

func parse(encoded string) (verifier, error) {
	if m := bcryptHash.FindStringSubmatch(encoded); m != nil {
		return parseBcrypt(encoded, number(m[1]))
	}
	if m := argonHash.FindStringSubmatch(encoded); m != nil {
		return parseArgon(m[1], m[2], m[3], m[4])
	}
	if m := pbkdf2Hash.FindStringSubmatch(encoded); m != nil {
		return parsePBKDF2(m[1], number(m[2]), m[3], m[4])
	}
	return nil, errFormat
}

var (
	bcryptHash = regexp.MustCompile(`^\$2[aby]\$(\d\d)\$[./A-Za-z0-9]{53}$`)
	argonHash  = regexp.MustCompile(
		`^(?:argon2)?\$argon2(id|i)\$v=19\$((?:[mtp]=\d{1,9},?){3})\$([^$]+)\$([^$]+)$`)
	pbkdf2Hash = regexp.MustCompile(`^pbkdf2_(sha256|sha1)\$(\d{1,9})\$([^$]+)\$([^$]+)$`)

	errFormat = fault.New(fault.InvalidParameter, "the password hash is incomplete or has an "+
		"unsupported format; use bcrypt ($2a$, $2b$, $2y$), Argon2 ($argon2id$v=19$, "+
		"$argon2i$v=19$), or Django's argon2$, pbkdf2_sha256$ or pbkdf2_sha1$")
)

// number converts at most nine digits.
func number(digits string) int {
	n, _ := strconv.Atoi(digits) // the patterns admit nothing else
	return n
}

func tooCostly(what string, got, limit int) error {
	return fault.New(fault.InvalidParameter, "the password hash is too costly to verify: its %s "+
		"is %d, and the limit is %d; give the account a new password", what, got, limit)
}

func parseBcrypt(encoded string, cost int) (verifier, error) {
	const significantBytes = 72
	switch {
	case cost < bcrypt.MinCost:
		return nil, errFormat
	case cost > maxBcryptCost:
		return nil, tooCostly("bcrypt cost", cost, maxBcryptCost)
	}
	return func(password string) bool {
		password = password[:min(len(password), significantBytes)]
		return bcrypt.CompareHashAndPassword([]byte(encoded), []byte(password)) == nil
	}, nil
}

func parseArgon(variant, parameters, encodedSalt, encodedKey string) (verifier, error) {
	const minKeyBytes = 16
	values := make(map[string]int)
	for pair := range strings.SplitSeq(parameters, ",") { // libraries differ in their order
		name, digits, _ := strings.Cut(pair, "=")
		values[name] = number(digits)
	}
	memory, passes, threads := values["m"], values["t"], values["p"]
	salt, saltErr := base64.RawStdEncoding.DecodeString(encodedSalt)
	key, keyErr := base64.RawStdEncoding.DecodeString(encodedKey)
	switch {
	case saltErr != nil || keyErr != nil || len(key) < minKeyBytes,
		passes == 0 || threads == 0 || memory/8 < threads:
		return nil, errFormat
	case memory > maxArgonKiB:
		return nil, tooCostly("memory in KiB", memory, maxArgonKiB)
	case passes > maxArgonTotalKiB/memory:
		return nil, tooCostly("number of passes", passes, maxArgonTotalKiB/memory)
	case threads > maxArgonThreads:
		return nil, tooCostly("parallelism", threads, maxArgonThreads)
	}
	derive := argon2.IDKey
	if variant == "i" {
		derive = argon2.Key
	}
	return func(password string) bool {
		got := derive([]byte(password), salt, uint32(passes), uint32(memory), uint8(threads),
			uint32(len(key)))
		return subtle.ConstantTimeCompare(got, key) == 1
	}, nil
}

func parsePBKDF2(digest string, iterations int, salt, encodedKey string) (verifier, error) {
	newHash := map[string]func() hash.Hash{"sha256": sha256.New, "sha1": sha1.New}[digest]
	key, err := base64.StdEncoding.DecodeString(encodedKey)
	switch {
	case err != nil || len(key) != newHash().Size() || iterations == 0:
		return nil, errFormat
	case iterations > maxPBKDF2Iterations:
		return nil, tooCostly("number of iterations", iterations, maxPBKDF2Iterations)
	}
	return func(password string) bool {
		got, err := pbkdf2.Key(newHash, password, []byte(salt), iterations, len(key))
		return err == nil && subtle.ConstantTimeCompare(got, key) == 1
	}, nil
}
