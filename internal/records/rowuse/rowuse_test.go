package rowuse_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/internal/records/rowuse"
)

func TestTracker(t *testing.T) {
	now := time.Date(2027, 1, 5, 12, 0, 0, 0, time.UTC)
	start, written := now, clock.SeqAt(now.AddDate(0, -1, 0))
	var before, after rowuse.Tracker
	before.Record("t/1", "off", written)
	before.Start(func() time.Time { return now })
	before.Record("t/1", "expired", written)
	now = now.Add(time.Hour)
	before.Record("t/1", "ann", written)
	before.Record("t/2", "ann", written)
	if !before.Changed() || before.Changed() {
		t.Error("want a change to be reported once")
	}
	after.Start(func() time.Time { return start })
	after.Merge(before.Encode("t/1", start.Add(time.Minute)))
	after.Record("t/1", "ann", written) // an older read
	for _, c := range []struct {
		partition keyspace.Name
		owner     ident.UserID
		later     time.Duration // than the row that was read
		since     time.Time
		want      bool
	}{
		{"t/1", "ann", 0, now, true}, {"t/1", "ann", time.Hour, start, true}, {"t/1", "ann", 24 * time.Hour, start, false},
		{"t/1", "ann", 0, now.Add(time.Second), false}, {"t/2", "ann", 0, start, false},
		{"t/1", "off", 0, start, false}, {"t/1", "expired", 0, start, false},
	} {
		if got := after.ReadSince(c.partition, c.owner, clock.SeqAt(written.Time().Add(c.later)), c.since); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestTracker_keepsRegularReadsWhenFull(t *testing.T) {
	now := time.Now()
	var reads rowuse.Tracker
	reads.Start(func() time.Time { return now })
	for i := range 1_000_000 {
		if i%1000 == 0 {
			if i > 0 && !reads.ReadSince("t/1", "regular", 0, now) {
				t.Fatalf("forgotten after %d other owners", i)
			}
			now = now.Add(time.Second)
			reads.Record("t/1", "regular", 0)
		}
		reads.Record("t/1", ident.UserID(fmt.Sprint(i)), 0)
	}
}
