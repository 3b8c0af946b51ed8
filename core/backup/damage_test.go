package backup_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/core/backup"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

const testKey = "a key that nobody guesses"

// rewrite replaces a file by what change makes of its content; nil deletes it.
func rewrite(t *testing.T, name string, change func([]byte) []byte) {
	t.Helper()
	content, err := os.ReadFile(name)
	if err == nil {
		err = os.Remove(name)
	}
	if content = change(content); err == nil && content != nil {
		err = os.WriteFile(name, content, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func flipMiddle(b []byte) []byte { b[len(b)/2] ^= 1; return b }

var damages = map[string]func([]byte) []byte{
	"deleted":       func([]byte) []byte { return nil },
	"cut":           func(b []byte) []byte { return b[:len(b)-10] },
	"flipped":       flipMiddle,
	"salt is wrong": func(b []byte) []byte { b[12] ^= 1; return b },
}

// withTable starts a server with the empty table n.t.
func withTable(t *testing.T, place string, o backup.Options) *server {
	t.Helper()
	s := start(t, place, engine.Options{Backups: o})
	s.run(root, "CREATE NAMESPACE n")
	s.run(root, "CREATE TABLE n.t (id INT PRIMARY KEY)")
	return s
}

func (s *server) insert(id int) {
	s.t.Helper()
	s.run(user("alice"), fmt.Sprintf("INSERT INTO n.t VALUES (%d)", id))
}

func (s *server) expectIDs(table, want string) {
	s.t.Helper()
	s.expect(user("alice"), "SELECT id FROM "+table+" ORDER BY id", want)
}

func TestRestore_aGapIsAnError(t *testing.T) {
	t.Parallel()
	for name, damage := range damages {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			place, o := t.TempDir(), backup.Options{Key: testKey}
			s := withTable(t, place, o)
			var ids []string
			for i := range 4 {
				s.insert(i)
				id, _ := s.job("BACKUP DATABASE TO STORAGE safe INCREMENTAL")
				ids = append(ids, id)
			}
			rewrite(t, packs(t, place, ids[2]+"-incremental")[0], damage)

			other := start(t, place, engine.Options{Backups: o})
			message := other.failure("RESTORE DATABASE FROM STORAGE safe VERIFY ONLY")
			if !strings.Contains(message, ids[2]) || strings.Contains(message, "backup.key") {
				t.Errorf("the error should name %s, and not the key: %s", ids[2], message)
			}
			if shown := other.rows(root, "SHOW BACKUPS IN STORAGE safe"); name == "deleted" && !strings.Contains(shown, ids[2]) {
				t.Errorf("the listing does not name %s: %s", ids[2], shown)
			}
			other.job("RESTORE DATABASE FROM STORAGE safe " + advisedUntil(t, message))
			other.expectIDs("n.t", "0, 1")

			s.failure("RESTORE DATABASE FROM STORAGE safe VERIFY ONLY")
			s.expect(root, "SELECT id FROM system.backups WHERE NOT restorable", ids[3])
			const failed = "SELECT value FROM system.stats WHERE name = 'backup_trials_failed'"
			s.expect(root, failed, "1")
			if _, message := s.job("BACKUP DATABASE TO STORAGE safe INCREMENTAL"); !strings.HasPrefix(message, "full") {
				t.Errorf("the backup after the damage: %s", message)
			}
			s.expect(root, failed, "0")
			s.job("RESTORE NAMESPACE n AS back FROM STORAGE safe")
			s.expectIDs("back.t", "0, 1, 2, 3")
		})
	}
}

func TestBackup_checksItsBase(t *testing.T) {
	t.Parallel()
	place := t.TempDir()
	s := withTable(t, place, backup.Options{})
	for name, damage := range damages {
		s.job("BACKUP DATABASE TO STORAGE safe")
		base, _ := s.job("BACKUP DATABASE TO STORAGE safe INCREMENTAL")
		rewrite(t, packs(t, place, base+"-incremental")[0], damage)
		if message := s.failure("RESTORE DATABASE FROM STORAGE safe PATH 'backups' VERIFY ONLY"); !strings.Contains(message, base) {
			t.Errorf("the last backup is %s: %s", name, message)
		}
		s.job("BACKUP DATABASE TO STORAGE safe")
		base, _ = s.job("BACKUP DATABASE TO STORAGE safe INCREMENTAL")
		rewrite(t, packs(t, place, base+"-incremental")[0], damage)
		_, message := s.job("BACKUP DATABASE TO STORAGE safe INCREMENTAL")
		if !strings.HasPrefix(message, "full") || !strings.Contains(message, base) {
			t.Errorf("the base is %s: %s", name, message)
		}
	}
}

func TestBackup_uploadsADamagedFileAgain(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"deleted", "flipped"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			place := t.TempDir()
			s := start(t, place, engine.Options{})
			s.schema()
			s.put("a.png", strings.Repeat("picture", 1000))
			s.job("BACKUP DATABASE TO STORAGE safe")
			last, _ := s.job("BACKUP DATABASE TO STORAGE safe")
			files, err := filepath.Glob(place + "/backups/files/*")
			if err != nil || len(files) != 1 {
				t.Fatal(files, err)
			}
			rewrite(t, files[0], damages[name])
			for _, message := range []string{
				start(t, place, engine.Options{}).failure("RESTORE DATABASE FROM STORAGE safe"),
				s.failure("RESTORE DATABASE FROM STORAGE safe VERIFY ONLY"),
			} {
				if !strings.Contains(message, filepath.Base(files[0])) {
					t.Errorf("the error does not name the file: %s", message)
				}
			}
			s.run(root, "DROP BACKUP '"+last+"'")
			s.job("BACKUP DATABASE TO STORAGE safe")
			s.job("RESTORE DATABASE FROM STORAGE safe VERIFY ONLY")
		})
	}
}

func TestRestore_unencryptedWithAKey(t *testing.T) {
	t.Parallel()
	place := t.TempDir()
	s := start(t, place, engine.Options{})
	s.schema()
	s.put("a.png", "picture")
	s.job("BACKUP DATABASE TO STORAGE safe")
	other := start(t, place, engine.Options{Backups: backup.Options{Key: testKey}})
	if _, message := other.job("RESTORE DATABASE FROM STORAGE safe"); !strings.Contains(message, "not encrypted") {
		t.Errorf("no warning: %s", message)
	}
	other.expect(user("alice"), "SELECT path FROM chat.user_files", "a.png")
}

// The trial reads a series to its end, and a series that fails it starts anew.
func TestTrial_followsASeries(t *testing.T) {
	t.Parallel()
	place := t.TempDir()
	s := withTable(t, place, backup.Options{ShipInterval: time.Hour, Verify: time.Nanosecond})
	id, _ := s.job("BACKUP DATABASE TO STORAGE safe CONTINUOUS")
	s.job("BACKUP DATABASE TO STORAGE safe") // a newer one must not take its place in the trials
	for i := range 3 {
		s.insert(i)
		s.ship()
	}
	damaged := packs(t, place, "-log-")[1]
	rewrite(t, damaged, flipMiddle)
	s.run(root, "RUN FLOW system.try_backups")
	trial := "SELECT trial FROM system.backups WHERE NOT restorable AND id = '" + id + "'"
	testkit.Eventually(t, "the trial to fail", func() bool {
		return strings.Contains(s.rows(root, trial), filepath.Base(damaged))
	})
	s.insert(3)
	s.ship()
	s.job("RESTORE NAMESPACE n AS back FROM STORAGE safe")
	s.expectIDs("back.t", "0, 1, 2, 3")
}

// An old backup that can't be read stops neither new ones nor their restores, and keeps its files.
func TestBackup_besideADamagedOne(t *testing.T) {
	t.Parallel()
	place := t.TempDir()
	s := start(t, place, engine.Options{Backups: backup.Options{Key: testKey}})
	s.schema()
	s.put("a.png", "picture")
	old, _ := s.job("BACKUP DATABASE TO STORAGE safe")
	s.job("BACKUP DATABASE TO STORAGE safe PATH 'other'")
	rewrite(t, packs(t, place, old)[0], damages["cut"])
	if shown := s.rows(root, "SHOW BACKUPS IN STORAGE safe"); !strings.Contains(shown, old+".backup is damaged") {
		t.Errorf("the listing does not name %s: %s", old, shown)
	}
	next, _ := s.job("BACKUP DATABASE TO STORAGE safe")
	s.job("RESTORE DATABASE FROM STORAGE safe VERIFY ONLY")
	if message := s.run(root, "DROP BACKUP '"+next+"'").Message; !strings.Contains(message, old) {
		t.Errorf("the drop does not say why files stay: %s", message)
	}
	s.run(root, "DROP BACKUP '"+old+"'")
	if _, err := os.Stat(place + "/backups/files"); !os.IsNotExist(err) {
		t.Errorf("the files of dropped backups: %v", err)
	}
}
