package features

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
)

// guestSettings turn on guests without the defaults that come with them, which would bind the
// other features and workloads.
var guestSettings = []string{
	"KALAMDB_AUTH_GUESTS=true", "KALAMDB_AUTH_DENY=", "KALAMDB_LIMITS_USER_ROWS=0",
	"KALAMDB_LIMITS_USER_BYTES=0", "KALAMDB_LIMITS_USER_FILES=0", "KALAMDB_LIMITS_USER_JOBS=0",
	"KALAMDB_LIMITS_USER_REQUESTS=0", "KALAMDB_LIMITS_USER_CHARGE_GROUPS=false",
}

// issuedTokens is the response to a login.
type issuedTokens struct {
	Access  string `json:"access_token"`
	Refresh string `json:"refresh_token"`
}

// postAuth sends a request under /v1/api/auth, and returns the tokens in its response, if any.
func (a *actor) postAuth(status int, path, body string, args ...any) (tokens issuedTokens) {
	_, answer := a.transfer(status, http.MethodPost, "/v1/api/auth/"+path, fmt.Sprintf(body, args...),
		http.Header{"Content-Type": {"application/json"}})
	a.check(json.Unmarshal([]byte(answer), &tokens))
	return tokens
}

// guests checks that a guest outlasts a fault, and keeps its rows when it then upgrades.
func guests(root *actor) script {
	root.exec("CREATE TABLE IF NOT EXISTS @.notes (id INT PRIMARY KEY)")
	var tokens issuedTokens
	return script{
		before: func() {
			tokens = root.postAuth(http.StatusOK, "guest", "{}")
			root.withToken(tokens.Access).exec("INSERT INTO @.notes VALUES (%d)", root.phase)
		},
		after: func() {
			tokens = root.withToken(tokens.Refresh).postAuth(http.StatusOK, "refresh", "")
			guest := root.withToken(tokens.Access)
			guest.expect(true, "SELECT IS_GUEST()")
			email := fmt.Sprintf("guest%d@example.com", root.phase)
			guest.postAuth(http.StatusOK, "upgrade", `{"email": %q, "password": "long enough"}`, email)
			guest.refuses("INVALID_CREDENTIALS", "SELECT 1")
			user := root.withToken(root.postAuth(http.StatusOK, "login",
				`{"user": %q, "password": "long enough"}`, email).Access)
			user.expect(false, "SELECT IS_GUEST()")
			user.expect(root.phase, "SELECT id FROM @.notes")
		},
	}
}

var mailedCode = regexp.MustCompile(`(?m)^\d{6,}$`)

// mailedCodes checks that a code from before a fault works once after it, and that it opens
// an account only if a dba has vouched for the address. It is part of mail, which has the relay.
func mailedCodes(root *actor, relay *relay) script {
	var box *mailbox
	var holder string
	var vouched bool
	return script{
		before: func() {
			box = relay.newMailbox(fmt.Sprintf("code%d@example.com", root.phase))
			close(box.open)
			holder, vouched = fmt.Sprint("holder", root.phase), !vouched
			root.exec("CREATE USER IF NOT EXISTS '@_%s' EMAIL '%s'", holder, box.address)
			if vouched {
				root.once("ALTER USER '@_%s' SET EMAIL '%s' VERIFIED", holder, box.address)
			}
			root.postAuth(http.StatusOK, "code", `{"email": %q}`, box.address)
			root.eventually(box.checkDelivered)
		},
		after: func() {
			const confirm = `{"email": %q, "code": %q}`
			code := mailedCode.FindString(*box.text.Load())
			tokens := root.postAuth(http.StatusOK, "code/confirm", confirm, box.address, code)
			root.withToken(tokens.Access).expect(true, "SELECT EMAIL_VERIFIED()")
			root.withToken(tokens.Access).expect(vouched, "SELECT CURRENT_USER() = '@_%s'", holder)
			root.expect(vouched, "SELECT email IS NOT NULL FROM system.users WHERE id = '@_%s'", holder)
			for _, n := range root.env.Members() {
				root.at(n).postAuth(http.StatusUnauthorized, "code/confirm", confirm, box.address, code)
			}
		},
	}
}
