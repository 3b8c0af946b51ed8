package files_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

func TestFiles_stay_with_their_owners_in_a_copy(t *testing.T) {
	t.Parallel()
	f := newLinkFixture(t, engine.Options{})
	own, group := f.put(alice, "a", "own"), inGroup(bob, "one")
	f.Run(alice, "INSERT INTO app.notes VALUES (1, $1)", own)
	f.Run(group, "INSERT INTO app.notes VALUES (2, $1)", f.put(group, "a", "shared"))
	f.Run(root, "CREATE TABLE app.copy LIKE app.notes")
	f.RunJob("INSERT INTO app.*.copy SELECT * FROM app.*.notes", "completed")
	f.Run(root, "DROP TABLE app.notes")
	f.wantContents("own", f.Rows(alice, "SELECT FILE_URL(photo) FROM app.copy"))
	f.wantContents("shared", f.Rows(group, "SELECT FILE_URL(photo) FROM app.copy"))
	f.Fails(alice, fault.InUse, "DELETE FROM app.user_files")
	f.Fails(root, fault.FileNotFound, "INSERT INTO app.*.copy VALUES ('bob', 1, $1)", own)
}
