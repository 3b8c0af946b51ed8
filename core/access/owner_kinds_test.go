package access_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

func TestOwners_definition(t *testing.T) {
	t.Parallel()
	f := openApp(t, t.TempDir(), "CREATE TABLE app.t (id INT PRIMARY KEY) OWNERS 'Groups'")
	for _, sql := range []string{
		"CREATE TABLE app.u (id INT PRIMARY KEY) WITH (OWNERS = 'user')",
		"CREATE SHARED TABLE app.u (id INT PRIMARY KEY) WITH (OWNERS = 'users')",
		"CREATE STREAM TABLE app.u (id INT PRIMARY KEY) WITH (TTL = '1m', SCOPE = 'namespace', OWNERS = 'users')",
		"ALTER TABLE app.t SET (OWNERS = '')",
	} {
		f.Fails(dba, fault.InvalidParameter, sql)
	}
	f.Close()
	f.Open()
	shown := f.Run(dba, "SHOW CREATE TABLE app.t").Rows[0]
	for _, step := range [][2]string{
		{"DROP TABLE app.t; " + shown[len(shown)-1].Str(), "groups"},
		{"CREATE TABLE app.u LIKE app.t; DROP TABLE app.t; RENAME TABLE app.u TO app.t", "groups"},
		{"TRUNCATE app.t; ALTER TABLE app.t MODIFY id TEXT", "groups"},
		{"ALTER TABLE app.t SET (OWNERS = 'both')", "both"},
		{"ALTER TABLE app.t SET (OWNERS = 'users')", "users"},
	} {
		f.Run(dba, step[0])
		f.Want(ana, step[1], "SELECT owners FROM system.tables WHERE namespace = 'app'")
	}
	if grants := f.Rows(ana, "SHOW GRANTS"); !strings.Contains(grants, "user INSERT") || strings.Contains(grants, "writer INSERT") {
		t.Errorf("the grants in effect are\n%s", grants)
	}
}

func TestOwners_refusesEveryWriteOfEveryRole(t *testing.T) {
	t.Parallel()
	const columns = " (id INT PRIMARY KEY, text TEXT) WITH "
	f := openApp(t, "", "CREATE TABLE app.of_users"+columns+"(OWNERS = 'users')",
		"CREATE STREAM TABLE app.of_groups"+columns+"(OWNERS = 'groups', TTL = '1h')",
		"CREATE TABLE app.other (id INT PRIMARY KEY)")
	for table, c := range map[string]struct {
		allowed, refused engine.Identity
		named            string
	}{
		"of_users":  {ana, member("admin"), "room"},
		"of_groups": {member("admin"), ana, "ana"},
	} {
		f.Run(dba, fmt.Sprintf("CREATE PROCEDURE app.%s() DO (REPLACE INTO %[1]s VALUES (1, 'a'));"+
			"GRANT EXECUTE ON PROCEDURE app.%[1]s TO user, admin", table))
		f.Run(c.allowed, "CALL app."+table+"()")
		denied(f, c.refused, "OWNERS", "CALL app."+table+"()")
		for _, write := range []string{
			"INSERT INTO %s VALUES (2, 'a')", "INSERT IGNORE INTO %s SELECT 2, 'a'", "REPLACE INTO %s VALUES (1, 'a')",
			"INSERT INTO %s VALUES (1, 'a') ON DUPLICATE KEY UPDATE text = 'b'", "UPDATE %s SET text = 'c'",
			"UPDATE %s SET text = CONCAT(text, 'd') WHERE id = 1", "BEGIN; INSERT INTO %s VALUES (3, 'a'); COMMIT",
			"UPDATE app.other o JOIN %s t USING (id) SET t.text = 'e'", "DELETE FROM %s",
		} {
			f.Run(c.allowed, fmt.Sprintf(write, "app."+table))
			denied(f, c.refused, "OWNERS", fmt.Sprintf(write, "app."+table))
			for _, id := range []engine.Identity{backEnd, dba} {
				denied(f, id, "OWNERS", fmt.Sprintf(write, "app."+c.named+"."+table))
			}
		}
		denied(f, dba, "OWNERS", "INSERT INTO app.*."+table+" VALUES ('"+c.named+"', 1, 'a')")
		f.Want(dba, "0", "SELECT COUNT(*) FROM app.*."+table)
		f.Want(c.refused, "0", "SELECT COUNT(*) FROM app."+table)
	}
}

func TestOwners_files(t *testing.T) {
	t.Parallel()
	f := openApp(t, t.TempDir())
	sent := files.Sent{Ref: files.Ref{Namespace: "app", Path: "a.txt"}}
	put := func(id engine.Identity) error {
		_, err := f.DB.Files().Put(t.Context(), id, sent, 1, strings.NewReader("a"))
		return err
	}
	f.Run(dba, "SELECT * FROM app.user_files; ALTER TABLE app.user_files SET (OWNERS = 'groups')")
	if err := put(member("writer")); err != nil {
		t.Error(err)
	}
	_, resumable := f.DB.Files().Begin(t.Context(), ana, sent, 1)
	for _, err := range []error{put(ana), put(dba), resumable} {
		if !fault.Is(err, fault.PermissionDenied) {
			t.Errorf("a user's upload: %v", err)
		}
	}
}

func warningsOf(f *enginetest.Fixture, sql string) string {
	f.T.Helper()
	return strings.Join(f.Run(dba, sql).Warnings, "\n")
}

func TestOwners_rowsFromBefore(t *testing.T) {
	t.Parallel()
	f := openApp(t, t.TempDir(), "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')",
		"CREATE TABLE app.t (id INT PRIMARY KEY, n INT, who TEXT) WITH (AUTHOR = 'who')")
	job := func(sql, status string) { // a job may fail only because of the option
		t.Helper()
		started := f.Run(dba, sql)
		at := slices.IndexFunc(started.Columns, func(c result.Column) bool { return c.Name == "job_id" })
		id := started.Rows[0][at].Str()
		f.Run(dba, "WAIT FOR JOB '"+id+"'")
		end := f.Rows(dba, "SELECT status, error FROM system.jobs WHERE job_id = $1", id)
		if !strings.HasPrefix(end, status) || status == "failed" && !strings.Contains(end, "OWNERS") {
			t.Fatalf("%s: %s", sql, end)
		}
	}
	const forUsers, forGroups = "ALTER TABLE app.t SET (OWNERS = 'users')", "ALTER TABLE app.t SET (OWNERS = 'groups')"
	f.Run(ana, "INSERT INTO app.t (id, n) VALUES (1, 0)")
	if w := warningsOf(f, forUsers); w != "" {
		t.Errorf("without rows of groups: %s", w)
	}
	if w := warningsOf(f, forGroups); !strings.Contains(w, "users still have rows") {
		t.Errorf("with a user's row: %q", w)
	}
	f.Run(member("writer"), "INSERT INTO app.t (id, n) VALUES (1, 0)")
	open := f.Client(member("admin"))
	open.OK("", "BEGIN; INSERT INTO app.t (id) VALUES (2)")
	if w := warningsOf(f, forUsers); !strings.Contains(w, "groups still have rows") {
		t.Errorf("with a group's row: %q", w)
	}
	open.Refused(fault.TransactionConflict, "COMMIT")
	f.Want(member("reader"), "1", "SELECT id FROM app.t")

	job("UPDATE app.*.t SET n = 1", "failed")
	f.Want(dba, "ana 1\nroom 0", "SELECT _owner, n FROM app.*.t ORDER BY 1")
	job("ERASE USER 'a-writer'", "completed")
	f.Want(dba, "erased-", "SELECT LEFT(who, 7) FROM app.room.t")

	job("BACKUP NAMESPACE app TO STORAGE safe", "completed")
	job("DELETE FROM app.*.t WHERE _owner IN ('room')", "completed")
	job("UPDATE app.*.t SET n = 2", "completed")
	job("RESTORE USER 'room' FROM STORAGE safe", "failed")
	job("COPY USER 'ana' TO 'room'", "failed")
	f.Want(dba, "ana 2", "SELECT _owner, n FROM app.*.t")
	job("RESTORE USER 'ana' FROM STORAGE safe", "completed")
	job("RESTORE NAMESPACE app AS copy FROM STORAGE safe", "completed")
	f.Want(dba, "ana 1\nroom 0", "SELECT _owner, n FROM copy.*.t ORDER BY 1")
	denied(f, member("admin"), "OWNERS", "INSERT INTO copy.t (id) VALUES (2)")
}

// A referential action may change an excluded owner's row, which must not revive its INSERT.
func TestOwners_referentialActions(t *testing.T) {
	t.Parallel()
	f := openApp(t, "", "CREATE TABLE app.parent (id INT PRIMARY KEY)", "CREATE TABLE app.child (id INT PRIMARY KEY, "+
		"up INT, FOREIGN KEY (up) REFERENCES parent (id) ON DELETE SET NULL ENFORCED)")
	f.Run(ana, "INSERT INTO app.parent VALUES (1), (2); INSERT INTO app.child VALUES (1, 1)")
	open := f.Client(ana)
	open.OK("", "BEGIN; INSERT INTO app.child VALUES (2, 2)")
	f.Run(dba, "ALTER TABLE app.child SET (OWNERS = 'groups')")
	open.Refused(fault.TransactionConflict, "DELETE FROM app.parent WHERE id = 2; COMMIT")
	f.Run(ana, "DELETE FROM app.parent WHERE id = 1")
	f.Want(ana, "1 true", "SELECT id, up IS NULL FROM app.child")
}

func TestRules_warningOfRevokeExecute(t *testing.T) {
	t.Parallel()
	f := openApp(t, "", "CREATE PROCEDURE app.p() DO (SELECT 1); GRANT EXECUTE ON PROCEDURE app.p TO user, writer")
	const revoke = "REVOKE EXECUTE ON PROCEDURE app.p FROM "
	if w := warningsOf(f, revoke+"user"); !strings.Contains(w, revoke+"writer") {
		t.Errorf("while writers may call it: %q", w)
	}
	if w := warningsOf(f, revoke+"writer"); w != "" {
		t.Error(w)
	}
}

// Each case lists the statements that its warnings recommend. Running the last one must end them.
func TestRules_warnings(t *testing.T) {
	t.Parallel()
	f := openApp(t, "")
	const writes = "REVOKE INSERT, UPDATE, DELETE ON app.t FROM "
	for _, c := range []struct {
		owners, sql string
		advice      []string
	}{
		{"both", writes + "user", []string{"ALTER TABLE app.t SET (OWNERS = 'users')", writes + "writer, admin"}},
		{"both", writes + "user", []string{"ALTER TABLE app.t SET (OWNERS = 'users')"}},
		{"both", writes + "writer, admin", []string{writes + "user", "ALTER TABLE app.t SET (OWNERS = 'groups')"}},
		{"both", writes + "user, writer", []string{writes + "admin"}},
		{"both", writes + "user, writer, admin", nil},
		{"both", "REVOKE SELECT ON app.t FROM user, reader", nil},
		{"both", "CREATE OR REPLACE POLICY p ON app.t TO user CHECK (n > 0)", []string{"ALTER TABLE app.t SET (OWNERS = 'users')"}},
		{"both", "CREATE POLICY p ON app.t CHECK (n > 0)", nil},
		{"users", writes + "user", nil},
		{"users", writes + "writer", []string{writes + "user"}},
		{"users", "REVOKE INSERT ON app.t FROM user", nil},
		{"users", "REVOKE INSERT (n) ON app.t FROM user", []string{"REVOKE UPDATE (`n`) ON app.t FROM user"}},
		{"users", "REVOKE UPDATE (n) ON app.t FROM user", []string{"REVOKE INSERT (`n`) ON app.t FROM user"}},
		{"users", "REVOKE UPDATE ON app.t FROM user", []string{"REVOKE DELETE ON app.t FROM user"}},
		{"users", "GRANT UPDATE (n) ON app.t TO user", []string{"REVOKE UPDATE ON app.t FROM user"}},
		{"users", "GRANT INSERT ON app.t TO reader", []string{"ALTER TABLE app.t SET (OWNERS = 'both')"}},
		{"groups", writes + "writer, admin", nil},
		{"groups", writes + "user", []string{writes + "writer, admin"}},
		{"groups", writes + "writer", []string{"an admin can't free the quota", writes + "admin"}},
		{"groups", writes + "admin", []string{writes + "writer"}},
		{"groups", "REVOKE SELECT ON app.t FROM writer", []string{"REVOKE SELECT ON app.t FROM reader, admin"}},
		{"groups", "GRANT DELETE ON app.t TO reader", []string{"ALTER TABLE app.t SET (AUTHOR = 'column')"}},
	} {
		f.Run(dba, "DROP TABLE IF EXISTS app.t; CREATE TABLE app.t (id INT PRIMARY KEY, n INT, `column` TEXT) "+
			"WITH (OWNERS = '"+c.owners+"')")
		got := warningsOf(f, c.sql)
		for _, advice := range c.advice {
			if !strings.Contains(got, advice) {
				t.Errorf("%s, for %s: %q does not recommend %s", c.sql, c.owners, got, advice)
			}
		}
		if c.advice != nil {
			f.Run(dba, c.advice[len(c.advice)-1])
			got = warningsOf(f, c.sql)
		}
		if got != "" {
			t.Errorf("%s, for %s, after %q: %s", c.sql, c.owners, c.advice, got)
		}
	}
}

func TestStrangerAccess(t *testing.T) {
	t.Parallel()
	f := openApp(t, t.TempDir(), `
		CREATE TABLE app.payouts (id INT PRIMARY KEY); REVOKE INSERT, UPDATE, DELETE ON app.payouts FROM user;
		CREATE TABLE app.profiles (id INT PRIMARY KEY) WITH (OWNERS = 'users', READERS = 'users');
		CREATE TABLE app.staff (id INT PRIMARY KEY) WITH (OWNERS = 'users', READERS = 'users');
		REVOKE ALL ON app.staff FROM user;
		CREATE TABLE app.news (id INT PRIMARY KEY, text TEXT) WITH (OWNERS = 'groups');
		REVOKE INSERT, UPDATE (id), DELETE ON app.news FROM writer;
		CREATE SHARED TABLE app.prices (id INT PRIMARY KEY) WITH (ACCESS = 'public');
		CREATE SHARED TABLE app.secrets (id INT PRIMARY KEY);
		CREATE STREAM TABLE app.ticks (id INT PRIMARY KEY) WITH (TTL = '1m', SCOPE = 'namespace');
		CREATE VIEW app.cheap AS SELECT * FROM app.prices; CREATE VIEW app.leak AS SELECT * FROM app.secrets;
		CREATE PROCEDURE app.buy() DO (SELECT 1); GRANT EXECUTE ON PROCEDURE app.buy TO user;
		CREATE PROCEDURE app.pin() DO (SELECT 1); GRANT EXECUTE ON PROCEDURE app.pin TO admin;
		CREATE PROCEDURE app.private() DO (SELECT 1)`)
	const all = "SELECT, INSERT, UPDATE, DELETE"
	in := func(scope string, want ...string) {
		t.Helper()
		f.Want(dba, strings.Join(want, "\n"),
			"SELECT name, privileges FROM system.stranger_access WHERE scope = $1 ORDER BY name", scope)
	}
	restart := func(change func(*engine.Options)) {
		f.Close()
		change(&f.Opts)
		f.Open()
	}
	in("own rows", "app.buy EXECUTE", "app.payouts SELECT", "app.profiles "+all, "app.user_files "+all)
	in("shared rows", "app.cheap SELECT", "app.prices SELECT", "app.ticks SELECT")
	in("other users", "app.profiles SELECT")
	in("own groups")
	in("open groups")

	restart(func(o *engine.Options) { o.Signup.Enabled = true })
	in("own groups", "app.news SELECT, UPDATE (`text`)", "app.payouts "+all, "app.user_files "+all,
		"direct groups OPEN DIRECT GROUP")
	f.Want(dba, "app.payouts", "SELECT name FROM system.stranger_access WHERE warning IS NOT NULL")
	f.Run(dba, "ALTER TABLE app.payouts SET (OWNERS = 'users')")
	f.Want(dba, "", "SELECT name FROM system.stranger_access WHERE warning IS NOT NULL")

	f.Run(dba, "ALTER GROUP 'room' SET (join = 'open')")
	f.Want(dba, "app.news app.user_files room", "SELECT GROUP_CONCAT(name ORDER BY name SEPARATOR ' ') "+
		"FROM system.stranger_access WHERE scope = 'open groups' AND privileges <> 'SELECT'")

	restart(func(o *engine.Options) { o.UserGroups, o.Deny = true, []string{"OPEN DIRECT GROUP", "JOIN GROUP"} })
	in("own groups", "app.news "+all, "app.pin EXECUTE", "app.user_files "+all, "new groups CREATE GROUP")
	in("open groups")
	f.Fails(backEnd, fault.PermissionDenied, "SELECT * FROM system.stranger_access")
}

func TestRules_waysAroundThroughKeysAndRollbacks(t *testing.T) {
	t.Parallel()
	f := openApp(t, "", `
		CREATE TABLE app.a (id INT PRIMARY KEY) WITH (OWNERS = 'users');
		CREATE TABLE app.b (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES app.a (id) ON DELETE CASCADE ENFORCED) WITH (OWNERS = 'users');
		CREATE TABLE app.c (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES app.b (id) ON DELETE CASCADE ENFORCED) WITH (OWNERS = 'users');
		CREATE PROCEDURE app.buy() DO (INSERT INTO a VALUES (1); SELECT 'paid'); GRANT EXECUTE ON PROCEDURE app.buy TO user`)
	for _, table := range []string{"b", "c"} {
		if got := warningsOf(f, "REVOKE DELETE ON app."+table+" FROM user"); !strings.Contains(got, "DELETE on app.a") {
			t.Errorf("%s: %q", table, got)
		}
	}
	const warned = "SELECT name FROM system.stranger_access WHERE warning IS NOT NULL ORDER BY name"
	f.Want(dba, "app.b\napp.buy\napp.c", warned)
	f.Run(dba, "REVOKE DELETE ON app.a FROM user; CREATE OR REPLACE PROCEDURE app.buy() COMMIT ON RETURN DO (DELETE FROM a; SELECT 1)")
	f.Want(dba, "", warned)
}

func TestWarnings_foreignKeyAfterARevoke(t *testing.T) {
	t.Parallel()
	f := openApp(t, "", "CREATE TABLE app.parent (id INT PRIMARY KEY) WITH (OWNERS = 'users')",
		"CREATE TABLE app.t (id INT PRIMARY KEY, up INT) WITH (OWNERS = 'users')", "REVOKE UPDATE, DELETE ON app.t FROM user")
	for action, want := range map[string]string{"CASCADE": "user lacks DELETE", "SET NULL": "user lacks UPDATE", "RESTRICT": ""} {
		got := warningsOf(f, "ALTER TABLE app.t ADD CONSTRAINT k FOREIGN KEY (up) REFERENCES parent (id) ON DELETE "+action+" ENFORCED")
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("ON DELETE %s warns %q, want %q", action, got, want)
		}
		if got := warningsOf(f, "ALTER TABLE app.t ADD COLUMN n INT; ALTER TABLE app.t DROP COLUMN n"); got != "" {
			t.Errorf("a later change warns %q", got)
		}
		f.Run(dba, "ALTER TABLE app.t DROP FOREIGN KEY k")
	}
}
