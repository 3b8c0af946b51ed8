package backup_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/core/backup"
	"github.com/kalamdb/kalamdb-go/core/engine"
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
