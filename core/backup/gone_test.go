package backup_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/core/engine"
)

func TestRestore_afterAnIDWasReused(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	s, alice := start(t, folder, engine.Options{}), user("alice")
	const reuse = "DROP USER 'alice'; CREATE USER 'alice'"
	s.script(root, "CREATE USER 'alice'; CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'alice';"+
		"CREATE NAMESPACE a; CREATE TABLE a.t (id INT, who TEXT, PRIMARY KEY (id, who), INDEX (who)) WITH (AUTHOR = 'who')")
	s.script(alice, "INSERT INTO a.t (id) VALUES (1); INSERT INTO a.room.t (id) VALUES (1)")
	s.flushTable("a.t")
	s.job(backUpAll)
	s.run(alice, "INSERT INTO a.t (id) VALUES (2)")
	s.job(backUpAll + " INCREMENTAL")
	s.job(backUpAll + " PATH 'later'")
	export, _ := s.job("EXPORT USER DATA FOR 'room'")
	s.script(root, reuse)
	s.run(alice, "INSERT INTO a.t (id) VALUES (3)")
	alias := s.rowsText(root, "SELECT who FROM a.room.t")
	s.job(backUpAll + " PATH 'later' INCREMENTAL")
	s.job("RESTORE NAMESPACE a AS later FROM STORAGE safe PATH 'later'")
	s.wantRows(root, "SELECT who FROM later.room.t", alias)

	s.wantJob("RESTORE NAMESPACE a AS b FROM STORAGE safe PATH 'backups'", "completed", "WITH DROPPED USERS): alice")
	s.wantRows(alice, "SELECT id FROM b.t", "")
	s.wantRows(root, "SELECT who FROM b.room.t", alias)
	s.wantJob(restoreAlice+" PATH 'backups'", "failed", "add WITH DROPPED USERS")
	s.wantRows(alice, "SELECT id FROM a.t", "3")
	for _, sql := range []string{
		"RESTORE USER 'room' FROM STORAGE safe PATH 'backups'", "IMPORT USER DATA FROM '" + export + "' AS 'room'",
	} {
		s.run(root, "DELETE FROM a.room.t")
		s.job(sql)
		s.wantRows(root, "SELECT who FROM a.room.t", alias)
	}
	s.job("RESTORE DATABASE FROM STORAGE safe PATH 'backups' VERIFY ONLY")

	unrelated := start(t, folder, engine.Options{})
	unrelated.script(root, "CREATE USER 'alice';"+reuse)
	unrelated.wantJob("RESTORE NAMESPACE a FROM STORAGE safe PATH 'backups'", "completed", "same people: alice")

	s.job(restoreAlice + " PATH 'backups' WITH DROPPED USERS")
	s.wantRows(alice, "SELECT id FROM a.t", "1 2")
	s.job(restoreAlice + " PATH 'later'")
	s.wantRows(alice, "SELECT id FROM a.t", "3")

	s.script(root, "DROP NAMESPACE a CASCADE; DROP NAMESPACE b CASCADE")
	s.job("RESTORE DATABASE FROM STORAGE safe PATH 'backups'")
	s.wantRows(alice, "SELECT id FROM a.t", "")
	s.wantRows(alice, "SELECT COUNT(*) FROM system.groups", "0")
}
