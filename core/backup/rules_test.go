package backup_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/files"
)

// TestRestore_rules checks that a namespace keeps its rules under another name, and that its policies read its own tables.
func TestRestore_rules(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), engine.Options{})
	s.run(root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY); CREATE SHARED TABLE app.banned (id INT PRIMARY KEY)")
	s.run(root, "REVOKE DELETE ON app.t FROM user; CREATE POLICY p ON app.t FOR INSERT CHECK (id NOT IN (SELECT id FROM app.banned))")
	s.run(root, "INSERT INTO app.banned VALUES (1)")
	s.job("BACKUP NAMESPACE app TO STORAGE 'safe'")
	s.run(root, "UPDATE app.banned SET id = 2")
	s.job("RESTORE NAMESPACE app AS copy FROM STORAGE 'safe'")
	user := engine.Identity{Caller: "ana", Role: ident.RoleUser}
	s.run(user, "INSERT INTO copy.t VALUES (2)")
	for _, sql := range []string{"INSERT INTO copy.t VALUES (1)", "DELETE FROM copy.t"} {
		if _, err := s.Query(t.Context(), user, sql); !fault.Is(err, fault.PermissionDenied) {
			t.Errorf("%s: %v", sql, err)
		}
	}
}

func TestRestore_warnsOfBrokenPolicies(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), engine.Options{})
	s.run(root, `CREATE NAMESPACE app; CREATE NAMESPACE lists;
		CREATE TABLE app.t (id INT PRIMARY KEY); CREATE SHARED TABLE lists.banned (id INT PRIMARY KEY);
		CREATE POLICY p ON app.t CHECK (id NOT IN (SELECT id FROM lists.banned));
		CREATE SHARED TABLE app.own (id INT PRIMARY KEY); CREATE POLICY sound ON app.t CHECK (id IN (SELECT id FROM own))`)
	s.job("BACKUP NAMESPACE app TO STORAGE 'safe'")
	s.run(root, "DROP NAMESPACE app CASCADE; DROP TABLE lists.banned")
	for _, ns := range []string{"one", "two"} {
		_, message := s.job("RESTORE NAMESPACE app AS " + ns + " FROM STORAGE 'safe'")
		if !strings.Contains(message, "policy p of table "+ns+".t") || !strings.Contains(message, "lists.banned") ||
			strings.Count(message, " of table ") != 1 {
			t.Errorf("the message is %q", message)
		}
	}
}

func TestRestore_copyGivesUsersNoMoreThanTheOriginal(t *testing.T) {
	t.Parallel()
	s, alice := start(t, t.TempDir(), engine.Options{}), user("alice")
	s.schema()
	s.run(root, `CREATE TABLE chat.notes (id INT PRIMARY KEY); CREATE VIEW chat.v AS SELECT id FROM chat.notes;
		CREATE TABLE chat.profiles (id INT PRIMARY KEY) WITH (READERS = 'users')`)
	for _, name := range []string{"kept", "revoked", "replaced", "dropped"} {
		s.run(root, "CREATE PROCEDURE chat."+name+"() DO (SELECT id FROM rooms); GRANT EXECUTE ON PROCEDURE chat."+name+" TO user")
	}
	s.put("photo", "content")
	s.job(backUpAll)
	want := func(ns string, allowed bool, statements ...string) {
		t.Helper()
		for _, sql := range statements {
			if _, err := s.Query(t.Context(), alice, strings.ReplaceAll(sql, "@", ns)); (err == nil) != allowed {
				t.Errorf("%s in %s: %v", sql, ns, err)
			}
		}
	}
	kept := []string{"SELECT * FROM @.messages", "SELECT * FROM @.room.messages", "CALL @.kept()"}
	lost := []string{"SELECT * FROM @.notes", "SELECT * FROM @.v", "SELECT * FROM @.rooms", "SELECT * FROM @.bob.profiles",
		"CALL @.revoked()", "CALL @.replaced()", "CALL @.dropped()"}
	want("chat", true, lost...)
	s.run(root, `DROP VIEW chat.v; REVOKE SELECT ON chat.notes FROM user; RENAME TABLE chat.notes TO chat.drafts;
		ALTER TABLE chat.rooms SET (ACCESS = 'restricted'); ALTER TABLE chat.profiles SET (READERS = '');
		REVOKE EXECUTE ON PROCEDURE chat.revoked FROM user; DROP PROCEDURE chat.dropped;
		CREATE OR REPLACE PROCEDURE chat.replaced() DO (SELECT 1)`)
	s.job("RESTORE NAMESPACE chat AS old FROM STORAGE safe")
	want("old", true, kept...)
	want("old", false, lost...)

	s.run(root, "ALTER NAMESPACE chat STRICT")
	s.job("RESTORE NAMESPACE chat AS closed FROM STORAGE safe")
	want("closed", false, append(kept, lost...)...)
	if _, _, err := s.Files().Open(t.Context(), alice, files.Ref{Namespace: "closed", Path: "photo"}); !fault.Is(err, fault.PermissionDenied) {
		t.Errorf("a download from the copy: %v", err)
	}
	s.run(root, "SELECT * FROM closed.*.messages; GRANT SELECT ON closed.messages TO user")
	want("closed", true, kept[0])
	want("chat", true, kept...)
}
