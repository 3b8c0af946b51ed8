package openapi_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"

	"github.com/kalamdb/kalamdb-go/server/servertest"
)

func callWebhooks(c client) {
	c.server.MustSQL(c.t, servertest.Root(), `CREATE PROCEDURE chat.on_push(event_body JSON) DO (SELECT 1);
		CREATE WEBHOOK pushes VERIFY github SECRET 'secret' CALL chat.on_push`)
	mac := hmac.New(sha256.New, []byte("secret"))
	mac.Write([]byte("{}"))
	event := body("{}").with("name", "pushes")
	c.as(nil).call("receiveWebhook", 401, event)
	c.as(nil).call("receiveWebhook", 200, event.with("X-Hub-Signature-256", fmt.Sprintf("sha256=%x", mac.Sum(nil))))
}
