package features

import (
	"os"
	"path/filepath"
	"strconv"
)

// storages checks that cold rows in an added storage stay readable through every node.
func storages(root *actor) script {
	root.createStorage("@")
	root.createStorage("@_spare")
	root.exec("ALTER STORAGE @ SET (user_tables_template = 'moved/{namespace}/{table}/{user}')")
	root.exec("CREATE TABLE @.notes (id INT PRIMARY KEY) WITH (STORAGE = '@')")
	verify := func() { root.expect(sumTo(root.phase), "SELECT SUM(id) FROM @.notes") }
	return script{
		before: func() {
			root.exec("INSERT INTO @.notes VALUES (%d)", root.phase)
			root.runJob("FLUSH TABLE @.notes")
		},
		after: verify,
		last: func() {
			root.runJob("FLUSH ALL IN @")
			root.runJob("COMPACT TABLE @.notes")
			root.exec("CLEAR CACHE")
			verify()
			root.shows("moved/", "SHOW MANIFEST FOR @.notes")
			root.shows(strconv.Itoa(root.phase), "SHOW STATS FOR TABLE @.notes")
			root.shows("ok", "CHECK STORAGE @")
			root.shows("@_spare", "SHOW STORAGES")
			root.refuses("IN_USE", "DROP STORAGE @")
			root.exec("DROP STORAGE @_spare")
			root.expect("", "SELECT id FROM system.storages WHERE id = '@_spare'")
		},
	}
}

func (a *actor) createStorage(name string) {
	dir := filepath.Join(a.env.Dir, a.expand("%s", name))
	a.check(os.Mkdir(dir, 0o700))
	a.exec("CREATE STORAGE IF NOT EXISTS %s TYPE filesystem WITH (uri = '%s')", name, dir)
}
