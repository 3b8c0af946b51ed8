package backup_test

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/limit"
)

const (
	backUpAll    = "BACKUP DATABASE TO STORAGE safe"
	restoreAlice = "RESTORE USER 'alice' FROM STORAGE safe"
)

// script runs statements that are separated by semicolons.
func (s *server) script(id engine.Identity, text string) {
	s.t.Helper()
	for sql := range strings.SplitSeq(text, ";") {
		s.run(id, sql)
	}
}

// rowsText returns a result with | between values and a space between rows.
func (s *server) rowsText(id engine.Identity, sql string) string {
	s.t.Helper()
	return joinRows(s.run(id, sql), "|", " ")
}

func (s *server) wantRows(id engine.Identity, sql, want string) {
	s.t.Helper()
	if got := s.rowsText(id, sql); got != want {
		s.t.Errorf("%s:\ngot  %s\nwant %s", sql, got, want)
	}
}

// jobEnd waits for a job and returns its status, message and error.
func (s *server) jobEnd(id string) string {
	s.t.Helper()
	s.run(root, "WAIT FOR JOB '"+id+"'")
	return s.rowsText(root, "SELECT status, message, error FROM system.jobs WHERE job_id = '"+id+"'")
}

// wantJob runs a statement that starts a job, whose end must have a status and mention some texts.
func (s *server) wantJob(sql, status string, mentions ...string) string {
	s.t.Helper()
	row := s.run(root, sql).Rows[0]
	end := s.jobEnd(row[len(row)-1].Str())
	if !strings.HasPrefix(end, status) {
		s.t.Fatalf("%s: %s; want %s", sql, end, status)
	}
	for _, text := range mentions {
		if !strings.Contains(end, text) {
			s.t.Errorf("%s does not mention %q: %s", sql, text, end)
		}
	}
	return end
}

func (s *server) flushTable(table string) {
	s.t.Helper()
	s.jobEnd(s.run(root, "FLUSH TABLE "+table).Rows[0][0].Str())
}

func (s *server) wantFile(path, want string) {
	s.t.Helper()
	_, from, err := s.Files().Open(s.t.Context(), user("alice"), files.Ref{Namespace: "chat", Path: path})
	if err != nil {
		s.t.Fatal(err)
	}
	if got, err := io.ReadAll(from); err != nil || string(got) != want {
		s.t.Errorf("file %s: %q, %v; want %q", path, got, err, want)
	}
}

func TestRestoreUser_schemaChanges(t *testing.T) {
	t.Parallel()
	const (
		columns  = "(id INT PRIMARY KEY, a TEXT, b TEXT, n INT)"
		original = "1|a1|b1|7 2|a2|b2|7"
		recreate = "DROP TABLE %s.t; CREATE TABLE %s.t "
	)
	s := start(t, t.TempDir(), engine.Options{})
	for i, c := range []struct {
		name, ddl, write string
		want             string // "" if the restore must fail and change nothing
		mentions         string
	}{
		{"columns swap names and one is widened", "ALTER TABLE %s.t RENAME COLUMN a TO x;" +
			"ALTER TABLE %s.t RENAME COLUMN b TO a; ALTER TABLE %s.t RENAME COLUMN x TO b;" +
			"ALTER TABLE %s.t MODIFY COLUMN n BIGINT", "DELETE FROM %s.t WHERE id = 1; UPDATE %s.t SET n = 0",
			original, "3 rows written"},
		{"a column is dropped and its name used again", "ALTER TABLE %s.t DROP COLUMN a;" +
			"ALTER TABLE %s.t ADD COLUMN a TEXT NOT NULL DEFAULT 'new'", "UPDATE %s.t SET a = 'x'",
			"1|b1|7|new 2|b2|7|new", "dropped from"},
		{"renamed twice and copied", "RENAME TABLE %s.t TO u; ALTER TABLE %s.u RENAME TO t, ADD INDEX (a)",
			"DELETE FROM %s.t", original, "rows written"},
		{"narrowed", "ALTER TABLE %s.t MODIFY n TINYINT", "DELETE FROM %s.t", original, "rows written"},
		{"narrowed too far", "TRUNCATE TABLE %s.t; ALTER TABLE %s.t MODIFY a VARCHAR(1)", "", "",
			"column a has type VARCHAR(1), which can't hold the value of the row with id = 1"},
		{"truncated", "TRUNCATE TABLE %s.t", "INSERT INTO %s.t (id) VALUES (3)", original, "1 deleted"},
		{"created again with wider columns in another order",
			recreate + "(n BIGINT, id INT PRIMARY KEY, b TEXT, a TEXT, c INT DEFAULT 5)", "",
			"7|1|b1|a1|5 7|2|b2|a2|5", "set to their defaults: c"},
		{"created again without a column", recreate + "(id INT PRIMARY KEY, a TEXT, c TEXT, n INT)", "", "", "no column b"},
		{"created again with another type", recreate + "(id INT PRIMARY KEY, a TEXT, b INT, n INT)", "", "", "column b has type"},
		{"created again with another key", recreate + "(id INT, a TEXT PRIMARY KEY, b TEXT, n INT)", "", "", "primary key"},
		{"created again with a CHECK", recreate + "(id INT PRIMARY KEY, a TEXT, b TEXT, n INT, CHECK (n > 7))", "", "", "CHECK"},
		{"a new CHECK accepts the old rows", "ALTER TABLE %s.t ADD CHECK (n > 6)", "DELETE FROM %s.t", original, "rows written"},
		{"a new CHECK refuses the old rows", "TRUNCATE TABLE %s.t; ALTER TABLE %s.t ADD CHECK (a <> 'a2')", "", "",
			"id = 2 violates its CHECK"},
		{"created again with a required column", recreate + "(id INT PRIMARY KEY, a TEXT, b TEXT, n INT, c INT NOT NULL)",
			"", "", "NOT NULL"},
		{"a new unique index refuses the old rows", "TRUNCATE TABLE %s.t; CREATE UNIQUE INDEX one ON %s.t (n)", "", "",
			"unique index one"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s.t = t
			ns := fmt.Sprint("n", i)
			in := func(sql string) string { return strings.ReplaceAll(sql, "%s", ns) }
			s.script(root, in("CREATE NAMESPACE %s; CREATE TABLE %s.earlier (id INT PRIMARY KEY); CREATE TABLE %s.t "+columns))
			s.script(user("alice"), in("INSERT INTO %s.earlier VALUES (1);"+
				"INSERT INTO %s.t VALUES (1, 'a1', 'b1', 7), (2, 'a2', 'b2', 7)"))
			s.job(in("BACKUP NAMESPACE %s TO STORAGE safe PATH '%s'"))
			s.script(root, in(c.ddl))
			s.script(user("alice"), in(strings.TrimSuffix("DELETE FROM %s.earlier;"+c.write, ";")))
			if c.want == "" {
				s.wantJob(in(restoreAlice+" PATH '%s'"), "failed", c.mentions, "nothing was changed")
				s.wantRows(user("alice"), in("SELECT id FROM %s.earlier"), "")
				return
			}
			s.wantJob(in(restoreAlice+" PATH '%s'"), "completed", c.mentions)
			s.wantRows(user("alice"), in("SELECT * FROM %s.t ORDER BY id"), c.want)
			s.wantRows(user("alice"), in("SELECT id FROM %s.earlier"), "1")
		})
	}
	s.t = t
	s.wantRows(user("alice"), "SELECT id FROM n0.earlier", "1") // no later backup covered it
}

func TestRestoreUser_columnWithGeneratedIDs(t *testing.T) {
	t.Parallel()
	s, alice := start(t, t.TempDir(), engine.Options{}), user("alice")
	s.script(root, "CREATE NAMESPACE a; CREATE TABLE a.t (id INT PRIMARY KEY)")
	s.script(alice, "INSERT INTO a.t VALUES (1), (2), (3)")
	s.job("BACKUP NAMESPACE a TO STORAGE safe")
	s.script(root, "ALTER TABLE a.t ADD u UUID NOT NULL DEFAULT UUID_V7() UNIQUE")
	s.script(alice, "DELETE FROM a.t WHERE id > 1")
	s.script(root, `CREATE NAMESPACE b; CREATE SHARED TABLE b.links (u UUID PRIMARY KEY); INSERT INTO b.links SELECT u FROM a."alice".t`)
	s.wantJob(restoreAlice, "completed", "2 rows written")
	s.wantRows(root, `SELECT COUNT(DISTINCT t.u), COUNT(l.u) FROM a."alice".t t LEFT JOIN b.links l ON l.u = t.u`, "3|1")
}

func TestRestoreUser_tablesDroppedAndCreated(t *testing.T) {
	t.Parallel()
	s, alice := start(t, t.TempDir(), engine.Options{}), user("alice")
	s.script(root, "CREATE NAMESPACE a; CREATE TABLE a.gone (id INT PRIMARY KEY); CREATE TABLE a.stays (id INT PRIMARY KEY)")
	s.script(alice, "INSERT INTO a.gone VALUES (1); INSERT INTO a.stays VALUES (1)")
	s.job(backUpAll)
	s.job("RESTORE NAMESPACE a AS spare FROM STORAGE safe")
	s.script(root, "DROP TABLE a.gone; CREATE TABLE a.fresh (id INT PRIMARY KEY);"+
		"CREATE NAMESPACE b; CREATE TABLE b.fresh (id INT PRIMARY KEY)")
	s.script(alice, "DELETE FROM a.stays; INSERT INTO a.fresh VALUES (2); INSERT INTO b.fresh VALUES (2);"+
		"INSERT INTO spare.stays VALUES (2)")
	s.run(user("bob"), "INSERT INTO a.fresh VALUES (3)")
	s.wantJob(restoreAlice, "completed", "tables were dropped: a.gone", "created since the backup: a.fresh, b.fresh",
		"does not cover: spare.gone, spare.stays")
	s.wantRows(alice, "SELECT id FROM a.stays", "1")
	s.wantRows(alice, "SELECT id FROM a.fresh UNION ALL SELECT id FROM b.fresh", "")
	s.wantRows(alice, "SELECT id FROM spare.stays ORDER BY id", "1 2")
	s.wantRows(user("bob"), "SELECT id FROM a.fresh", "3")

	s.run(root, "DROP NAMESPACE a CASCADE")
	s.wantJob(restoreAlice, "completed", "a.stays is now spare.stays")
	s.wantRows(alice, "SELECT id FROM spare.stays", "1")
	s.run(root, "DROP NAMESPACE spare CASCADE")
	s.wantJob(restoreAlice, "failed", "all tables with rows of this owner were dropped")
}

// TestRestoreUser_onARestoredServer has other table ids, and a column whose id the two histories
// have given to different columns.
func TestRestoreUser_onARestoredServer(t *testing.T) {
	t.Parallel()
	place, alice := t.TempDir(), user("alice")
	s := start(t, place, engine.Options{})
	s.script(root, "CREATE NAMESPACE a; CREATE TABLE a.t (id INT PRIMARY KEY, v TEXT); TRUNCATE TABLE a.t")
	s.run(alice, "INSERT INTO a.t VALUES (1, 'one')")
	s.job(backUpAll)
	s.run(root, "ALTER TABLE a.t ADD COLUMN theirs TEXT DEFAULT 'theirs'")
	s.job(backUpAll + " PATH 'later'")

	other := start(t, place, engine.Options{})
	other.job("RESTORE DATABASE FROM STORAGE safe PATH 'backups'")
	other.script(root, "ALTER TABLE a.t RENAME COLUMN v TO w; ALTER TABLE a.t ADD COLUMN ours TEXT DEFAULT 'ours'")
	other.run(alice, "DELETE FROM a.t")
	other.wantJob(restoreAlice+" PATH 'later'", "failed", "no column theirs")
	other.job(restoreAlice + " PATH 'backups'")
	other.wantRows(alice, "SELECT id, w, ours FROM a.t", "1|one|ours")
}

// TestRestoreUser_whatStatementsRefuse swaps unique values, restores other members' rows, and
// exceeds the quota.
func TestRestoreUser_whatStatementsRefuse(t *testing.T) {
	t.Parallel()
	place, alice := t.TempDir(), user("alice")
	s := start(t, place, engine.Options{})
	s.schema()
	s.script(root, "ALTER GROUP 'room' ADD MEMBER 'bob' ROLE writer; CREATE TABLE chat.said (id INT PRIMARY KEY, "+
		"who TEXT, n INT, at TIMESTAMP DEFAULT NOW() ON UPDATE NOW(), UNIQUE INDEX one (n), CHECK (n > 0)) WITH (AUTHOR = 'who')")
	s.run(alice, "INSERT INTO chat.`room`.said (id, n) VALUES (1, 1), (2, 2)")
	s.run(user("bob"), "INSERT INTO chat.`room`.said (id, n) VALUES (3, 3), (4, 4), (5, 5)")
	const all = "SELECT * FROM chat.`room`.said ORDER BY id"
	want := s.rowsText(alice, all)
	s.job(backUpAll)

	s = start(t, place, engine.Options{UserLimits: limit.Limits{Rows: 3}})
	s.job("RESTORE DATABASE FROM STORAGE safe")
	s.script(alice, "DELETE FROM chat.`room`.said WHERE id > 2; UPDATE chat.`room`.said SET n = 3 WHERE id = 1;"+
		"UPDATE chat.`room`.said SET n = 1 WHERE id = 2")
	s.run(root, "ALTER GROUP 'room' DROP MEMBER 'bob'")
	s.flushTable("chat.said")
	s.wantJob("RESTORE USER 'room' FROM STORAGE safe", "completed", "5 rows written, 0 deleted")
	s.wantRows(alice, all, want)
	s.check("chat.said")
}

// removeFiles removes the files below a folder that match, and fails if there are none.
func removeFiles(t *testing.T, dir string, match func(path string) bool) {
	t.Helper()
	n := 0
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !match(path) {
			return err
		}
		n++
		return os.Remove(path)
	})
	if err != nil || n == 0 {
		t.Fatalf("removed %d files in %s: %v", n, dir, err)
	}
}

func TestRestoreUser_files(t *testing.T) {
	t.Parallel()
	place, alice := t.TempDir(), user("alice")
	s := start(t, place, engine.Options{})
	s.schema()
	s.put("a.png", "first")
	s.put("b.png", "second")
	s.run(root, "CREATE TABLE chat.posts (id INT PRIMARY KEY, picture FILE)")
	s.run(alice, "INSERT INTO chat.posts SELECT 1, id FROM chat.user_files WHERE path = 'a.png'")
	const all = "SELECT * FROM chat.user_files ORDER BY path"
	want := s.rowsText(alice, all)
	s.job(backUpAll)
	replace := func() {
		s.script(alice, "DELETE FROM chat.posts; DELETE FROM chat.user_files WHERE path = 'a.png'")
		s.put("a.png", "another file under the path")
		s.put("b.png", "another content")
		if err := s.Files().Sweep(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	replace()
	s.job(restoreAlice)
	if err := s.Files().Sweep(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.wantRows(alice, all, want)
	s.wantFile("a.png", "first")
	s.wantFile("b.png", "second")
	if used, err := s.Files().Used("alice"); err != nil || used != int64(len("first")+len("second")) {
		t.Errorf("the contents take %d bytes: %v", used, err)
	}
	if _, err := s.Query(t.Context(), alice, "DELETE FROM chat.user_files"); err == nil {
		t.Fatal("a file was deleted that a restored row refers to")
	}
	s.check("chat.user_files")

	replace()
	want = s.rowsText(alice, all)
	removeFiles(t, place, func(path string) bool { return filepath.Base(filepath.Dir(path)) == "files" })
	s.wantJob(restoreAlice, "failed", "nothing was changed")
	s.wantRows(alice, all, want)
	s.wantRows(alice, "SELECT id FROM chat.posts", "")
}

func TestRestoreUser_lostSegmentsAndContents(t *testing.T) {
	t.Parallel()
	disk, alice := t.TempDir(), user("alice")
	s := start(t, t.TempDir(), engine.Options{})
	s.schema()
	s.script(root, "CREATE STORAGE disk TYPE filesystem WITH (uri = '"+disk+"');"+
		"ALTER TABLE chat.messages SET (STORAGE = 'disk'); ALTER USER 'alice' SET STORAGE 'disk'")
	s.put("a.png", "a picture")
	s.run(alice, "INSERT INTO chat.messages VALUES (1, 'same', 'a', 1), (2, 'old', 'b', 2), (3, 'x', NULL, NULL)")
	s.flushTable("chat.messages")
	const all = "SELECT * FROM chat.messages ORDER BY id"
	want := s.rowsText(alice, all)
	s.job(backUpAll)
	s.script(alice, "UPDATE chat.messages SET n = 20, tag = 'z' WHERE id = 2; INSERT INTO chat.messages VALUES (4, 'new', 'c', 2)")
	s.flushTable("chat.messages")
	removeFiles(t, disk, func(path string) bool { return !strings.HasSuffix(path, ".json") })

	s.wantJob(restoreAlice, "completed", "4 rows of chat.messages were in lost", "a.png was lost")
	s.wantRows(alice, all, want)
	s.wantRows(alice, "SELECT id FROM chat.messages WHERE tag >= 'a' ORDER BY tag", "1 2")
	s.wantFile("a.png", "a picture")
	s.run(alice, "INSERT INTO chat.messages (id, n) VALUES (5, 20)")
	s.check("chat.messages")
	s.job(backUpAll + " INCREMENTAL")
	s.job("RESTORE DATABASE FROM STORAGE safe VERIFY ONLY")
}

// TestRestoreUser_killed kills restores ever later, also one too large for a single command, whose
// rows trade their unique values.
func TestRestoreUser_killed(t *testing.T) {
	t.Parallel()
	testKilledRestore(t, 10)
}

// These rows are too large for one command.
func TestRestoreUser_killedBetweenCommands_system(t *testing.T) {
	t.Parallel()
	testKilledRestore(t, 450_000)
}

// testKilledRestore kills restores of 40 rows, each of size bytes, later and later until one completes.
func testKilledRestore(t *testing.T, size int) {
	s, alice := start(t, t.TempDir(), engine.Options{}), user("alice")
	s.schema()
	for i := range 40 {
		s.run(alice, fmt.Sprintf("INSERT INTO chat.messages VALUES (%d, REPEAT('x', %d), 'old', %[1]d)", i, size))
	}
	const all = "SELECT id, LENGTH(body), tag, n FROM chat.messages ORDER BY id"
	restored := s.rowsText(alice, all)
	s.job(backUpAll)
	s.script(alice, "UPDATE chat.messages SET body = '', tag = 'new', n = NULL; UPDATE chat.messages SET n = 39 - id")
	changed := s.rowsText(alice, all)
	for reads := 0; ; reads = 4*reads + 1 {
		id := s.run(root, restoreAlice).Rows[0][0].Str()
		for range reads {
			if s.rowsText(alice, all) != changed {
				break
			}
		}
		_, killErr := s.Query(t.Context(), root, "KILL JOB '"+id+"'") // fails if the job has ended
		end := s.jobEnd(id)
		if strings.HasPrefix(end, "completed") {
			break
		}
		if !strings.HasPrefix(end, "cancelled") {
			t.Fatalf("%s; KILL JOB: %v", end, killErr)
		}
		s.wantRows(alice, all, changed)
	}
	s.wantRows(alice, all, restored)
	s.check("chat.messages")
}
