package backup_test

import (
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/core/backup"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
)

const fullBackup = "BACKUP DATABASE TO STORAGE safe"

func TestBackup_fullKeepsEarlierMoments(t *testing.T) {
	t.Parallel()
	place := t.TempDir()
	s := withTable(t, place, backup.Options{})
	s.insert(1)
	first, _ := s.job(fullBackup)
	s.insert(2)
	evening := moment()
	s.run(root, "DROP TABLE n.t")
	s.awaitCleanup()
	second, _ := s.job(fullBackup)
	increment, _ := s.job(fullBackup + " INCREMENTAL")
	s.expect(root, "SELECT kind FROM system.backups ORDER BY id", "full, full, incremental")

	other := start(t, place, engine.Options{})
	other.job("RESTORE DATABASE FROM STORAGE safe UNTIL '" + evening + "'")
	other.expectIDs("n.t", "1, 2")

	s.run(root, "DROP BACKUP '"+increment+"'; DROP BACKUP '"+second+"'")
	s.job("RESTORE NAMESPACE n AS newest FROM STORAGE safe")
	s.expectIDs("newest.t", "1")

	third, _ := s.job(fullBackup)
	s.job("RESTORE NAMESPACE n AS evening FROM STORAGE safe UNTIL '" + evening + "'")
	s.expectIDs("evening.t", "1, 2")
	s.run(root, "DROP BACKUP '"+first+"'")
	if left := packs(t, place, ""); len(left) != 1 || !strings.Contains(left[0], third) {
		t.Errorf("the folder has %v, want only backup %s", left, third)
	}
}

// Nightly backups are a little more than the history's day apart.
func TestBackup_historyWaitsForTheNextOne(t *testing.T) {
	t.Parallel()
	for hours, saved := range map[time.Duration]bool{26: true, 31: false} {
		var later atomic.Int64
		now := func() time.Time { return time.Now().Add(time.Duration(later.Load())) }
		s := start(t, t.TempDir(), engine.Options{Now: now})
		s.run(root, "CREATE NAMESPACE n; CREATE TABLE n.t (id INT PRIMARY KEY)")
		s.job(fullBackup)
		s.insert(1)
		later.Store(int64(hours * time.Hour))
		s.insert(2)
		if err := s.TrimHistory(t.Context()); err != nil {
			t.Fatal(err)
		}
		if _, message := s.job(fullBackup); strings.Contains(message, "were added") != saved {
			t.Errorf("after %d hours: %s", hours, message)
		}
	}
}

func TestBackup_startsOverAfterUpgrade(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{" INCREMENTAL", " CONTINUOUS"} {
		safe, dir := t.TempDir(), t.TempDir()
		f := enginetest.New(t, dir, engine.Options{})
		f.Close()
		if err := enginetest.SetBarrier(dir, command.Release04); err != nil {
			t.Fatal(err)
		}
		f.Open()
		s := &server{f.DB, t}
		s.script(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+safe+"');"+countingTable)
		s.job(fullBackup + kind)
		s.run(root, "INSERT INTO a.t (id) VALUES (1)")
		before := moment()
		s.run(root, "CLUSTER UPGRADE")
		for range 2 {
			s.run(root, "INSERT INTO a.t (s) VALUES ('x')")
			if s.ship(); kind == " INCREMENTAL" {
				s.job(fullBackup + kind)
			}
		}
		if full, _ := filepath.Glob(safe + "/backups/" + strings.Repeat("?", 26) + ".backup"); len(full) != 2 {
			t.Errorf("%s: the full backups are %v; want two", kind, full)
		}
		for until, want := range map[string]string{"": "1, 2, 3", " UNTIL '" + before + "'": "1"} {
			other := start(t, safe, engine.Options{})
			other.job(restoreEverything + until)
			other.expect(root, "SELECT id FROM a.t", want)
		}
	}
}
