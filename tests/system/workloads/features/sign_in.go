package features

import (
	"fmt"
	"net/http"

	"github.com/kalamdb/kalamdb-go/internal/testkit/issuertest"
)

// signIn checks that a guest keeps its rows when it signs in with a provider, and that its identity
// and its used ticket outlast a fault on every node.
func signIn(root *actor) script {
	if root.env.Provider == "" {
		return script{}
	}
	root.exec("CREATE TABLE IF NOT EXISTS @.notes (id INT PRIMARY KEY)")
	provider := issuertest.NewSignIn("oidc", "http://"+root.env.Provider)
	provider.Now = root.env.Now
	root.serve(root.env.Provider, provider)
	newTicket := func() (ticket string) {
		user := issuertest.Person(fmt.Sprint(root.phase), "", false)
		root.eventually(func() (err error) {
			ticket, err = provider.Ticket(root.ctx, root.client.AnyNode().URL, root.client.AnyNode().URL,
				user)
			return err
		})
		return ticket
	}
	exchange := func(a *actor, status int, ticket string) *actor {
		return a.withToken(a.postAuth(status, "exchange", `{"ticket": %q, "verifier": %q}`, ticket,
			issuertest.Verifier).Access)
	}
	var used string
	return script{
		before: func() {
			guest := root.withToken(root.postAuth(http.StatusOK, "guest", "{}").Access)
			guest.exec("INSERT INTO @.notes VALUES (%d)", root.phase)
			used = newTicket()
			exchange(guest, http.StatusOK, used).expect(false, "SELECT IS_GUEST()")
		},
		after: func() {
			for _, n := range root.env.Members() {
				exchange(root.at(n), http.StatusUnauthorized, used)
				exchange(root.at(n), http.StatusOK, newTicket()).expect(root.phase, "SELECT id FROM @.notes")
			}
		},
	}
}
