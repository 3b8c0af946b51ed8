package features

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
)

// passwordHashes checks that an account with an imported hash logs in during a fault, and that a
// login replaces the hash. PBKDF2 pads a password with zero bytes and the server's own hash does
// not, so only the imported hash accepts both a password and its padded form.
func passwordHashes(root *actor) script {
	const plain, padded = "secret", `secret\u0000`
	key, err := pbkdf2.Key(sha256.New, plain, []byte("salt"), 100, sha256.Size)
	root.check(err)
	accepts := func(password string) (accepted bool) {
		login := root.expand(`{"user": "@_%d", "password": "%s"}`, root.phase, password)
		root.eventually(func() error {
			response, body, err := root.send(http.MethodPost, "/v1/api/auth/login", login,
				http.Header{"Content-Type": {"application/json"}})
			if err != nil {
				return err
			}
			accepted = response.StatusCode == http.StatusOK
			if !accepted && response.StatusCode != http.StatusUnauthorized {
				return fmt.Errorf("login: %s %s", response.Status, body)
			}
			return nil
		})
		return accepted
	}
	logins := 0
	return script{
		before: func() {
			root.exec("CREATE USER IF NOT EXISTS '@_%d' WITH PASSWORD HASH 'pbkdf2_sha256$100$salt$%s'",
				root.phase, base64.StdEncoding.EncodeToString(key))
		},
		during: func() {
			if logins < root.phase {
				if logins++; !accepts(padded) {
					root.failf("the imported hash refuses its password")
				}
			}
		},
		after: func() {
			root.eventually(func() error { // if a replacement fails, the next login tries again
				first, second := accepts(padded), accepts(plain)
				if !first && !second {
					root.failf("the account has lost its password")
				}
				if first && second {
					return errors.New("the imported hash was not replaced")
				}
				return nil
			})
		},
	}
}
