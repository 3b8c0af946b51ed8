package constraints_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

var (
	root  = enginetest.Root
	alice = enginetest.Alice
	bob   = enginetest.Bob
)

// openChat returns an engine with rooms, their messages, and reactions to those.
func openChat(t *testing.T, onDelete string) *enginetest.Fixture {
	t.Helper()
	t.Parallel()
	f := enginetest.New(t, t.TempDir(), engine.Options{})
	f.Client(root).OK("", `CREATE NAMESPACE chat WITH (compatibility = 'mysql');
		CREATE TABLE chat.rooms (id INT AUTO_INCREMENT PRIMARY KEY, title TEXT);
		CREATE TABLE chat.messages (id BIGINT AUTO_INCREMENT PRIMARY KEY, room INT, sender TEXT,
			CONSTRAINT in_room FOREIGN KEY (room) REFERENCES rooms (id) ON DELETE `+onDelete+`) WITH (AUTHOR = 'sender');
		CREATE TABLE chat.reactions (message BIGINT REFERENCES messages (id) ON DELETE CASCADE, emoji VARCHAR(9), sender TEXT,
			PRIMARY KEY (message, emoji)) WITH (AUTHOR = 'sender')`)
	return f
}

const countOrphans = "SELECT COUNT(*) FROM chat.messages WHERE room NOT IN (SELECT id FROM chat.rooms)"

func TestForeignKey_transactionsCannotLeaveOrphans(t *testing.T) {
	f := openChat(t, "CASCADE")
	one, other := f.Client(alice), f.Client(alice)
	one.OK("", "INSERT INTO chat.rooms (id) VALUES (1), (2), (3)")

	one.OK("", "BEGIN; INSERT INTO chat.messages (room) VALUES (1)")
	other.OK("", "DELETE FROM chat.rooms WHERE id = 1")
	one.Refused(fault.TransactionConflict, "COMMIT")

	one.OK("", "BEGIN; DELETE FROM chat.rooms WHERE id = 2")
	other.OK("", "INSERT INTO chat.messages (id, room) VALUES (20, 2)")
	one.Refused(fault.TransactionConflict, "COMMIT")

	// The same, with a child that is found by its primary key.
	one.OK("", "BEGIN; DELETE FROM chat.messages WHERE id = 20")
	other.OK("", "INSERT INTO chat.reactions (message, emoji) VALUES (20, 'up')")
	one.Refused(fault.TransactionConflict, "COMMIT")

	// An update of the parent is no conflict, and neither is another child.
	one.OK("", "BEGIN; INSERT INTO chat.messages (room) VALUES (3)")
	other.OK("", "UPDATE chat.rooms SET title = 'new' WHERE id = 3; INSERT INTO chat.messages (room) VALUES (3)")
	one.OK("", "COMMIT")
	one.OK("0,3", countOrphans+"; SELECT COUNT(*) FROM chat.messages")
}

func TestForeignKey_concurrentWriters(t *testing.T) {
	for _, action := range []string{"CASCADE", "RESTRICT"} {
		t.Run(action, func(t *testing.T) {
			f := openChat(t, action)
			var wg sync.WaitGroup
			for _, format := range []string{
				"INSERT IGNORE INTO chat.rooms (id) VALUES (%d)", "DELETE FROM chat.rooms WHERE id = %d",
				"INSERT INTO chat.messages (room) VALUES (%d)", "INSERT INTO chat.messages (room) VALUES (%d)",
				"DELETE FROM chat.messages WHERE room = %d", "UPDATE chat.messages SET room = %d LIMIT 1",
			} {
				wg.Go(func() {
					for i := range 60 {
						_, err := f.DB.Query(t.Context(), alice, fmt.Sprintf(format, 1+i%2))
						if err != nil && !fault.Is(err, fault.ForeignKeyViolation) {
							t.Errorf("%s: %v", format, err)
						}
						if found, err := f.DB.Query(t.Context(), alice, countOrphans); err != nil || found.Rows[0][0].Int() != 0 {
							t.Errorf("orphans: %v %v", found.Rows, err)
							return
						}
					}
				})
			}
			wg.Wait()
		})
	}
}

func TestForeignKey_addedDuringATransaction(t *testing.T) {
	f := openChat(t, "CASCADE")
	admin, c := f.Client(root), f.Client(alice)
	admin.OK("", "ALTER TABLE chat.messages DROP FOREIGN KEY in_room")
	c.OK("", "INSERT INTO chat.rooms (id) VALUES (1); INSERT INTO chat.messages (room) VALUES (1)")
	c.OK("", "BEGIN; DELETE FROM chat.rooms")
	admin.OK("", "ALTER TABLE chat.messages ADD FOREIGN KEY (room) REFERENCES rooms (id)")
	c.Refused(fault.TransactionConflict, "COMMIT")

	c.OK("", "DELETE FROM chat.messages; BEGIN; DELETE FROM chat.rooms")
	admin.OK("", "CREATE TABLE chat.pins (room INT PRIMARY KEY REFERENCES rooms (id))")
	f.Run(alice, "INSERT INTO chat.pins VALUES (1)")
	c.Refused(fault.TransactionConflict, "COMMIT")
}

func TestForeignKey_cascadesToColdRowsAndLiveQueries(t *testing.T) {
	f := openChat(t, "CASCADE")
	c := f.Client(alice)
	c.OK("", `INSERT INTO chat.rooms (id) VALUES (1), (2); INSERT INTO chat.messages (room) VALUES (1), (1), (2);
		INSERT INTO chat.reactions (message, emoji) VALUES (1, 'a'), (2, 'a'), (2, 'b'), (3, 'a')`)
	f.MoveRows("rooms", "alice", false)
	f.MoveRows("messages", "alice", false)
	f.MoveRows("reactions", "alice", false)
	woken := make(chan struct{}, 1)
	sub, err := f.DB.Subscribe(t.Context(), alice, engine.Subscription{SQL: "SELECT * FROM chat.reactions", Notify: func() {
		select {
		case woken <- struct{}{}:
		default:
		}
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer sub.Close(live.Unsubscribed)
	await := func(want func(live.Message) bool) {
		for {
			messages, more, err := sub.Poll(t.Context(), 100)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range messages {
				if want(m) {
					return
				}
			}
			if !more {
				<-woken
			}
		}
	}
	await(func(m live.Message) bool { b, ok := m.(live.Batch); return ok && !b.HasMore })
	c.OK("", "INSERT INTO chat.messages (room) VALUES (1); DELETE FROM chat.rooms WHERE id = 1")
	c.OK("3,3 a", "SELECT id FROM chat.messages; SELECT message, emoji FROM chat.reactions")
	deleted := 0
	await(func(m live.Message) bool {
		if change, ok := m.(live.Changed); ok && change.Type == live.Delete {
			deleted++
		}
		return deleted == 3
	})
	f.Run(root, "CHECK TABLE chat.messages")
}

func TestForeignKey_cascadesToOtherAuthors(t *testing.T) {
	f := openChat(t, "CASCADE")
	f.Client(root).OK("team", "CREATE USER 'alice' PASSWORD 'a long password' ROLE user;"+
		"CREATE USER 'bob' PASSWORD 'a long password' ROLE user;"+
		"CREATE GROUP 'team'; ALTER GROUP 'team' ADD MEMBER 'alice' ROLE writer; ALTER GROUP 'team' ADD MEMBER 'bob' ROLE writer;"+
		"REVOKE DELETE ON chat.reactions FROM writer")
	a, b := f.Client(alice), f.Client(bob)
	a.Identity.Group, b.Identity.Group = "team", "team"
	a.OK("", "INSERT INTO chat.messages (room) VALUES (NULL)")
	b.OK("", "INSERT INTO chat.reactions (message, emoji) VALUES (1, 'up')")
	b.Refused(fault.PermissionDenied, "DELETE FROM chat.messages")
	a.Refused(fault.PermissionDenied, "DELETE FROM chat.reactions")
	a.OK("0", "DELETE FROM chat.messages; SELECT COUNT(*) FROM chat.reactions")
}

// runJob runs a statement that starts a job, and returns the first value of its result.
func runJob(f *enginetest.Fixture, sql, status string) string {
	f.T.Helper()
	started := f.Run(root, sql)
	at := slices.IndexFunc(started.Columns, func(c result.Column) bool { return c.Name == "job_id" })
	if got := f.Rows(root, "WAIT FOR JOB '"+started.Rows[0][at].Text()+"'"); !strings.Contains(got, status) {
		f.T.Fatalf("%s: %s, want %s", sql, got, status)
	}
	return started.Rows[0][0].Text()
}

func TestForeignKey_importsAndRestores(t *testing.T) {
	f := openChat(t, "RESTRICT")
	admin, c := f.Client(root), f.Client(alice)
	admin.OK("", "ALTER TABLE chat.rooms ADD pinned BIGINT; ALTER TABLE chat.rooms ADD FOREIGN KEY (pinned) REFERENCES messages (id)")
	c.OK("", `INSERT INTO chat.rooms (id) VALUES (1); INSERT INTO chat.messages (room) VALUES (1), (1);
		INSERT INTO chat.reactions (message, emoji) VALUES (2, 'a'); UPDATE chat.rooms SET pinned = 2`)
	export := func() string { return runJob(f, "EXPORT USER DATA FOR 'alice'", "completed") }
	runJob(f, "IMPORT USER DATA FROM '"+export()+"' AS 'bob'", "completed")
	f.Client(bob).OK("3,2", "INSERT INTO chat.messages (room) VALUES (1) RETURNING id; SELECT pinned FROM chat.rooms")

	runJob(f, "BACKUP DATABASE TO STORAGE 'local' PATH 'valid'", "completed")
	admin.OK("", "ALTER TABLE chat.messages DROP FOREIGN KEY in_room")
	c.OK("", "INSERT INTO chat.messages (id, room) VALUES (9, 404)")
	withOrphan := export()
	runJob(f, "BACKUP DATABASE TO STORAGE 'local' PATH 'orphan'", "completed")
	c.OK("", "DELETE FROM chat.messages WHERE id = 9")
	admin.OK("", "ALTER TABLE chat.messages ADD FOREIGN KEY (room) REFERENCES rooms (id)")
	runJob(f, "IMPORT USER DATA FROM '"+withOrphan+"' AS 'carol'", "FOREIGN_KEY_VIOLATION")
	runJob(f, "RESTORE USER 'alice' FROM STORAGE 'local' PATH 'orphan'", "FOREIGN_KEY_VIOLATION")
	c.OK("0", countOrphans)

	c.OK("", "UPDATE chat.rooms SET pinned = NULL; DELETE FROM chat.messages; DELETE FROM chat.rooms")
	runJob(f, "RESTORE USER 'alice' FROM STORAGE 'local' PATH 'valid'", "completed")
	c.OK("1,2", "SELECT id FROM chat.messages")

	runJob(f, "RESTORE NAMESPACE chat AS copy FROM STORAGE 'local' PATH 'valid'", "completed")
	c.OK("2", "INSERT INTO chat.rooms (title) VALUES ('only in chat') RETURNING id")
	c.Refused(fault.ForeignKeyViolation, "INSERT INTO copy.messages (room) VALUES (2)")
	c.OK("2", "INSERT INTO copy.rooms (title) VALUES ('next') RETURNING id")
}

// The rows take more than one command, so the shard cannot check their keys.
func TestForeignKey_largeRestoreLeavesNoOrphans(t *testing.T) {
	f := openChat(t, "RESTRICT")
	admin, c := f.Client(root), f.Client(alice)
	admin.OK("", "ALTER TABLE chat.messages DROP FOREIGN KEY in_room")
	c.OK("", "INSERT INTO chat.messages (room) VALUES (1)")
	for range 18 {
		c.OK("", "INSERT INTO chat.rooms (title) VALUES (REPEAT('x', 1000000))")
	}
	runJob(f, "BACKUP DATABASE TO STORAGE 'local' PATH 'valid'", "completed")
	c.OK("", "INSERT INTO chat.messages (room) VALUES (404)")
	runJob(f, "BACKUP DATABASE TO STORAGE 'local' PATH 'orphan'", "completed")
	c.OK("", "DELETE FROM chat.messages; DELETE FROM chat.rooms WHERE id < 10; DELETE FROM chat.rooms")
	admin.OK("", "ALTER TABLE chat.messages ADD FOREIGN KEY (room) REFERENCES rooms (id)")

	runJob(f, "RESTORE USER 'alice' FROM STORAGE 'local' PATH 'orphan'", "FOREIGN_KEY_VIOLATION")
	c.OK("0", "SELECT COUNT(*) FROM chat.rooms")
	runJob(f, "RESTORE USER 'alice' FROM STORAGE 'local' PATH 'valid'", "19 rows written")
	c.OK("0", countOrphans)
}

func TestRestoreUser_afterRewrites(t *testing.T) {
	f := openChat(t, "RESTRICT")
	admin, c := f.Client(root), f.Client(alice)
	admin.OK("", "ALTER TABLE chat.rooms ADD size INT AS (LENGTH(title))")
	c.OK("", "INSERT INTO chat.rooms (id, title) VALUES (-1, 'a'), (300, 'abc'); INSERT INTO chat.messages (room) VALUES (300)")
	runJob(f, "BACKUP DATABASE TO STORAGE 'local'", "completed")
	c.OK("", "DELETE FROM chat.messages; DELETE FROM chat.rooms WHERE id = 300")
	admin.OK("", "ALTER TABLE chat.rooms MODIFY id BIGINT AUTO_INCREMENT, MODIFY size TINYINT AS (10 * LENGTH(title)), "+
		"ADD loud VARCHAR(9) AS (UPPER(title)) NOT NULL UNIQUE")
	runJob(f, "RESTORE USER 'alice' FROM STORAGE 'local'", "2 rows written, 0 deleted")
	c.OK("330", "SELECT id + size FROM chat.rooms WHERE loud = 'ABC'")
	c.OK("0", countOrphans)

	c.OK("", "UPDATE chat.rooms SET title = 'b' WHERE id = 300")
	admin.OK("", "ALTER TABLE chat.rooms MODIFY size TINYINT AS (100 * LENGTH(title))")
	runJob(f, "RESTORE USER 'alice' FROM STORAGE 'local'", "the row with id = 300 in the backup does not fit")
}

// On a single server, the transaction's view is older than the catalogue.
func TestRewrite_allOwnersInATransaction(t *testing.T) {
	f := openChat(t, "RESTRICT")
	admin := f.Client(root)
	f.Client(alice).OK("", "INSERT INTO chat.rooms (title) VALUES ('a')")
	admin.OK("", "ALTER TABLE chat.rooms ADD size INT AS (LENGTH(title))")
	admin.OK("0", "BEGIN; SELECT COUNT(*) FROM chat.rooms")
	f.Client(root).OK("", "CREATE TABLE chat.other (id INT PRIMARY KEY)")
	admin.OK("1", "SELECT size FROM chat.*.rooms")
}

func TestAuthor_isNeitherCascadedNorCopied(t *testing.T) {
	f := openChat(t, "RESTRICT")
	admin, c := f.Client(root), f.Client(alice)
	admin.OK("", `CREATE TABLE chat.members (name TEXT COLLATE utf8mb4_0900_bin PRIMARY KEY);
		ALTER TABLE chat.messages ADD FOREIGN KEY (sender) REFERENCES members (name) ON UPDATE CASCADE ON DELETE SET NULL`)
	c.OK("", "INSERT INTO chat.members VALUES ('alice'); INSERT INTO chat.messages () VALUES ()")
	for _, sql := range []string{"UPDATE chat.members SET name = 'bob'", "DELETE FROM chat.members"} {
		if _, err := f.DB.Query(t.Context(), alice, sql); !fault.Is(err, fault.PermissionDenied) ||
			!strings.Contains(err.Error(), "messages_ibfk_1 would change the AUTHOR column") {
			t.Errorf("%s: %v", sql, err)
		}
	}
	admin.Refused(fault.Unsupported, "ALTER TABLE chat.messages ADD signature TEXT AS (CONCAT('by ', sender))")
}

func TestForeignKey_warnsOfOneAuthorColumn(t *testing.T) {
	f := openChat(t, "RESTRICT")
	f.Run(root, "CREATE TABLE chat.members (name TEXT PRIMARY KEY) WITH (AUTHOR = 'name')")
	const child = " (id INT PRIMARY KEY, who TEXT COLLATE utf8mb4_0900_bin REFERENCES members (name))"
	if got := f.Run(root, "CREATE TABLE chat.mentions"+child).Warnings; !strings.Contains(fmt.Sprint(got), "ERASE USER") {
		t.Errorf("a key to an AUTHOR column has the warnings %q", got)
	}
	if got := f.Run(root, "CREATE TABLE chat.notes"+child+" WITH (AUTHOR = 'who')").Warnings; len(got) > 0 {
		t.Errorf("a key between AUTHOR columns has the warnings %q", got)
	}
}

func TestForeignKey_checksOff(t *testing.T) {
	f := openChat(t, "CASCADE")
	mysql := func(id engine.Identity) *enginetest.Client {
		c := &enginetest.Client{Fixture: f, Identity: id, Session: f.DB.NewMySQLSession(engine.MySQLOptions{})}
		t.Cleanup(c.Session.Close)
		return c
	}
	admin := mysql(root)
	admin.OK("", "CREATE DATABASE dump DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin DEFAULT ENCRYPTION = 'N'")
	const child = "CREATE TABLE dump.child (id INT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES parent (id) ON DELETE CASCADE)"
	admin.Refused(fault.TableNotFound, child)
	admin.OK("", "SET foreign_key_checks = 0")
	admin.OK("", child+"; INSERT INTO dump.child VALUES (1, 1), (2, 2)")
	admin.Refused(fault.InUse, "CREATE TABLE dump.parent (id TEXT PRIMARY KEY)")
	admin.OK("", "CREATE TABLE dump.parent (id INT PRIMARY KEY); DROP TABLE dump.parent; CREATE TABLE dump.parent (id INT PRIMARY KEY)")
	admin.OK("", "INSERT INTO dump.parent VALUES (1); ALTER TABLE dump.child ADD FOREIGN KEY (id) REFERENCES parent (id) ON DELETE CASCADE")
	admin.OK("", "SET foreign_key_checks = 1")
	admin.OK("2", "DELETE FROM dump.parent; SELECT id FROM dump.child")

	admin.OK("", "CREATE PROCEDURE dump.put (n INT) DO (INSERT INTO dump.child VALUES (n, n))")
	admin.OK("", "GRANT EXECUTE ON PROCEDURE dump.put TO user")
	user := mysql(alice)
	user.OK("", "SET foreign_key_checks = 0")
	user.Refused(fault.ForeignKeyViolation, "CALL dump.put(7)")
	if _, err := user.Send("INSERT INTO dump.child VALUES (7, 7)"); err == nil || !strings.Contains(err.Error(), "only for the roles") {
		t.Errorf("a user's insert of an orphan: %v", err)
	}
	admin.OK("", "CREATE TABLE dump.counted (id INT AUTO_INCREMENT PRIMARY KEY, n INT)")
	admin.OK("1,2", "BEGIN; INSERT INTO dump.counted (n) VALUES (1); INSERT INTO dump.counted (n) VALUES (2); COMMIT;"+
		"SELECT id FROM dump.counted")
	admin.OK("", "SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO'")
	admin.OK("0", "INSERT INTO dump.counted VALUES (0, 0); SELECT MIN(id) FROM dump.counted")
	admin.OK("", "ALTER DATABASE dump COLLATE utf8mb4_general_ci; DROP DATABASE dump; DROP SCHEMA IF EXISTS dump")
	f.Fails(root, fault.NamespaceNotFound, "SELECT * FROM dump.child")
}

func TestCounter_neverRepeats(t *testing.T) {
	f := openChat(t, "CASCADE")
	const insert = "INSERT INTO chat.rooms (title) VALUES ('a'), ('b') RETURNING id"
	f.Run(root, "CREATE PROCEDURE chat.open () DO (INSERT INTO chat.rooms (title) VALUES ('a') RETURNING id)")
	f.Want(root, "1", "CALL chat.open()")
	f.Want(alice, "1\n2", insert)
	f.Want(bob, "1\n2", insert)
	f.Run(alice, "INSERT INTO chat.rooms (id) VALUES (10)")
	f.Run(alice, "DELETE FROM chat.rooms")
	// An index has no trace of deleted rows, so only the stored counter knows of them.
	f.Run(root, "CREATE TABLE chat.tags (name VARCHAR(9) PRIMARY KEY, n SMALLINT AUTO_INCREMENT UNIQUE)")
	f.Want(alice, "1\n2", "INSERT INTO chat.tags (name) VALUES ('a'), ('b') RETURNING n")
	f.Run(alice, "DELETE FROM chat.tags")
	f.Close()
	f.Open()
	f.Want(alice, "11\n12", insert)
	f.Want(alice, "3", "INSERT INTO chat.tags (name) VALUES ('a') RETURNING n")
	f.Run(root, "TRUNCATE chat.tags")
	f.Want(alice, "1", "INSERT INTO chat.tags (name) VALUES ('a') RETURNING n")
}

func TestCounter_concurrentInserts(t *testing.T) {
	f := openChat(t, "CASCADE")
	var wg sync.WaitGroup
	for i := range 4 {
		c := f.Client(alice)
		wg.Go(func() {
			for j := range 20 {
				c.OK("", fmt.Sprintf("BEGIN; INSERT INTO chat.rooms (title) VALUES ('%d.%d'), ('%[1]d.%[2]d'), ('%[1]d.%[2]d'); COMMIT", i, j))
			}
		})
	}
	wg.Wait()
	f.Want(alice, "240 240", "SELECT COUNT(*), MAX(id) FROM chat.rooms")
	f.Want(alice, "2", "SELECT DISTINCT MAX(id) - MIN(id) FROM chat.rooms GROUP BY title")
}
