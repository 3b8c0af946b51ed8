package backup_test

import (
	"context"
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/core/backup"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/schedule"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

const oneDay = 24 * time.Hour

// nightlyServer backs up at three o'clock, by a clock that starts at noon on July 1.
type nightlyServer struct {
	*server
	ahead atomic.Int64
}

func startNightly(t *testing.T) *nightlyServer {
	t.Helper()
	t.Parallel()
	times, err := schedule.Parse("0 3 * * *")
	if err != nil {
		t.Fatal(err)
	}
	s, began := new(nightlyServer), time.Now()
	s.server = start(t, t.TempDir(), engine.Options{
		FlushCheck: 10 * time.Millisecond,
		Now: func() time.Time {
			return time.Date(2026, 7, 1, 12, 0, 0, 0, time.UTC).Add(time.Since(began) + time.Duration(s.ahead.Load()))
		},
		Backups: backup.Options{Times: times, To: "safe", Keep: 30 * oneDay, Verify: oneDay},
	})
	s.run(root, "CREATE NAMESPACE chat")
	s.awaitNext("07-02")
	return s
}

func (s *nightlyServer) pass(d time.Duration) { s.ahead.Add(int64(d)) }

func (s *nightlyServer) await(sql, want string) {
	s.t.Helper()
	testkit.Eventually(s.t, sql+" to be "+want, func() bool {
		got := ""
		for _, r := range s.run(root, sql).Rows {
			got += " " + r[0].Text()
		}
		return got == " "+want
	})
}

func (s *nightlyServer) awaitNext(day string) {
	s.t.Helper()
	s.await("SELECT DATE_FORMAT(next_at, '%m-%d') FROM system.flows WHERE name = 'system.backup'", day)
}

func (s *nightlyServer) awaitBackups(days string) {
	s.t.Helper()
	s.await("SELECT DATE_FORMAT(created_at, '%m-%d') FROM system.backups WHERE status = 'completed' ORDER BY id", days)
}

func TestBackups_continueAfterTheClockWasAhead(t *testing.T) {
	s := startNightly(t)
	s.pass(40 * oneDay)
	s.awaitBackups("08-10")
	s.run(root, "RUN FLOW system.try_backups")
	s.await("SELECT MONTH(tried_at) FROM system.backups", "8")
	s.pass(-40 * oneDay)
	s.awaitNext("07-02")
	s.run(root, "RUN FLOW system.try_backups")
	s.await("SELECT MONTH(tried_at) FROM system.backups", "7")
	s.pass(oneDay)
	s.awaitBackups("08-10 07-02")

	s.run(root, "ALTER FLOW system.backup PAUSE")
	s.pass(3 * oneDay)
	text := s.run(root, "SELECT value FROM system.stats WHERE name = 'backup_age_seconds'").Rows[0][0].Text()
	if age, err := strconv.Atoi(text); err != nil || age < 2*24*3600 || age > 4*24*3600 {
		t.Errorf("after three days, the age of the backup is %s seconds", text)
	}
}

func TestBackups_ageAloneKeepsTheLastWeek(t *testing.T) {
	s := startNightly(t)
	days := "07-02"
	for day := 3; day <= 10; day++ {
		s.pass(oneDay)
		s.awaitBackups(days)
		days += fmt.Sprintf(" 07-%02d", day)
	}
	s.pass(365 * oneDay)
	s.awaitBackups("07-03 07-04 07-05 07-06 07-07 07-08 07-09 07-09")
}

func TestSaveForExit_shipsWhileCloseHangs(t *testing.T) {
	t.Parallel()
	place := t.TempDir()
	s := start(t, place, engine.Options{Backups: backup.Options{ShipInterval: time.Hour}})
	s.run(root, "CREATE NAMESPACE chat")
	s.run(root, "CREATE SHARED TABLE chat.rooms (id INT PRIMARY KEY)")
	s.job("BACKUP DATABASE TO STORAGE safe CONTINUOUS")
	s.run(root, "INSERT INTO chat.rooms VALUES (1)")
	begun, hanging, release, closed := make(chan struct{}), make(chan struct{}), make(chan struct{}), make(chan error)
	s.Schedule(schedule.Entry{Times: schedule.Every(time.Hour), First: schedule.AtOnce, Run: func(ctx context.Context) error {
		close(begun)
		<-ctx.Done()
		close(hanging)
		<-release
		return nil
	}})
	<-begun
	go func() { closed <- s.CloseBy(time.Now().Add(time.Minute)) }()
	defer func() {
		close(release)
		if err := <-closed; err != nil {
			t.Errorf("close: %v", err)
		}
	}()
	<-hanging
	if err := s.SaveForExit(t.Context()); err != nil {
		t.Fatal(err)
	}
	other := start(t, place, engine.Options{})
	other.job("RESTORE DATABASE FROM STORAGE safe")
	if rows := other.run(root, "SELECT id FROM chat.rooms").Rows; len(rows) != 1 {
		t.Errorf("the backup has %d rows, want the last write", len(rows))
	}
}
