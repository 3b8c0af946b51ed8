package features

import (
	"fmt"
	"net/http"
	"regexp"
)

var verificationToken = regexp.MustCompile(`verify_[\w-]+`)

// mail checks that an acknowledged mail outlasts an outage of the relay and a fault within that
// outage, and that its link then works.
func mail(root *actor) script {
	if root.env.Relay == "" {
		return script{}
	}
	relay, ana := root.startRelay(), root.newUser("ana")
	const verified = "SELECT email_verified FROM system.users WHERE id = '@_ana'"
	var box *mailbox
	codes := mailedCodes(root, relay)
	return script{
		before: func() {
			call(codes.before)
			address := fmt.Sprintf("ana%d@example.com", root.phase)
			box = relay.newMailbox(address)
			root.once("ALTER USER '@_ana' SET EMAIL '%s'", address)
			ana.postAuth(http.StatusOK, "verify/send", "")
			// A crash during the first attempt would delay the second by a minute.
			root.eventually(func() error {
				if n := box.attempts.Load(); n < 2 {
					return fmt.Errorf("the mail to %s had %d attempts, want a second one", address, n)
				}
				return nil
			})
		},
		after: func() {
			call(codes.after)
			if box == nil {
				return
			}
			close(box.open)
			root.eventually(box.checkDelivered)
			root.expect(false, verified)
			token := verificationToken.FindString(*box.text.Load())
			root.postAuth(http.StatusOK, "verify", `{"token": %q}`, token)
			root.expect(true, verified)
			root.env.Count("features: mails after an outage", 1)
		},
	}
}
