package features

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/testkit/issuertest"
)

// appleDownSteps is the number of steps of a fault, about 4 s, for which Apple stays down. The
// delay between attempts doubles, so after a longer outage the next one could come too late.
const appleDownSteps = 10

// appleGrants checks that a queued revocation and an account's grant both outlast a fault, and that
// no other grant is revoked.
func appleGrants(root *actor) script {
	apple := root.env.Apple
	if apple == nil {
		return script{}
	}
	root.serve(strings.TrimPrefix(apple.URL, "http://"), apple)
	subjectOf := func(name string) string { return fmt.Sprint(name, root.phase) }
	signInAs := func(name string) (user string) {
		nonce := rand.Text()
		idToken, code := apple.Native(issuertest.Person(subjectOf(name), "", false), nonce)
		a := root.withToken(root.postAuth(http.StatusOK, "exchange",
			`{"provider": "apple", "id_token": %q, "nonce": %q, "authorization_code": %q}`,
			idToken, nonce, code).Access)
		return a.exec("SELECT CURRENT_USER()").text()
	}
	awaitGrants := func(name string, want int) {
		root.eventually(func() error {
			if got := apple.Authorizations(subjectOf(name)); got != want {
				return fmt.Errorf("%s has %d grants at Apple, want %d", subjectOf(name), got, want)
			}
			return nil
		})
	}
	var stays string
	var stepsBefore int
	return script{
		before: func() {
			erased := signInAs("erased")
			stays, stepsBefore = signInAs("stays"), root.steps
			apple.Down.Store(true)
			root.runJob("ERASE USER '%s'", erased)
			awaitGrants("erased", 1)
		},
		during: func() { apple.Down.Store(root.steps-stepsBefore < appleDownSteps) },
		after: func() {
			apple.Down.Store(false)
			awaitGrants("erased", 0)
			awaitGrants("stays", 1)
			root.exec("DROP USER '%s'", stays)
			awaitGrants("stays", 0)
		},
	}
}
