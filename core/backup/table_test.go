package backup_test

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/limit"
	"github.com/kalamdb/kalamdb-go/store/storetest"
)

const restoreMessages = "RESTORE TABLE chat.messages FROM STORAGE safe"

func (s *server) wantCode(id engine.Identity, code fault.Code, sql string) string {
	s.t.Helper()
	_, err := s.Query(s.t.Context(), id, sql)
	if !fault.Is(err, code) {
		s.t.Errorf("%s as %s: %v, want %s", sql, id.Caller, err, code)
	}
	return fmt.Sprint(err)
}

func (s *server) wantChat(want string) {
	s.t.Helper()
	if got := s.all("chat"); got != want {
		s.t.Fatalf("restored:\n%s\nwant:\n%s", got, want)
	}
	s.check("chat.messages")
}

// namedUntil returns the first UNTIL clause in a message.
func namedUntil(message string) string {
	return regexp.MustCompile(` UNTIL '[^']+'`).FindString(message)
}

func TestRestoreTable_undoesAnAccident(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"", "CONTINUOUS"} {
		t.Run("backup "+kind, func(t *testing.T) {
			r, place := storetest.Seed(t), t.TempDir()
			s := start(t, place, engine.Options{})
			s.schema()
			s.run(root, "CREATE POLICY small ON chat.messages CHECK (id < 100)")
			s.change(r, 60)
			s.flushTable("chat.messages")
			s.job("BACKUP DATABASE TO STORAGE safe " + kind)
			for _, accident := range []string{"DROP TABLE chat.messages", "TRUNCATE TABLE chat.messages",
				"DROP TABLE chat.messages; CREATE TABLE chat.messages (other TEXT PRIMARY KEY)"} {
				s.change(r, 40)
				s.wantCode(root, fault.NotEmpty, restoreMessages)
				want := s.all("chat")
				s.run(root, accident)
				s.wantJob(restoreMessages, "completed", "just before")
				s.wantChat(want)
				if _, err := s.Query(t.Context(), user("bob"), "INSERT INTO chat.messages (id) VALUES (100)"); err == nil {
					t.Errorf("the policy is gone after %s", accident)
				}
			}
			want := s.all("chat")
			s.run(root, "DROP TABLE chat.messages; TRUNCATE TABLE chat.rooms")
			s.job("RESTORE TABLE chat.rooms FROM STORAGE safe")
			if kind == "" {
				s.job("BACKUP DATABASE TO STORAGE safe INCREMENTAL")
			} else {
				s.ship()
			}
			other := start(t, place, engine.Options{}) // only the backups have the DROP
			other.job("RESTORE DATABASE FROM STORAGE safe")
			other.job(restoreMessages)
			other.wantChat(want)
		})
	}
}

func TestRestoreTable_isInTheNewestBackup(t *testing.T) {
	t.Parallel()
	place := t.TempDir()
	s := start(t, place, engine.Options{})
	s.schema()
	s.change(storetest.Seed(t), 20)
	s.job(backUpAll)
	want := s.all("chat")
	s.run(root, "DROP TABLE chat.messages")
	_, message := s.job(restoreMessages)
	started := regexp.MustCompile(`job (\S+) backs up`).FindStringSubmatch(message)
	if started == nil {
		t.Fatal(message)
	}
	s.run(root, "WAIT FOR JOB '"+started[1]+"'")
	other := start(t, place, engine.Options{})
	other.job(restoreEverything)
	other.wantChat(want)

	s.run(root, "DROP TABLE chat.messages")
	s.job(backUpAll)
	s.wantJob(restoreMessages, "completed", "take a backup now")
}

func TestRestoreTable_namesTheMoment(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), engine.Options{})
	s.schema()
	s.job("BACKUP DATABASE TO STORAGE safe")
	s.run(root, "INSERT INTO chat.messages (id) VALUES (1), (2); TRUNCATE TABLE chat.messages")
	s.run(root, "INSERT INTO chat.messages (id) VALUES (3)")
	until := namedUntil(s.wantCode(root, fault.NotEmpty, restoreMessages))
	s.job("RESTORE TABLE chat.messages AS old FROM STORAGE safe" + until)
	s.wantCount("chat.old", 2)
	s.wantCode(root, fault.AlreadyExists, "RESTORE TABLE chat.messages AS old FROM STORAGE safe")
	s.run(root, "DELETE FROM chat.messages")
	if got := s.wantCode(root, fault.InvalidParameter, restoreMessages); namedUntil(got) != until ||
		!strings.Contains(got, "emptied by DELETE") {
		t.Error(got)
	}
	s.run(root, "DROP TABLE chat.messages")
	s.wantJob(restoreMessages, "failed", "had no rows", until)
	s.job(restoreMessages + until)
	s.wantCount("chat.messages", 2)
	s.wantJob("RESTORE TABLE chat.typo FROM STORAGE safe", "failed", "do not contain table chat.typo")
	s.wantCode(root, fault.Unsupported, restoreMessages+" VERIFY ONLY")

	s.run(root, "INSERT INTO chat.messages (id) VALUES (4); DROP TABLE chat.messages")
	s.job("BACKUP DATABASE TO STORAGE safe")
	s.job(restoreMessages)
	s.wantCount("chat.messages", 3)
}

func TestRestoreTable_afterADelete(t *testing.T) {
	t.Parallel()
	const restore, insert = "RESTORE TABLE a.t FROM STORAGE safe", "INSERT INTO a.t (s) VALUES ('') RETURNING id"
	for _, options := range []string{"", " WITH (TYPE = 'SHARED')"} {
		s := start(t, t.TempDir(), engine.Options{})
		s.script(root, countingTable+options+"; "+insert)
		s.job(backUpAll)
		at := s.run(root, "SELECT CAST(reaches AS CHAR) FROM system.backups").Rows[0][0].Str()
		s.script(root, insert+"; DELETE FROM a.t")
		s.wantCode(root, fault.InvalidParameter, restore)
		s.wantJob(restore+" UNTIL '"+at+"'", "completed", "and its history")
		s.wantCount("a.t", 1)
		s.expect(root, insert, "3")
	}
}

func TestRestoreTable_keepsAConcurrentWrite(t *testing.T) {
	t.Parallel()
	r, s := storetest.Seed(t), start(t, t.TempDir(), engine.Options{})
	s.schema()
	s.run(root, "INSERT INTO chat.messages (id) VALUES (1)")
	s.job("BACKUP DATABASE TO STORAGE safe")
	sql := restoreMessages + " UNTIL '" +
		s.run(root, "SELECT CAST(reaches AS CHAR) FROM system.backups").Rows[0][0].Str() + "'"
	took := time.Millisecond
	for range 40 {
		s.run(root, "TRUNCATE TABLE chat.messages")
		row := s.run(root, sql).Rows[0]
		began, delay := time.Now(), time.Duration(r.Int64N(int64(took)))
		var wg sync.WaitGroup
		wg.Go(func() {
			<-time.After(delay) // any step of the restore
			if _, err := s.Query(t.Context(), user("bob"), "INSERT INTO chat.messages (id) VALUES (2)"); err != nil {
				t.Error(err)
			}
		})
		end := s.jobEnd(row[len(row)-1].Str())
		took = time.Since(began)
		wg.Wait()
		s.wantCount("chat.bob.messages", 1)
		if strings.Contains(end, "has rows, so") {
			s.wantCount("chat.messages", 0)
		} else {
			s.wantCount("chat.messages", 1)
		}
	}
}

func TestRestoreTable_keysAndFiles(t *testing.T) {
	t.Parallel()
	s, alice := start(t, t.TempDir(), engine.Options{}), user("alice")
	s.schema()
	s.run(root, `CREATE TABLE chat.pins (id TEXT PRIMARY KEY, image FILE, message BIGINT,
			FOREIGN KEY (message) REFERENCES chat.messages (id) ON DELETE CASCADE ENFORCED)`)
	for _, path := range []string{"kept", "deleted", "reused", "unused"} {
		s.put(path, "old "+path)
	}
	s.run(alice, `INSERT INTO chat.messages (id) VALUES (1);
		INSERT INTO chat.pins SELECT path, id, 1 FROM chat.user_files WHERE path <> 'unused'`)
	s.job("BACKUP DATABASE TO STORAGE safe")
	s.job("RESTORE TABLE chat.pins AS spare FROM STORAGE safe") // it holds no files
	s.run(root, "DROP TABLE chat.pins")
	s.run(alice, "DELETE FROM chat.user_files WHERE path <> 'kept'")
	s.put("reused", "new")
	s.wantJob("RESTORE TABLE chat.pins FROM STORAGE safe", "completed", "too (2 in total)", "not checked")
	s.wantCount("chat.alice.user_files", 4)
	s.wantFile("deleted", "old deleted")
	s.wantFile("reused", "new")
	id := s.run(alice, "SELECT image FROM chat.pins WHERE id = 'reused'").Rows[0][0].Str()
	s.wantFile("restored/"+id+"/reused", "old reused")
	s.wantCode(alice, fault.InUse, "DELETE FROM chat.user_files WHERE path = 'deleted'")
	s.check("chat.user_files")
	s.wantViolation("INSERT INTO chat.pins VALUES ('x', NULL, 404)")
	s.run(alice, "DELETE FROM chat.messages")
	s.wantCount("chat.alice.pins", 0)
	s.wantCount("chat.alice.spare", 3)

	s.job("BACKUP DATABASE TO STORAGE safe INCREMENTAL")
	s.run(root, "DROP TABLE chat.user_files")
	s.job("RESTORE TABLE chat.user_files FROM STORAGE safe")
	s.awaitCleanup()
	s.wantFile("reused", "new")
}

func TestRestoreTable_onlyADBAReadsTheCopy(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), engine.Options{})
	s.schema()
	s.run(root, `ALTER TABLE chat.messages SET (READERS = 'users'); INSERT INTO chat.rooms VALUES (1, 'a');
		INSERT INTO chat.alice.messages (id) VALUES (1); INSERT INTO chat.room.messages (id) VALUES (1)`)
	s.job("BACKUP DATABASE TO STORAGE safe")
	s.job("RESTORE TABLE chat.messages AS old FROM STORAGE safe")
	s.job("RESTORE TABLE chat.rooms AS old_rooms FROM STORAGE safe")
	s.run(root, "CREATE VIEW chat.v AS SELECT id FROM chat.old; GRANT SELECT ON chat.old TO user, admin")
	for _, id := range []engine.Identity{user("alice"), {Caller: "app", Role: ident.RoleService}} {
		for _, name := range []string{"old", "alice.old", "room.old", "*.old", "groups.old", "v", "old_rooms"} {
			s.run(root, "SELECT id FROM chat."+name) // caches the plan
			s.wantCode(id, fault.TableNotFound, "SELECT id FROM chat."+name)
		}
		s.wantCode(id, fault.TableNotFound, "SHOW CREATE TABLE chat.old")
		if text := s.wantCode(id, fault.TableNotFound, "SELECT id FROM chat.oldd"); strings.Contains(text, "chat.old?") {
			t.Errorf("the error reveals the copy: %s", text)
		}
	}
	s.wantCode(engine.Identity{Caller: "app", Role: ident.RoleService}, fault.TableNotFound,
		"CREATE POLICY peek ON chat.messages CHECK (id IN (SELECT id FROM old))")
	s.wantCode(root, fault.Unsupported, "RENAME TABLE chat.old TO chat.other")
	s.job("COPY USER 'alice' TO 'bob'") // by way of an export
	s.job("RESTORE USER 'alice' FROM STORAGE safe")
	s.wantCount("chat.*.old", 2)
}

func TestRestore_copyIsChargedOnlyForLaterWrites(t *testing.T) {
	t.Parallel()
	for table, restore := range map[string]string{"chat.old": "TABLE chat.messages", "old.messages": "NAMESPACE chat"} {
		s := start(t, t.TempDir(), engine.Options{UserLimits: limit.Limits{Rows: 6}})
		s.schema()
		s.run(user("bob"), "INSERT INTO chat.messages (id) VALUES (1), (2), (3)")
		s.flushTable("chat.messages")
		s.job("BACKUP DATABASE TO STORAGE safe")
		_, message := s.job("RESTORE " + restore + " AS old FROM STORAGE safe")
		if strings.Contains(message, "users can read") != (table == "old.messages") {
			t.Error(message)
		}
		s.run(user("bob"), "INSERT INTO chat.messages (id) VALUES (4)")
		bobs := strings.Replace(table, ".", ".bob.", 1)
		s.run(root, fmt.Sprintf(`INSERT INTO %s (id) VALUES (9); UPDATE %[1]s SET n = 1 WHERE id = 1;
			DELETE FROM %[1]s WHERE id = 2`, bobs))
		s.wantCode(user("bob"), fault.QuotaExceeded, "INSERT INTO chat.messages (id) VALUES (5)")
		s.flushTable(table)
		if has, err := s.Owners().Has(t.Context(), "bob"); err != nil || has.Rows != 6 {
			t.Errorf("with %s, bob is charged for %+v, %v", table, has, err)
		}
	}
}

func TestRestoreTable_bringsTheHistory(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), engine.Options{})
	s.script(root, createWithHistory)
	s.run(user("alice"), "INSERT INTO n.t VALUES (1, 'a')")
	s.job(backUpAll)
	s.labelled("turn", "INSERT INTO n.t VALUES (2, 'b')")
	s.run(root, "TRUNCATE TABLE n.t")
	s.job("RESTORE TABLE n.t FROM STORAGE safe")
	s.wantCount("n.alice.t", 2)
	s.run(user("alice"), undoTurn)
	s.wantCount("n.alice.t", 1)
}

func TestRestoreTable_keepsLaterRestrictions(t *testing.T) {
	t.Parallel()
	const (
		create   = "CREATE TABLE chat.wallet (id INT PRIMARY KEY, credits INT, note TEXT, who TEXT); "
		truncate = "TRUNCATE chat.wallet; "
		restore  = "RESTORE TABLE chat.wallet FROM STORAGE safe"
		setNote  = "UPDATE chat.wallet SET note = 'x'"
		cheat    = "UPDATE chat.wallet SET credits = 999"
	)
	for name, c := range map[string]struct{ before, since, denied, allowed, says string }{
		"a privilege": {since: truncate + "REVOKE UPDATE ON chat.wallet FROM user",
			denied: cheat, allowed: "DELETE FROM chat.wallet", says: "revoked rights"},
		"reading": {since: truncate + "REVOKE SELECT ON chat.wallet FROM user",
			denied: "SELECT * FROM chat.wallet", allowed: "INSERT INTO chat.wallet (id) VALUES (2)"},
		"a renamed column": {since: truncate + `ALTER TABLE chat.wallet RENAME COLUMN credits TO coins;
			REVOKE UPDATE (coins) ON chat.wallet FROM user`, denied: cheat, allowed: setNote},
		"a column of a new table": {since: `DROP TABLE chat.wallet;
			CREATE TABLE chat.wallet (id INT PRIMARY KEY, note TEXT, credits INT);
			REVOKE UPDATE ON chat.wallet FROM user; GRANT UPDATE (note) ON chat.wallet TO user`,
			denied: cheat, allowed: setNote},
		"a revocation of that time": {before: "REVOKE UPDATE (credits) ON chat.wallet FROM user;",
			since: truncate + "GRANT UPDATE ON chat.wallet TO user", denied: cheat, allowed: setNote},
		"a new policy": {since: truncate + "CREATE POLICY low ON chat.wallet CHECK (credits < 10)",
			denied: cheat, allowed: setNote, says: "policy low"},
		"a changed policy": {before: "CREATE POLICY low ON chat.wallet CHECK (credits < 1000);",
			since:  truncate + "CREATE OR REPLACE POLICY low ON chat.wallet CHECK (credits < 10)",
			denied: cheat, allowed: setNote},
		"a column that the backup lacks": {since: truncate + `ALTER TABLE chat.wallet ADD COLUMN vip INT;
			REVOKE UPDATE (vip, credits) ON chat.wallet FROM user`,
			denied: cheat, allowed: setNote, says: "added again: UPDATE (vip) from user"},
		"READERS": {before: "ALTER TABLE chat.wallet SET (READERS = 'users');",
			since:  truncate + "ALTER TABLE chat.wallet SET (READERS = '')",
			denied: "SELECT * FROM chat.bob.wallet", allowed: setNote},
		"OWNERS": {since: truncate + "ALTER TABLE chat.wallet SET (OWNERS = 'users')",
			denied: "UPDATE chat.room.wallet SET note = 'x'", allowed: setNote, says: "OWNERS"},
		"AUTHOR": {before: "ALTER GROUP 'room' ADD MEMBER 'bob' ROLE admin; ALTER GROUP 'room' SET MEMBER 'alice' ROLE writer;",
			since:  truncate + "ALTER TABLE chat.wallet SET (AUTHOR = 'who'), ADD CONSTRAINT positive CHECK (credits > 0)",
			denied: "UPDATE chat.room.wallet SET note = 'x'", allowed: setNote, says: "CHECK positive"},
	} {
		t.Run(name, func(t *testing.T) {
			s := start(t, t.TempDir(), engine.Options{})
			s.schema()
			s.run(root, create+c.before+`INSERT INTO chat.alice.wallet VALUES (1, 5, '', 'alice');
				INSERT INTO chat.room.wallet VALUES (1, 5, '', 'bob')`)
			s.job("BACKUP DATABASE TO STORAGE safe")
			s.run(root, c.since)
			s.wantJob(restore, "completed", c.says)
			s.wantCount("chat.*.wallet", 2)
			s.wantCode(user("alice"), fault.PermissionDenied, c.denied)
			s.run(user("alice"), c.allowed)
		})
	}

	t.Run("restrictions that were lifted", func(t *testing.T) {
		s := start(t, t.TempDir(), engine.Options{})
		s.schema()
		s.run(root, create+`INSERT INTO chat.alice.wallet VALUES (1, 5, '', 'alice');
			CREATE POLICY low ON chat.wallet CHECK (credits < 10);
			ALTER TABLE chat.wallet SET (AUTHOR = 'who', OWNERS = 'users')`)
		s.job("BACKUP DATABASE TO STORAGE safe")
		s.run(root, "DROP TABLE chat.wallet; "+create)
		s.wantJob(restore, "completed", "refuse your writes: AUTHOR, OWNERS, policy low")
		s.wantCode(user("alice"), fault.PermissionDenied, cheat)
	})

	t.Run("a restriction that needs a new column", func(t *testing.T) {
		s := start(t, t.TempDir(), engine.Options{})
		s.schema()
		s.run(root, create+"INSERT INTO chat.alice.wallet (id) VALUES (1)")
		s.job("BACKUP DATABASE TO STORAGE safe")
		s.run(root, truncate+`ALTER TABLE chat.wallet ADD COLUMN sender TEXT, SET (AUTHOR = 'sender');
			CREATE POLICY signed ON chat.wallet CHECK (sender IS NOT NULL)`)
		s.wantJob(restore, "failed", "AUTHOR = 'sender'")
		s.run(root, "ALTER TABLE chat.wallet SET (AUTHOR = '')")
		s.wantJob(restore, "failed", "policy signed")
		s.run(root, "DROP POLICY signed ON chat.wallet")
		s.job(restore)
		s.wantCount("chat.*.wallet", 1)
	})
}

func TestRestoreTable_namesTheRightsThatReturn(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), engine.Options{})
	s.schema()
	s.run(root, `ALTER TABLE chat.messages SET (OWNERS = 'users', READERS = 'users');
		REVOKE INSERT, UPDATE (n) ON chat.messages FROM user;
		INSERT INTO chat.alice.messages (id) VALUES (1); INSERT INTO chat.rooms VALUES (1, 'a')`)
	s.job("BACKUP DATABASE TO STORAGE safe")
	s.run(root, "DROP TABLE chat.messages; TRUNCATE chat.rooms; ALTER TABLE chat.rooms SET (ACCESS = 'restricted')")
	s.wantJob(restoreMessages, "completed", "READERS = 'users' and SELECT, UPDATE (except `n`), DELETE to user")
	s.job("RESTORE TABLE chat.rooms FROM STORAGE safe")
	s.wantCode(user("alice"), fault.TableNotFound, "SELECT * FROM chat.rooms")
	s.run(root, "DROP TABLE chat.rooms")
	s.wantJob("RESTORE TABLE chat.rooms FROM STORAGE safe", "completed", "ACCESS = 'restricted'")
}
