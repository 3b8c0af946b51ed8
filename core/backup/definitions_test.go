package backup_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/engine"
)

func TestRestore_valueThatWasTooLongForALaterIndex(t *testing.T) {
	t.Parallel()
	s, alice := start(t, t.TempDir(), engine.Options{}), user("alice")
	s.script(root, "CREATE NAMESPACE a; CREATE TABLE a.t (id INT PRIMARY KEY, v TEXT)")
	s.run(alice, "INSERT INTO a.t VALUES (1, REPEAT('x', 5000))")
	s.job(backUpAll)
	s.run(alice, "UPDATE a.t SET v = 'short'")
	s.run(root, "CREATE INDEX x ON a.t (v)")
	s.job(backUpAll + " INCREMENTAL")
	s.wantJob("RESTORE DATABASE FROM STORAGE safe VERIFY ONLY", "completed", "keys and indexes match")
	s.job("RESTORE NAMESPACE a AS b FROM STORAGE safe")
	s.wantRows(alice, "SELECT id FROM b.t WHERE v = 'short'", "1")
}

func TestRestoreUser_refusesToLoseValues(t *testing.T) {
	t.Parallel()
	s, alice := start(t, t.TempDir(), engine.Options{}), user("alice")
	s.script(root, "CREATE NAMESPACE a; CREATE TABLE a.t (id VARCHAR(9) PRIMARY KEY, v DECIMAL(5, 2))")
	s.run(alice, "INSERT INTO a.t VALUES ('A', 1.25), ('B', 1), ('a', 1)")
	s.job(backUpAll)
	s.run(alice, "DELETE FROM a.t WHERE id = 'a'")
	s.run(root, "ALTER TABLE a.t MODIFY v DECIMAL(5, 1)")
	s.wantJob(restoreAlice, "failed", "can't hold the value of the row with id = A", "nothing was changed")
	s.run(root, "ALTER TABLE a.t MODIFY v DECIMAL(5, 2), MODIFY id VARCHAR(9) COLLATE utf8mb4_0900_ai_ci ENFORCED")
	s.wantJob(restoreAlice, "failed", "now have the same primary key", "nothing was changed")
}

func TestBackup_namesADamagedSegment(t *testing.T) {
	t.Parallel()
	s, folder := start(t, t.TempDir(), engine.Options{}), t.TempDir()
	s.script(root, "CREATE STORAGE c TYPE filesystem WITH (uri = '"+folder+"'); CREATE NAMESPACE a;"+
		"CREATE TABLE a.t (id INT PRIMARY KEY) WITH (STORAGE = 'c')")
	s.run(user("alice"), "INSERT INTO a.t VALUES (1)")
	s.flushTable("a.t")
	var segment string
	err := filepath.WalkDir(folder, func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, ".parquet") {
			segment = path
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, damage := range []func(string) error{func(path string) error { return os.Truncate(path, 9) }, os.Remove} {
		if err := damage(segment); err != nil {
			t.Fatal(err)
		}
		s.wantJob(backUpAll, "failed", filepath.Base(segment), "table a.t", "RESTORE USER 'alice'")
	}
}
