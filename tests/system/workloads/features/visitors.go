package features

import (
	"crypto/rand"
	"errors"
	"net/http"
	"strings"
)

// visitors checks that a call without an account takes effect once in the rows of an owner whom it
// names, and that it ends on every node with its grant or its owner.
func visitors(root *actor) script {
	ana := root.newUser("ana")
	root.exec("CREATE TABLE @.visits (id INT PRIMARY KEY, n INT)")
	ana.exec("INSERT INTO @.visits VALUES (1, 0)")
	root.exec(`CREATE PROCEDURE @.visit(who TEXT, amount INT) DO (
		RAISE 'no such page' WHEN NOT EXISTS (SELECT 1 FROM @.@user(who).visits);
		UPDATE @.@user(who).visits SET n = n + amount)`)
	visit := func(a *actor, status int, who string, amount int) {
		a.callAsVisitor(status, a.expand("@.visit"),
			a.expand(`{"who": "@_%s", "amount": %d}`, who, amount))
	}
	everywhere := func(status int, who string) {
		for _, n := range root.env.Members() {
			visit(root.at(n), status, who, 0)
		}
	}
	const grant = "GRANT EXECUTE ON PROCEDURE @.visit TO visitor"
	return script{
		before: func() { root.exec(grant) },
		during: func() { visit(root, http.StatusOK, "ana", root.steps) },
		after: func() {
			ana.expect(sumTo(root.steps), "SELECT n FROM @.visits")
			root.exec("REVOKE EXECUTE ON PROCEDURE @.visit FROM visitor")
			everywhere(http.StatusForbidden, "ana")
		},
		last: func() {
			root.exec(grant)
			root.newUser("ben").exec("INSERT INTO @.visits VALUES (1, 0)")
			everywhere(http.StatusOK, "ben")
			root.exec("DROP USER '@_ben'")
			everywhere(http.StatusBadRequest, "ben")
		},
	}
}

// callAsVisitor sends a call with one request id until it has a final answer.
func (a *actor) callAsVisitor(status int, procedure, arguments string) {
	header := http.Header{"Authorization": nil, "Idempotency-Key": {rand.Text()}}
	a.eventually(func() error {
		response, body, err := a.send(http.MethodPost, "/v1/api/call/"+procedure, arguments, header)
		switch {
		case err != nil:
			return err
		case response.StatusCode == status:
			return nil
		case response.StatusCode < http.StatusInternalServerError &&
			!strings.Contains(body, "try again"):
			a.failf("%s %s -> %s %.400q; want %d", procedure, arguments, response.Status, body, status)
		}
		return errors.New(body)
	})
}
