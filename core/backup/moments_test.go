package backup_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/backup"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// byHand ships only when a test asks for it, and merges with every second shipment.
var byHand = backup.Options{ShipInterval: time.Hour, MergeInterval: time.Nanosecond}

// moment returns the present time for UNTIL, once the next change would get a later one.
func moment() string {
	at := time.Now().UTC()
	for !time.Now().After(at.Add(2 * time.Millisecond)) {
	}
	return at.Add(time.Millisecond).Format("2006-01-02 15:04:05.000")
}

// rows returns the rows of a query as "1 a, 2 b".
func (s *server) rows(id engine.Identity, sql string) string {
	s.t.Helper()
	return joinRows(s.run(id, sql), " ", ", ")
}

func joinRows(result engine.Table, betweenValues, betweenRows string) string {
	var lines []string
	for _, r := range result.Rows {
		var cells []string
		for _, v := range r {
			cells = append(cells, v.Text())
		}
		lines = append(lines, strings.Join(cells, betweenValues))
	}
	return strings.Join(lines, betweenRows)
}

func (s *server) expect(id engine.Identity, sql, want string) {
	s.t.Helper()
	if got := s.rows(id, sql); got != want {
		s.t.Errorf("%s: %q, want %q", sql, got, want)
	}
}

// failure runs a statement whose job must fail, unless the statement does, and returns the error.
func (s *server) failure(sql string) string {
	s.t.Helper()
	got, err := s.Query(s.t.Context(), root, sql)
	if err != nil {
		return err.Error()
	}
	job := got.Rows[0][len(got.Rows[0])-1].Str()
	s.run(root, "WAIT FOR JOB '"+job+"'")
	end := s.rows(root, "SELECT status, message, error FROM system.jobs WHERE job_id = '"+job+"'")
	if !strings.HasPrefix(end, "failed") {
		s.t.Fatalf("%s: %s; want a failure", sql, end)
	}
	return end
}

// awaitCleanup waits until the rows of dropped tables and groups are gone.
func (s *server) awaitCleanup() {
	s.t.Helper()
	testkit.Eventually(s.t, "the clean-up", func() bool {
		return s.rows(root, "SELECT COUNT(*) > 0 AND SUM(status = 'completed') = COUNT(*) "+
			"FROM system.jobs WHERE kind = 'cleanup'") == "true"
	})
}

func (s *server) flush() {
	s.t.Helper()
	s.run(root, "WAIT FOR JOB '"+s.run(root, "FLUSH TABLE n.t").Rows[0][0].Str()+"'")
}

func (s *server) ship() {
	s.t.Helper()
	if err := s.Backups().Ship(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
}

// packs returns the backup files of the default path whose names contain a text, oldest first.
func packs(t *testing.T, place, text string) []string {
	t.Helper()
	list, err := filepath.Glob(filepath.Join(place, "backups", "*"+text+"*.backup"))
	if err != nil {
		t.Fatal(err)
	}
	return list
}

var inGroup = engine.Identity{Caller: root.Caller, Role: root.Role, Group: "g"}

// changeAroundBackup leaves the rows "1 ab, 2 c" in the group g, of which the backup has none.
func (s *server) changeAroundBackup(kind string) (before string) {
	s.run(root, "CREATE NAMESPACE n")
	s.run(root, "CREATE TABLE n.t (id INT PRIMARY KEY, body TEXT)")
	s.run(root, "CREATE NAMESPACE stays")
	s.run(root, "CREATE GROUP 'g'")
	s.run(inGroup, "INSERT INTO n.t VALUES (0, 'old')")
	s.job("BACKUP DATABASE TO STORAGE safe " + kind)
	s.run(inGroup, "INSERT INTO n.t VALUES (1, 'a'), (2, 'c')")
	s.run(inGroup, "UPDATE n.t SET body = CONCAT(body, 'b') WHERE id = 1")
	s.run(inGroup, "DELETE FROM n.t WHERE id = 0")
	return moment()
}

var mistakes = []string{"DROP TABLE n.t", "TRUNCATE TABLE n.t", "DROP NAMESPACE n CASCADE", "DROP GROUP 'g'"}

func TestRestore_justBeforeADrop(t *testing.T) {
	t.Parallel()
	for i, mistake := range mistakes {
		for _, kind := range []string{"", "CONTINUOUS"} {
			t.Run(mistake+" "+kind, func(t *testing.T) {
				t.Parallel()
				place := t.TempDir()
				s := start(t, place, engine.Options{Backups: byHand})
				before := s.changeAroundBackup(kind)
				if i%2 == 1 {
					s.flush()
				}
				s.run(root, mistake)
				s.awaitCleanup()
				after := moment()
				if kind == "" {
					s.job("BACKUP DATABASE TO STORAGE safe INCREMENTAL")
				} else {
					s.ship()
					s.run(root, "CREATE NAMESPACE other")
					s.ship()
					testkit.Eventually(t, "the merge", func() bool {
						return len(packs(t, place, "-log-")) == 0
					})
				}
				testkit.Eventually(t, "the saved changes to be deleted", func() bool {
					_, err := os.Stat(place + "/backups/dropped")
					return os.IsNotExist(err)
				})
				s.job("RESTORE DATABASE FROM STORAGE safe VERIFY ONLY")
				s.run(root, "CREATE GROUP IF NOT EXISTS 'g'")
				s.job("RESTORE NAMESPACE n AS back FROM STORAGE safe UNTIL '" + before + "'")
				s.expect(inGroup, "SELECT * FROM back.t ORDER BY id", "1 ab, 2 c")
				if i%2 == 1 {
					s.job("RESTORE NAMESPACE n AS later FROM STORAGE safe UNTIL '" + after + "'")
					s.expect(inGroup, "SELECT * FROM later.t", "")
				}
			})
		}
	}
}

// Without the saved changes the moment is refused, and the one that the error names is not.
func TestRestore_refusesAHole(t *testing.T) {
	t.Parallel()
	for _, mistake := range []string{mistakes[0], mistakes[3]} {
		t.Run(mistake, func(t *testing.T) {
			t.Parallel()
			place := t.TempDir()
			s := start(t, place, engine.Options{})
			before := s.changeAroundBackup("")
			s.run(root, mistake)
			s.awaitCleanup()
			if err := os.RemoveAll(place + "/backups/dropped"); err != nil {
				t.Fatal(err)
			}
			s.job("BACKUP DATABASE TO STORAGE safe INCREMENTAL")
			s.run(root, "CREATE GROUP IF NOT EXISTS 'g'")
			const restore = "RESTORE NAMESPACE n AS back FROM STORAGE safe "
			s.job(restore + advisedUntil(t, s.failure(restore+"UNTIL '"+before+"'")))
			s.expect(inGroup, "SELECT * FROM back.t", "0 old")
		})
	}
}

// advisedUntil returns the UNTIL clause that an error suggests.
func advisedUntil(t *testing.T, message string) string {
	t.Helper()
	_, rest, ok := strings.Cut(message, "add UNTIL '")
	at, _, closed := strings.Cut(rest, "'")
	if !ok || !closed {
		t.Fatalf("the error names no moment to restore: %s", message)
	}
	return "UNTIL '" + at + "'"
}

func TestRestore_betweenSchemaChanges(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), engine.Options{})
	alice := user("alice")
	s.run(root, "CREATE NAMESPACE n")
	s.run(root, "CREATE TABLE n.t (id INT PRIMARY KEY, a TEXT, b TEXT, n INT, INDEX old (n))")
	s.run(alice, "INSERT INTO n.t VALUES (1, 'a', 'b', 7), (2, 'c', 'd', 7)")
	s.flush()
	s.run(alice, "INSERT INTO n.t VALUES (3, 'e', 'f', 8)")
	s.job("BACKUP DATABASE TO STORAGE safe")
	const all, byIndex = "SELECT * FROM %s.t ORDER BY id", "SELECT id FROM %s.t WHERE n = 7 ORDER BY id"
	var moments, want []string
	for _, sql := range []string{
		"UPDATE n.t SET a = CONCAT(a, '1') WHERE id = 3", "UPDATE n.t SET b = CONCAT(b, '22') WHERE id = 3",
		"UPDATE n.t SET a = CONCAT(a, '333') WHERE id = 3", "DROP INDEX old ON n.t",
		"ALTER TABLE n.t ADD COLUMN c TEXT DEFAULT 'x'", "INSERT INTO n.t VALUES (4, 'g', 'h', 9, 'y')",
		"DELETE FROM n.t WHERE id = 2", "CREATE UNIQUE INDEX new ON n.t (n)",
		"ALTER TABLE n.t DROP COLUMN b", "UPDATE n.t SET c = 'z' WHERE id = 4",
	} {
		who := alice
		if strings.Contains(sql, "INDEX") || strings.HasPrefix(sql, "ALTER") {
			who = root
		}
		s.run(who, sql)
		if strings.HasPrefix(sql, "INSERT") {
			s.flush()
		}
		moments = append(moments, moment())
		want = append(want, s.rows(alice, fmt.Sprintf(all, "n")), s.rows(alice, fmt.Sprintf(byIndex, "n")))
	}
	s.flush() // which would convert the rows to the last schema
	s.run(root, "WAIT FOR JOB '"+s.run(root, "COMPACT TABLE n.t").Rows[0][0].Str()+"'")
	s.job("BACKUP DATABASE TO STORAGE safe INCREMENTAL")
	for i, at := range moments {
		ns := fmt.Sprint("n", i)
		s.job("RESTORE NAMESPACE n AS " + ns + " FROM STORAGE safe UNTIL '" + at + "'")
		s.expect(alice, fmt.Sprintf(all, ns), want[2*i])
		s.expect(alice, fmt.Sprintf(byIndex, ns), want[2*i+1])
		s.check(ns + ".t")
	}
}

// A restore fills its tables without changes, and the next increment must have them all the same.
func TestBackup_ofRestoredTables(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), engine.Options{Backups: backup.Options{ShipInterval: time.Millisecond}})
	alice := user("alice")
	s.run(root, "CREATE NAMESPACE n")
	s.run(root, "CREATE TABLE n.t (id INT PRIMARY KEY, body TEXT)")
	s.run(alice, "INSERT INTO n.t VALUES (1, 'a'), (2, 'b'), (3, 'c')")
	s.job("BACKUP DATABASE TO STORAGE safe")
	s.job("BACKUP DATABASE TO STORAGE safe PATH 'shipped' CONTINUOUS")
	s.job("RESTORE NAMESPACE n AS copy FROM STORAGE safe PATH 'backups'")
	restored := moment()
	s.run(alice, "UPDATE copy.t SET body = 'new' WHERE id = 1")
	s.run(alice, "DELETE FROM copy.t WHERE id = 2")
	changed := moment()
	s.job("BACKUP DATABASE TO STORAGE safe INCREMENTAL")
	for _, path := range []string{"backups", "shipped"} {
		s.job("RESTORE NAMESPACE copy AS a_" + path + " FROM STORAGE safe PATH '" + path + "' UNTIL '" + restored + "'")
		s.expect(alice, "SELECT * FROM a_"+path+".t ORDER BY id", "1 a, 2 b, 3 c")
		s.job("RESTORE NAMESPACE copy AS b_" + path + " FROM STORAGE safe PATH '" + path + "' UNTIL '" + changed + "'")
		s.expect(alice, "SELECT * FROM b_"+path+".t ORDER BY id", "1 new, 3 c")
	}
}

// A crash just before the end of a restore's job makes it run again.
func TestRestore_resumedAfterItsEnd(t *testing.T) {
	t.Parallel()
	s := withTable(t, t.TempDir(), backup.Options{})
	s.insert(1)
	s.job("BACKUP DATABASE TO STORAGE safe")
	id, _ := s.job("RESTORE NAMESPACE n AS back FROM STORAGE safe")
	done, err := s.Backups().Jobs.Get(ident.JobID(id))
	if err != nil {
		t.Fatal(err)
	}
	kinds := backup.Kinds(s.Backups)
	restore := kinds[slices.IndexFunc(kinds, func(k job.Kind) bool { return k.Name == job.Restore })]
	if err := restore.Run(t.Context(), job.NewWork(done.Request)); err != nil {
		t.Errorf("the second attempt: %v", err)
	}
	s.expectIDs("back.t", "1")
	s.failure("RESTORE NAMESPACE n AS back FROM STORAGE safe")
}

// A backup storage that is down delays the removal of a dropped table, and an erasure with it.
func TestErase_waitsForADroppedTable(t *testing.T) {
	t.Parallel()
	place := t.TempDir()
	s := start(t, place, engine.Options{Jobs: job.Options{Backoff: 3 * time.Second}}) // it gives up after 45 s
	s.run(root, "CREATE NAMESPACE n")
	s.run(root, "CREATE TABLE n.t (id INT PRIMARY KEY)")
	s.job("BACKUP DATABASE TO STORAGE safe")
	s.insert(1)
	if err := os.WriteFile(place+"/backups/dropped", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	s.run(root, "DROP TABLE n.t")
	s.run(root, "ERASE USER 'alice'")
	testkit.Eventually(t, "the erasure to wait", func() bool {
		return strings.Contains(s.rows(root, "SELECT message FROM system.jobs WHERE kind = 'erase'"), "dropped table")
	})
	if err := os.Remove(place + "/backups/dropped"); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the erasure to end", func() bool {
		return s.rows(root, "SELECT status FROM system.erasures") == "completed"
	})
	s.expect(root, "SELECT status FROM system.jobs WHERE kind = 'cleanup'", "completed")
}

// The rows of a new group with the same id are no sign that changes of the old one were lost.
func TestRestore_beforeAnIdleGroupWasReplaced(t *testing.T) {
	t.Parallel()
	s := withTable(t, t.TempDir(), backup.Options{})
	s.run(root, "CREATE GROUP 'g'")
	s.run(inGroup, "INSERT INTO n.t VALUES (1)")
	written := time.Now()
	testkit.Eventually(t, "the journal's next period", func() bool {
		return clock.SeqAt(time.Now())>>32 > clock.SeqAt(written.Add(10*time.Millisecond))>>32 &&
			clock.SeqAt(time.Now().Add(-10*time.Millisecond))>>32 == clock.SeqAt(time.Now())>>32
	})
	s.job("BACKUP DATABASE TO STORAGE safe")
	before := moment()
	s.run(root, "DROP GROUP 'g'")
	s.awaitCleanup()
	s.run(root, "CREATE GROUP 'g'")
	s.run(inGroup, "INSERT INTO n.t VALUES (2)")
	s.job("BACKUP DATABASE TO STORAGE safe INCREMENTAL")
	s.job("RESTORE NAMESPACE n AS back FROM STORAGE safe UNTIL '" + before + "'")
	s.expect(inGroup, "SELECT id FROM back.t", "1")
}
