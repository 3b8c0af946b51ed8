package features

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// secondFactor checks that a second factor, a used code and a suspension stay in force on every
// node. Each phase has its own account.
func secondFactor(root *actor) script {
	const password = "long enough"
	asJSON := http.Header{"Content-Type": {"application/json"}}
	var enrolled blackbox.Enrolment
	post := func(a *actor, status int, path, body string, args ...any) string {
		_, answer := a.transfer(status, http.MethodPost, "/v1/api/auth/"+path,
			root.expand(body, args...), asJSON)
		root.check(json.Unmarshal([]byte(answer), &enrolled))
		return answer
	}
	login := func(a *actor, code string, status int, contains string) {
		answer := post(a, status, "login", `{"user": "@_%d", "password": %q, "code": %q}`, root.phase,
			password, code)
		if !strings.Contains(answer, contains) {
			root.failf("a login with the code %q got %s, want %s", code, answer, contains)
		}
	}
	var suspended *actor
	return script{
		before: func() {
			root.once("CREATE USER '@_%d' WITH PASSWORD '%s'", root.phase, password)
			login(root, "", http.StatusOK, "access_token")
			user := root.withToken(enrolled.AccessToken)
			post(user, http.StatusOK, "totp", `{"password": %q}`, password)
			post(user, http.StatusOK, "totp/confirm", `{"code": %q}`,
				blackbox.TOTPCode(enrolled.Secret, root.env.Now()))
			login(root, enrolled.RecoveryCodes[0], http.StatusOK, "access_token")
			suspended = root.newUser(fmt.Sprint("suspended", root.phase))
			root.exec("ALTER USER '@_suspended%d' ACCOUNT LOCK", root.phase)
		},
		after: func() {
			suspended.refuses("ACCOUNT_SUSPENDED", "SELECT 1")
			for _, n := range root.env.Members() {
				login(root.at(n), "", http.StatusUnauthorized, "MFA_REQUIRED")
			}
			login(root, enrolled.RecoveryCodes[0], http.StatusUnauthorized, "INVALID_CREDENTIALS")
			login(root, enrolled.RecoveryCodes[1], http.StatusOK, "access_token")
			root.withToken(enrolled.AccessToken).expect(true, "SELECT MFA_VERIFIED()")
			root.exec("ALTER USER '@_%d' DROP TOTP", root.phase)
			login(root, "", http.StatusOK, "access_token")
		},
	}
}
