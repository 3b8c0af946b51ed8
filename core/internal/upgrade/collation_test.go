package upgrade_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// In version 0 of the default collation, ı equals i and ² differs from 2. In MySQL it is the reverse.
func TestCollations_keepTheirVersionUntilConverted(t *testing.T) {
	t.Parallel()
	f, root := enginetest.New(t, t.TempDir(), engine.Options{Shards: 2}), enginetest.Root
	asRelease03 := func(t *ddl.Table) {
		t.ClauseCollations = 0
		for i := range t.Columns {
			t.Columns[i].Type.SetCollationVersion(0)
		}
	}
	create := func(name, more string) {
		f.Run(root, "CREATE TABLE "+name+" (s VARCHAR(9) PRIMARY KEY, n INT"+more+")")
		if name == "old.parent" {
			f.Redefine(name, asRelease03)
		}
		f.Run(root, "INSERT INTO "+name+" VALUES ('sık', 0), ('m²', 1)")
	}
	wantVersion := func(name, version string) {
		t.Helper()
		for _, suffix := range []string{"", " COLLATE utf8mb4_0900_ai_ci"} {
			f.Want(root, version, "SELECT n FROM "+name+" WHERE s = 'sik'"+suffix+" OR s = 'm2'"+suffix)
			f.Want(root, version, "SELECT n FROM "+name+" WHERE CONCAT(s, '') LIKE 'si%'"+suffix+" OR s LIKE 'm2%'")
		}
		f.Sound(name)
	}
	const convert = " CONVERT TO CHARACTER SET utf8mb4"
	f.Run(root, "CREATE NAMESPACE old WITH (compatibility = 'mysql')")
	create("old.parent", "")
	const checked = " (id INT PRIMARY KEY, s TEXT, CHECK (s <> 'm2' COLLATE utf8mb4_0900_ai_ci), " +
		"same INT AS (s = 'm2' COLLATE utf8mb4_0900_ai_ci))"
	f.Run(root, "CREATE NAMESPACE app; CREATE TABLE app.before"+checked)
	f.Redefine("app.before", asRelease03)
	f.Run(root, "INSERT INTO app.before (id, s) VALUES (1, 'm²')")
	wantVersion("old.parent", "0")

	f.Run(root, "CREATE NAMESPACE fresh WITH (compatibility = 'mysql')")
	f.Run(root, "ALTER TABLE app.before ADD n INT; UPDATE app.before SET n = 1; CREATE TABLE app.after"+checked)
	f.Want(root, "0", "SELECT same FROM app.before")
	f.Fails(root, fault.CheckViolation, "INSERT INTO app.after (id, s) VALUES (1, 'm²')")
	create("fresh.t", "")
	wantVersion("fresh.t", "1")
	create("old.child", ", CONSTRAINT k FOREIGN KEY (s) REFERENCES old.parent (s)")
	f.Run(root, "ALTER TABLE old.child MODIFY s VARCHAR(20) COLLATE utf8mb4_0900_ai_ci")
	wantVersion("old.child", "0")
	f.Want(root, "2", "SELECT COUNT(*) FROM fresh.t a JOIN old.parent b ON a.s = b.s")

	f.Fails(root, fault.InvalidSQL, "ALTER TABLE old.child"+convert)
	f.Run(root, "ALTER TABLE old.child DROP FOREIGN KEY k; ALTER TABLE old.child"+convert)
	wantVersion("old.child", "1")
	create("old.grandchild", ", FOREIGN KEY (s) REFERENCES old.child (s)")
	f.Run(root, "ALTER TABLE old.grandchild DROP FOREIGN KEY grandchild_ibfk_1")
	for _, name := range []string{"utf8mb4_0900_as_ci", "utf8mb4_0900_ai_ci"} {
		f.Run(root, "ALTER TABLE old.grandchild MODIFY s VARCHAR(9) COLLATE "+name)
	}
	wantVersion("old.grandchild", "1")
	const link = "ALTER TABLE old.child ADD FOREIGN KEY (s) REFERENCES old.parent (s)"
	f.Fails(root, fault.InvalidSQL, link)

	const restate = "ALTER TABLE old.parent MODIFY s VARCHAR(9) COLLATE utf8mb4_0900_ai_ci"
	f.Run(root, "INSERT INTO old.parent VALUES ('m2', 2)")
	f.Fails(root, fault.DuplicateKey, restate)
	f.Run(root, "DELETE FROM old.parent WHERE n = 2; "+restate+"; "+link)
	wantVersion("old.parent", "1")
	create("old.later", "")
	wantVersion("old.later", "1")
}
