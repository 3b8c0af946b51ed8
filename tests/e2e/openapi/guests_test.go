package openapi_test

import (
	"regexp"

	"github.com/kalamdb/kalamdb-go/server/app"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

// callGuests has its own server, because only development mode writes mails to the log.
func callGuests(c client) {
	c.server = servertest.StartWith(c.t, app.Options{Dev: true,
		Config: servertest.Config(c.t, "KALAMDB_AUTH_GUESTS=true", "KALAMDB_AUTH_EMAIL_CODES=true")})
	c = c.as(nil)
	guest := c.as(servertest.Bearer(c.call("createGuest", 200, nil).field(c.t, "access_token")))
	guest.call("getMe", 200, nil)
	login := guest.call("upgradeGuest", 200, body(`{"email": "bo@example.com", "password": "first password"}`))
	c.as(servertest.Bearer(login.field(c.t, "access_token"))).call("changeEmail", 200,
		body(`{"email": "new@example.com", "password": "first password"}`))
	c.call("requestCode", 200, body(`{"email": "cy@example.com"}`))
	var code []string
	servertest.Eventually(c.t, "the code is in the log", func() bool {
		code = regexp.MustCompile(`sign in: (\d+) `).FindStringSubmatch(c.server.Log.String())
		return code != nil
	})
	c.call("confirmCode", 200, body(`{"email": "cy@example.com", "code": %q}`, code[1]))
	c.call("confirmCode", 401, body(`{"email": "cy@example.com", "code": %q}`, code[1]))
}
