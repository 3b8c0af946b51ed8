package backup_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/core/backup"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/schedule"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// Each night there is a backup that nobody asked for, whose restore is tried; old ones go, but not
// the last good one.
func TestBackups_scheduled(t *testing.T) {
	t.Parallel()
	nightly, err := schedule.Parse("0 3 * * *")
	if err != nil {
		t.Fatal(err)
	}
	place := t.TempDir()
	old := start(t, place, engine.Options{})
	old.job("BACKUP DATABASE TO STORAGE 'safe'") // of a database that this one may come from
	var later atomic.Int64
	began := time.Date(2026, 7, 1, 0, 30, 0, 0, time.UTC)
	s := start(t, place, engine.Options{
		FlushCheck: 10 * time.Millisecond,
		Now:        func() time.Time { return began.Add(time.Duration(later.Load())) },
		Backups: backup.Options{
			Times: nightly, To: "safe", Keep: 36 * time.Hour, Verify: 24 * time.Hour,
		},
	})
	s.schema()
	there := func(want string) {
		t.Helper()
		testkit.Eventually(t, "backups of "+want, func() bool {
			days := ""
			for _, r := range s.run(root, "SELECT DAY(created_at) FROM system.backups "+
				"WHERE status = 'completed' ORDER BY id").Rows {
				days += r[0].Text() + " "
			}
			return days == want
		})
	}
	for _, want := range []string{"2 ", "2 3 ", "3 4 "} {
		later.Add(int64(24 * time.Hour))
		there(want)
	}
	s.run(root, "RUN FLOW system.try_backups")
	testkit.Eventually(t, "the trial", func() bool {
		return len(s.run(root, "SELECT id FROM system.backups WHERE restorable").Rows) == 1
	})
	s.run(root, "ALTER FLOW system.backup PAUSE")
	later.Add(int64(72 * time.Hour))
	s.run(root, "RUN FLOW system.backup")
	there("4 7 ")
}
