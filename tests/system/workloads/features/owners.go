package features

import (
	"fmt"

	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// owners checks profiles, reads across owners, and copying and erasing a user.
func owners(root *actor) script {
	ana, ben, eve := root.newUser("ana"), root.newUser("ben"), root.newUser("eve")
	root.exec("CREATE TABLE @.profiles (id INT PRIMARY KEY, n INT) WITH (READERS = 'users')")
	root.exec("CREATE GROUP '@_room'")
	root.exec("ALTER GROUP '@_room' ADD MEMBER '@_ana'")
	root.exec("ALTER GROUP '@_room' ADD MEMBER '@_ben'")
	const members = "SELECT _owner, n FROM @.@members.profiles"
	return script{
		during: func() {
			ana.exec("REPLACE INTO @.profiles VALUES (1, %d)", root.steps)
			ben.inGroup("@_room").returns(row("@_ana", root.steps), members)
		},
		after: func() {
			ben.inGroup("@_room").expect(row("@_ana", root.steps), members)
			eve.expect(root.steps, `SELECT n FROM @."@_ana".profiles`)
		},
		last: func() {
			if !root.hasLocalStorage() {
				return
			}
			id := root.field(root.runJob("EXPORT USER DATA FOR '@_ana'"), "id")
			root.shows(id, "SHOW EXPORTS")
			root.runJob("IMPORT USER DATA FROM '%s' AS '@_ben'", id)
			root.runJob("COPY USER '@_ben' TO '@_eve'")
			eve.expect(root.steps, "SELECT n FROM @.profiles")
			if len(root.env.Members()) > harness.Replicas {
				return // an erasure takes up to a minute there, and the workload model has them
			}
			own := root.field(root.once("EXECUTE AS USER '@_ana' (CREATE GROUP)"), "id")
			root.exec(`INSERT INTO @."%s".profiles VALUES (1, 0)`, own)
			root.runJob("ERASE USER '@_ana' WITH GROUPS")
			root.expect("@_room", "SELECT id FROM system.groups WHERE id IN ('@_room', '%s')", own)
			root.expect(fmt.Sprintf("@_ben %d, @_eve %[1]d", root.steps),
				"SELECT _owner, n FROM @.*.profiles ORDER BY _owner")
		},
	}
}
