package ratelimit_test

import (
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/ratelimit"
)

func TestBuckets_refillAfterTheClockWasAhead(t *testing.T) {
	now := time.Date(2026, 7, 1, 20, 0, 0, 0, time.UTC)
	b := ratelimit.New(1, time.Hour, func() time.Time { return now })
	for range 2 {
		if err := b.Take("ann", "mails"); err != nil {
			t.Errorf("the first token at %s: %v", now, err)
		}
		if err := b.Take("ann", "mails"); !fault.Is(err, fault.RateLimitExceeded) {
			t.Errorf("the second token at %s: %v", now, err)
		}
		now = now.Add(-8 * time.Hour)
	}
}
