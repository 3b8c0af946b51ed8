package modelstmt_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
)

func TestEmbed_userRemovedWhileItWaits(t *testing.T) {
	t.Parallel()
	const (
		write = "INSERT INTO app.notes VALUES (1, 'private', EMBED('mini', 'a'))"
		read  = "SELECT body FROM app.notes ORDER BY COSINE_DISTANCE(e, EMBED('mini', 'a'))"
	)
	f := openGranted(t, engine.Options{})
	create := func(id string) { f.Run(root, "CREATE USER $1 WITH PASSWORD 'a long password' ROLE user", id) }
	user := func(id ident.UserID) engine.Identity { return engine.Identity{Caller: id, Role: ident.RoleUser} }
	during := func(change func()) {
		f.provider.OnRequest(func(modeltest.Request) *modeltest.Failure { change(); return nil })
	}

	create("erased")
	during(func() { f.Complete("ERASE USER 'erased'") })
	f.Fails(user("erased"), fault.UserNotFound, write)
	create("erased")
	f.Want(user("erased"), "", "SELECT body FROM app.notes")

	create("replaced")
	during(func() {
		f.Run(root, "DROP USER 'replaced'")
		create("replaced")
		f.Run(user("replaced"), "INSERT INTO app.notes VALUES (2, 'of the new user', NULL)")
	})
	f.Fails(user("replaced"), fault.UserNotFound, read)
	f.Fails(root, fault.UserNotFound, "EXECUTE AS USER 'replaced' ("+write+")")
	f.Want(user("replaced"), "of the new user", "SELECT body FROM app.notes")

	f.Run(user("unlisted"), "INSERT INTO app.notes VALUES (2, 'without an account', NULL)")
	during(func() { f.Complete("ERASE USER 'unlisted'"); create("unlisted") })
	f.Fails(root, fault.UserNotFound, "EXECUTE AS USER 'unlisted' ("+write+")")

	during(func() { create("newcomer") })
	f.Run(root, "EXECUTE AS USER 'newcomer' ("+write+")")
	f.Want(user("newcomer"), "private", "SELECT body FROM app.notes")
}
