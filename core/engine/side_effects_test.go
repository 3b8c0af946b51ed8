package engine_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
)

// openRoom opens an engine with the table app.t, and the group room of the admin bob and the writer
// alice, which has the row 1.
func openRoom(t *testing.T, o engine.Options, statements ...string) *enginetest.Fixture {
	t.Helper()
	o.Storage, o.UserGroups = engine.Memory, true
	f := enginetest.New(t, "", o)
	f.Run(root, `CREATE NAMESPACE app; CREATE TABLE app.t (id INT AUTO_INCREMENT PRIMARY KEY, n INT);
		CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'bob' ROLE admin; ALTER GROUP 'room' ADD MEMBER 'alice';
		INSERT INTO app.room.t (n) VALUES (0)`)
	for _, sql := range statements {
		f.Run(root, sql)
	}
	return f
}

func memberOf(group string, id engine.Identity) engine.Identity {
	id.Group = ident.GroupID(group)
	return id
}

// connectToGroup opens a MySQL session whose table names mean the rows of a group.
func connectToGroup(t *testing.T, f *enginetest.Fixture, id engine.Identity, group string) *sessionClient {
	c := connectMySQL(t, f.DB, id)
	c.ok("", "SET SESSION kalam_group = ?", group)
	return c
}

const (
	serializableRead = "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; BEGIN; SELECT id FROM t"
	lockingRead      = "BEGIN; SELECT id FROM t FOR UPDATE"
	lockAtOnce       = "SELECT id FROM t FOR UPDATE NOWAIT"
)

func TestLocks_needGrants(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		granted, sql string
		locks        bool
	}{
		{"SELECT", "LOCK TABLES t READ; SELECT id FROM t", false},
		{"SELECT", lockingRead, false},
		{"SELECT", serializableRead, false},
		{"SELECT, INSERT", "LOCK TABLES t READ; SELECT id FROM t", false},
		{"SELECT, INSERT", lockingRead, false},
		{"SELECT, INSERT", serializableRead, true},
		{"SELECT, UPDATE (n)", lockingRead, true},
		{"SELECT, DELETE", "LOCK TABLES t WRITE; SELECT id FROM t", true},
	} {
		t.Run(c.granted+" "+c.sql, func(t *testing.T) {
			f := openRoom(t, engine.Options{}, "INSERT INTO app.alice.t VALUES (1, 0)",
				"REVOKE ALL ON app.t FROM user", "GRANT "+c.granted+" ON app.t TO user")
			user, backEnd := connectMySQL(t, f.DB, enginetest.Alice), connectMySQL(t, f.DB, enginetest.Service)
			const charge = "SELECT id FROM app.alice.t FOR UPDATE NOWAIT"
			if user.ok("1", c.sql); c.locks {
				backEnd.fails(fault.MySQLLockNoWait, charge)
				f.Run(root, "REVOKE INSERT, UPDATE, DELETE ON app.t FROM user")
			} else {
				user.fails(fault.MySQLTableAccessDenied, "LOCK TABLES t WRITE")
				user.ok("1", c.sql)
			}
			backEnd.ok("1", charge)
		})
	}
}

func TestLocks_endWithTheMembership(t *testing.T) {
	t.Parallel()
	for _, change := range []string{"DROP MEMBER 'alice'", "SET MEMBER 'alice' ROLE reader"} {
		for _, lock := range []string{serializableRead, lockingRead, "BEGIN; UPDATE t SET n = 5; SELECT 1"} {
			t.Run(change+" "+lock, func(t *testing.T) {
				t.Parallel()
				f := openRoom(t, engine.Options{})
				alice, bob := connectToGroup(t, f, enginetest.Alice, "room"), connectToGroup(t, f, enginetest.Bob, "room")
				alice.ok("2,1", "SELECT GET_LOCK('m', 0) + GET_LOCK('m', 0); "+lock)
				finish := blocked(t, f.DB, func() { bob.ok("", "SET innodb_lock_wait_timeout = 20; UPDATE t SET n = 1") })
				f.Run(root, "ALTER GROUP 'room' "+change)
				finish()
				bob.ok("1 1", "SELECT IS_FREE_LOCK('m'), GET_LOCK('m', 0)")
				alice.fails(fault.MySQLDeadlock, "COMMIT")
				if got, err := alice.send("SELECT GET_LOCK('other', 0)"); err == nil {
					t.Errorf("GET_LOCK returned %s", got)
				}
				alice.ok("0", "SET SESSION kalam_group = NULL; SELECT RELEASE_ALL_LOCKS()")
				bob.ok("1 1", "SELECT n, RELEASE_LOCK('m') FROM t")
			})
		}
	}
}

func TestLocks_surviveAPromotion(t *testing.T) {
	t.Parallel()
	f := openRoom(t, engine.Options{})
	alice := connectToGroup(t, f, enginetest.Alice, "room")
	alice.ok("1", lockingRead)
	f.Run(root, "ALTER GROUP 'room' SET MEMBER 'alice' ROLE admin")
	connectToGroup(t, f, enginetest.Bob, "room").fails(fault.MySQLLockNoWait, lockAtOnce)
}

func TestLocks_endWithABlock(t *testing.T) {
	t.Parallel()
	f := openRoom(t, engine.Options{})
	direct := f.Rows(enginetest.Alice, "OPEN DIRECT GROUP WITH 'bob'")
	alice, bob := connectToGroup(t, f, enginetest.Alice, direct), connectToGroup(t, f, enginetest.Bob, direct)
	alice.ok("1", "INSERT INTO t (n) VALUES (0); "+lockingRead)
	bob.fails(fault.MySQLLockNoWait, lockAtOnce)
	bob.ok("1", "BLOCK USER 'alice'; "+lockAtOnce)
}

func TestLocks_readOnlySerializableReadsOneSnapshot(t *testing.T) {
	t.Parallel()
	f := openRoom(t, engine.Options{})
	reader := connectToGroup(t, f, asReadOnly(enginetest.Service), "room")
	reader.ok("1", serializableRead)
	connectToGroup(t, f, enginetest.Bob, "room").ok("1", lockAtOnce+"; DELETE FROM t")
	reader.ok("1", "SELECT id FROM t")
}

const nineHundredRows = "(WITH RECURSIVE c (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 900) SELECT n FROM c) c"

func TestCounter_uncommittedWritesDoNotUseItUp(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		sql  string
		code fault.Code
		next string
	}{
		{"UPDATE app.t SET id = 2147483647", fault.PermissionDenied, "2"},
		{"UPDATE app.t SET id = 50", fault.PermissionDenied, "2"},
		{"INSERT INTO app.t (id, n) VALUES (2147483646, 0), (NULL, 0), (5, -1)", fault.PermissionDenied, "2"},
		{"BEGIN; INSERT INTO app.t (id) VALUES (2147483646); INSERT INTO app.t (n) VALUES (0); ROLLBACK", "", "2"},
		{"BEGIN; CALL app.put(2147483647); ROLLBACK", "", "2"},
		{"INSERT INTO app.t (n) SELECT -n FROM " + nineHundredRows, fault.PermissionDenied, "102"},
		{"BEGIN; INSERT INTO app.t (n) SELECT n FROM " + nineHundredRows + "; ROLLBACK", "", "102"},
		{"BEGIN; SAVEPOINT s; INSERT INTO app.t (n) SELECT n FROM " + nineHundredRows + "; ROLLBACK TO s; COMMIT", "", "102"},
		{"INSERT IGNORE INTO app.t (u) SELECT 1 FROM " + nineHundredRows, "", "102"},
	} {
		t.Run(c.sql, func(t *testing.T) {
			f := openRoom(t, engine.Options{}, "DROP TABLE app.t",
				"CREATE TABLE app.t (id INT AUTO_INCREMENT PRIMARY KEY, n INT DEFAULT 0, u INT UNIQUE, who TEXT) WITH (AUTHOR = 'who')",
				"CREATE POLICY positive ON app.t CHECK (n >= 0); INSERT INTO app.room.t (u) VALUES (1)",
				"CREATE PROCEDURE app.put(chosen INT) DO (INSERT INTO t (id) VALUES (chosen))",
				"GRANT EXECUTE ON PROCEDURE app.put TO writer")
			for range 3 {
				if _, err := f.DB.Query(t.Context(), memberOf("room", enginetest.Alice), c.sql); fault.CodeOf(err) != c.code {
					t.Fatalf("got %v, want %q", err, c.code)
				}
			}
			f.Want(memberOf("room", enginetest.Bob), c.next, "INSERT INTO app.t (n) VALUES (0) RETURNING id")
		})
	}
}

func TestCounter_openTransactions(t *testing.T) {
	t.Parallel()
	f := openRoom(t, engine.Options{})
	a, b := f.Client(enginetest.Alice), f.Client(enginetest.Alice)
	const insert = "INSERT INTO app.t (n) VALUES (0) RETURNING id"
	a.OK("1", "BEGIN; "+insert+"; INSERT INTO app.t (id) VALUES (2)")
	b.OK("3", insert)
	a.OK("5001", "INSERT INTO app.t (id) VALUES (5000); "+insert)
	b.OK("4", insert)
	a.OK("", "COMMIT")
	b.OK("5002", insert)
}

func TestCounter_clusterReusesRefusedValues_system(t *testing.T) {
	t.Parallel()
	ns := newNodes(t, 1)
	ns.start(1, ns.list, false)
	ns.until(1, root, "SELECT state FROM system.nodes", "[member ]")
	ns.must(1, root, `CREATE NAMESPACE app; CREATE TABLE app.t (k INT PRIMARY KEY, id SMALLINT AUTO_INCREMENT UNIQUE);
		CREATE POLICY positive ON app.t CHECK (k > 0)`)
	user := enginetest.Alice
	ns.must(1, user, "INSERT INTO app.t (k) VALUES (1)")
	for range 3 {
		if _, err := ns.ask(1, user, "INSERT INTO app.t (k) SELECT -n FROM "+nineHundredRows); !fault.Is(err, fault.PermissionDenied) {
			t.Fatal(err)
		}
	}
	ns.must(1, user, `INSERT INTO app.t (k) VALUES (2), (3); DELETE FROM app.t WHERE k = 3; INSERT INTO app.t (k) VALUES (4);
		INSERT INTO app.t VALUES (5, 700); INSERT INTO app.t (k) VALUES (6);
		INSERT INTO app.t VALUES (7, 2000); INSERT INTO app.t (k) VALUES (8)`)
	ns.until(1, user, "SELECT GROUP_CONCAT(id ORDER BY k) FROM app.t", "[1,2,4,700,701,2000,2001 ]")
}

func TestDefaults_ofRevokedColumnsIgnoreTheTimeZone(t *testing.T) {
	t.Parallel()
	now, _ := enginetest.Clock(time.Date(2026, 7, 1, 20, 0, 0, 0, time.UTC))
	f := openRoom(t, engine.Options{Now: now},
		`CREATE TABLE app.posts (id INT PRIMARY KEY, n INT, free DATETIME DEFAULT NOW() ON UPDATE CURRENT_TIMESTAMP,
			made DATETIME DEFAULT NOW(), computed DATETIME DEFAULT (NOW() + INTERVAL 1 HOUR), edited DATETIME ON UPDATE CURRENT_TIMESTAMP)`,
		"REVOKE INSERT (made, computed), UPDATE (edited) ON app.posts FROM user")
	const hours = "; SELECT HOUR(free), HOUR(made), HOUR(computed), HOUR(edited) FROM posts"
	const write = "SET time_zone = '+13:00'; INSERT INTO posts (id) VALUES (1); "
	connectMySQL(t, f.DB, enginetest.Alice).ok("9 20 21 20", write+"UPDATE posts SET n = 1"+hours)
	connectMySQL(t, f.DB, enginetest.Bob).ok("9 20 21 20", write+"INSERT INTO posts (id) VALUES (1) ON DUPLICATE KEY UPDATE n = 1"+hours)
	connectMySQL(t, f.DB, enginetest.Service).ok("9 9 21 9", write+"UPDATE posts SET n = 1"+hours)
}

func TestErrors_showNoValuesWithoutSelect(t *testing.T) {
	t.Parallel()
	const secret = "k7q2"
	const (
		parent = "CREATE TABLE app.p (code VARCHAR(9), slot INT, PRIMARY KEY (code, slot));" +
			"INSERT INTO app.room.p VALUES ('k7q2', 1), ('k7q2', 2);"
		rows   = "; INSERT INTO app.room.h (id, code, slot) VALUES (1, 'k7q2', 1), (2, 'k7q2', 2)"
		hidden = "CREATE TABLE app.h (id INT PRIMARY KEY, code VARCHAR(9), slot INT"
		asJSON = "JSON_EXTRACT('{}', code)"
	)
	for _, c := range []struct{ name, schema, sql string }{
		{"unique index", hidden + ", UNIQUE (code, slot))" + rows, "UPDATE app.h SET slot = 1"},
		{"primary key", "CREATE TABLE app.h (id INT, code VARCHAR(9), slot INT, PRIMARY KEY (code, slot))" + rows, "UPDATE app.h SET slot = 1"},
		{"missing parent", parent + hidden + ", FOREIGN KEY (code, slot) REFERENCES p (code, slot))" + rows, "UPDATE app.h SET slot = 9"},
		{"referenced parent", hidden + ", UNIQUE (code, slot))" + rows + "; CREATE TABLE app.c (id INT PRIMARY KEY, code VARCHAR(9), slot INT, " +
			"FOREIGN KEY (code, slot) REFERENCES h (code, slot)); INSERT INTO app.room.c VALUES (1, 'k7q2', 1)", "DELETE FROM app.h"},
		{"generated column", hidden + ", g INT AS (IF(slot = 9, code, '0')))" + rows, "UPDATE app.h SET slot = 9"},
		{"CHECK", hidden + ", CHECK (IF(slot = 9, " + asJSON + " IS NULL, TRUE)))" + rows, "UPDATE app.h SET slot = 9"},
		{"cascade", "CREATE TABLE app.p (slot INT PRIMARY KEY); INSERT INTO app.room.p VALUES (1), (2);" + hidden +
			", g INT AS (IF(slot = 9, code, '0')), FOREIGN KEY (slot) REFERENCES p (slot) ON UPDATE CASCADE)" + rows,
			"UPDATE app.p SET slot = 9 WHERE slot = 1"},
		{"author", "CREATE TABLE app.h (id INT, code VARCHAR(9), slot INT, who TEXT, PRIMARY KEY (code, id)) WITH (AUTHOR = 'who')" + rows,
			"DELETE FROM app.h"},
		{"policy", hidden + ")" + rows + "; CREATE POLICY p ON app.t CHECK (EXISTS (SELECT 1 FROM h WHERE " + asJSON + " IS NULL))",
			"INSERT INTO app.t (n) VALUES (1)"},
		{"procedure", hidden + ")" + rows + "; CREATE PROCEDURE app.p() DO (STEP s SELECT code FROM h; INSERT INTO t (n) VALUES (STEP.s.code));" +
			"GRANT EXECUTE ON PROCEDURE app.p TO writer", "CALL app.p()"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := openRoom(t, engine.Options{}, "ALTER NAMESPACE app SET (compatibility = 'mysql')", c.schema)
			failure := func() (*fault.Error, bool) {
				_, err := f.DB.Query(t.Context(), memberOf("room", enginetest.Alice), c.sql)
				if err == nil {
					t.Fatal("the statement succeeded")
				}
				return fault.From(err), strings.Contains(fmt.Sprint(err, fault.From(err).MySQLMessage()), secret)
			}
			before, shown := failure()
			if !shown && c.name != "policy" {
				t.Errorf("a caller with SELECT does not get the value: %v", before)
			}
			f.Run(root, "REVOKE SELECT ON app.h FROM writer")
			if after, shown := failure(); shown || after.Code != before.Code || after.MySQL() != before.MySQL() {
				t.Errorf("without SELECT: %v; with it: %v", after, before)
			}
		})
	}
}
