package openapi_test

import (
	"encoding/json"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

func callSecondFactor(c client) {
	c.call("executeSql", 200, body(`{"sql": "CREATE USER 'tom' WITH PASSWORD 'first password'"}`))
	c = c.as(servertest.Basic("tom", "first password"))
	secret, now := c.call("beginTotp", 200, body(`{"password": "first password"}`)).field(c.t, "secret"), time.Now()
	login := c.call("confirmTotp", 200, body(`{"code": %q}`, blackbox.TOTPCode(secret, now)))
	c.as(nil).call("login", 401, body(`{"user": "tom", "password": "first password"}`))
	c = c.as(servertest.Bearer(login.field(c.t, "access_token")))
	c.call("getMe", 200, nil)
	const change = `{"password": "first password", "code": %q}`
	replaced := c.call("replaceRecoveryCodes", 200, body(change, blackbox.TOTPCode(secret, now.Add(blackbox.TOTPStep))))
	var codes blackbox.Enrolment
	if err := json.Unmarshal(replaced.body, &codes); err != nil {
		c.t.Fatal(err)
	}
	c.call("disableTotp", 200, body(change, codes.RecoveryCodes[0]))
}
