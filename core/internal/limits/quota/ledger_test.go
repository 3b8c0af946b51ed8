package quota_test

import (
	"context"
	"errors"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/quota"
)

// fixture is a ledger with a limit of 10 rows, over a store that the test controls.
type fixture struct {
	*quota.Ledger
	t          *testing.T
	now        time.Time
	stored     int64
	counts     int
	version    uint64
	seesGrowth bool
	during     func(ident.UserID) error // runs in a count, after it has read stored
}

func newFixture(t *testing.T, stored int64) *fixture {
	f := &fixture{t: t, now: time.Unix(1e9, 0), stored: stored, during: func(ident.UserID) error { return nil }}
	f.Ledger = quota.New(quota.Options{
		Limits: quota.Amount{Rows: 10}, Now: func() time.Time { return f.now }, Version: func() uint64 { return f.version },
		SeesGrowth: func() bool { return f.seesGrowth },
		Count: func(_ context.Context, owner ident.UserID) (quota.Amount, error) {
			f.counts++
			used := quota.Amount{Rows: f.stored}
			return used, f.during(owner)
		},
	})
	return f
}

func (f *fixture) reserve(rows int64) quota.Reservation {
	f.t.Helper()
	r, err := f.Reserve(f.t.Context(), "a", quota.Amount{Rows: rows})
	if err != nil {
		f.t.Fatalf("%d rows: %v", rows, err)
	}
	return r
}

func (f *fixture) wantRoom(rows int64, counts int) {
	f.t.Helper()
	if err := f.Check(f.t.Context(), "a", quota.Amount{Rows: rows}); err != nil {
		f.t.Errorf("no room for %d rows: %v", rows, err)
	}
	if err := f.Check(f.t.Context(), "a", quota.Amount{Rows: rows + 1}); !fault.Is(err, fault.QuotaExceeded) {
		f.t.Errorf("%d rows: %v", rows+1, err)
	}
	if f.counts != counts {
		f.t.Errorf("counted %d times, want %d", f.counts, counts)
	}
}

func TestLedger_followsWritesWithoutCounting(t *testing.T) {
	f := newFixture(t, 4)
	r := f.reserve(5)
	f.wantRoom(1, 1)
	r.Cancel()
	f.wantRoom(6, 1)
	f.reserve(6).Commit()
	for range 100 {
		f.wantRoom(0, 1)
	}
	r = f.reserve(-3)
	f.wantRoom(0, 1)
	r.Commit()
	f.wantRoom(3, 1)
	if err := f.Check(t.Context(), "a", quota.Amount{Rows: math.MaxInt64}); !fault.Is(err, fault.QuotaExceeded) {
		t.Errorf("a huge amount: %v", err)
	}
	if err := f.Check(quota.Exempt(t.Context()), "a", quota.Amount{Rows: 99}); err != nil {
		t.Errorf("an exempt write: %v", err)
	}
}

func TestLedger_countsAgainWhenSpaceMayBeFree(t *testing.T) {
	for name, event := range map[string]func(*fixture){
		"after Invalidate":         func(f *fixture) { f.Invalidate("a") },
		"after InvalidateAll":      func(f *fixture) { f.InvalidateAll() },
		"after a new version":      func(f *fixture) { f.version++ },
		"after a minute":           func(f *fixture) { f.now = f.now.Add(time.Minute) },
		"after an unknown outcome": func(f *fixture) { f.reserve(1).Settle(context.DeadlineExceeded) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(t, 9)
				f.wantRoom(1, 1)
				f.stored = 5
				event(f)
				f.wantRoom(5, 2)
			})
		})
	}
}

func TestLedger_countsLowUsageRarely(t *testing.T) {
	for name, event := range map[string]func(*fixture){
		"above half":                func(f *fixture) { f.reserve(2).Commit() },
		"above half on other nodes": func(f *fixture) { f.Observe("a", quota.Amount{Rows: 2}) },
		"after a new version":       func(f *fixture) { f.version++ },
		"with unseen growth":        func(f *fixture) { f.seesGrowth = false },
		"after a day":               func(f *fixture) { f.now = f.now.Add(24 * time.Hour) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, 4)
			f.seesGrowth = true
			for range 10 {
				f.now = f.now.Add(time.Hour)
				f.reserve(1).Cancel()
			}
			before := f.counts
			event(f)
			if f.reserve(1).Cancel(); before != 1 || f.counts != 2 {
				t.Errorf("counted %d times before and %d in all, want 1 and 2", before, f.counts)
			}
		})
	}
}

func TestLedger_writesThatOverlapACount(t *testing.T) {
	t.Run("a delete that the count has seen is not subtracted again", func(t *testing.T) {
		f := newFixture(t, 5)
		r := f.reserve(-3)
		f.wantRoom(5, 1)
		r.Commit()
		f.wantRoom(5, 2)
	})
	t.Run("an insert that the count has missed is added", func(t *testing.T) {
		f := newFixture(t, 5)
		r := f.reserve(3)
		f.Invalidate("a")
		f.during = func(ident.UserID) error { r.Commit(); return nil }
		if err := f.Check(t.Context(), "a", quota.Amount{Rows: 3}); !fault.Is(err, fault.QuotaExceeded) {
			t.Errorf("3 more rows beside 8: %v", err)
		}
	})
}

func TestLedger_slowCountBlocksNobodyElse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, release, failed := newFixture(t, 0), make(chan struct{}), errors.New("unreadable")
		f.during = func(owner ident.UserID) error {
			if owner != "a" || f.counts > 2 {
				return nil
			}
			<-release
			return failed
		}
		one := quota.Amount{Rows: 1}
		go func() {
			if err := f.Check(t.Context(), "a", one); !errors.Is(err, failed) {
				t.Errorf("the count failed, and the write returns %v", err)
			}
		}()
		synctest.Wait()
		f.reserve(-1).Commit()
		if err := f.Check(t.Context(), "b", one); err != nil {
			t.Error(err)
		}
		waiting := make(chan error)
		go func() { waiting <- f.Check(t.Context(), "a", one) }()
		synctest.Wait()
		close(release)
		if err := <-waiting; err != nil || f.counts != 3 {
			t.Errorf("the write that waited: %v, after %d counts", err, f.counts)
		}
	})
}
