package features

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"
)

// webhooks checks that an event takes effect once on two shards, however often and wherever it is
// delivered, and that every node has the latest secret.
func webhooks(root *actor) script {
	const create = "CREATE OR REPLACE WEBHOOK @_paid VERIFY github SECRET '%s' CALL @.paid"
	ana := root.newUser("ana")
	root.exec("CREATE TABLE @.wallets (id INT PRIMARY KEY, cents INT)")
	ana.exec("INSERT INTO @.wallets VALUES (1, 0)")
	root.exec(`CREATE PROCEDURE @.paid(body JSON) DO (
		UPDATE @."@_ana".wallets SET cents = cents + CAST(body->>'$.n' AS SIGNED))`)
	secret := "first"
	root.exec(create, secret)
	return script{
		before: func() {
			secret = fmt.Sprint("of phase ", root.phase)
			root.exec(create, secret)
		},
		during: func() {
			root.deliver(secret, root.steps)
			root.deliver(secret, root.steps)
		},
		after: func() {
			for _, n := range root.env.Members() {
				if root.steps > 0 && !strings.Contains(root.at(n).deliver(secret, 1), "duplicate") {
					root.failf("the first event was handled again")
				}
			}
			ana.expect(sumTo(root.steps), "SELECT cents FROM @.wallets")
			root.expect(root.steps, "SELECT COUNT(*) FROM @.webhook_events")
		},
		last: func() {
			root.shows("github", "SHOW WEBHOOKS")
			root.exec("DROP WEBHOOK @_paid")
		},
	}
}

// deliver posts an event as GitHub signs it until it is accepted, and returns the answer.
func (a *actor) deliver(secret string, n int) (answer string) {
	event := fmt.Sprintf(`{"n": %d}`, n)
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(event))
	header := http.Header{"X-Hub-Signature-256": {fmt.Sprintf("sha256=%x", mac.Sum(nil))}}
	a.eventually(func() error {
		response, body, err := a.send(http.MethodPost, a.expand("/v1/hooks/@_paid"), event, header)
		switch {
		case err != nil:
			return err
		case response.StatusCode == http.StatusServiceUnavailable:
			return fmt.Errorf("deliver event %d: %s", n, body)
		case response.StatusCode != http.StatusOK:
			a.failf("deliver event %d: %s %s", n, response.Status, body)
		}
		answer = body
		return nil
	})
	return answer
}
