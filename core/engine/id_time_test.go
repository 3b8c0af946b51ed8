package engine_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
)

// After a crash, too, the seqs are some seconds ahead of the wall clock.
func TestIDs_uniqueAcrossRestartsWhileTheClockIsBehind(t *testing.T) {
	t.Parallel()
	now, move := enginetest.Clock(time.Now())
	f := enginetest.New(t, t.TempDir(), engine.Options{Now: now})
	f.Run(root, "CREATE NAMESPACE a; CREATE TABLE a.t (id BIGINT AUTO_INCREMENT PRIMARY KEY, x INT)")
	move(-2 * time.Second)
	total := 0
	for _, rows := range []int{1, 1, 5000, 1} {
		f.Close()
		f.Open()
		f.Run(root, "REPLACE INTO a.t (x) VALUES (1)"+strings.Repeat(", (1)", rows-1))
		total += rows
		f.Want(root, fmt.Sprint(total), "SELECT COUNT(*) FROM a.t")
	}
}

// A new flow or topic source starts at the clock's seq.
func TestClock_isAfterEveryAcknowledgedChange(t *testing.T) {
	t.Parallel()
	start := time.Now()
	f := enginetest.New(t, t.TempDir(), engine.Options{Now: func() time.Time { return start }})
	f.Run(root, "CREATE NAMESPACE a; CREATE TABLE a.t (id BIGINT AUTO_INCREMENT PRIMARY KEY, x INT)")
	_, written := f.Written("INSERT INTO a.t (x) VALUES (1)" + strings.Repeat(", (1)", 900))
	if now := f.DB.Owners().Clock.Now(); now <= written {
		t.Errorf("the clock is at %d, but a change has %d", now, written)
	}
}
