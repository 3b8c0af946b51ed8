package testkit

import (
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

// Eventually waits until cond is true, and fails the test after timelimit.Patience. It calls cond
// from the test's goroutine every few milliseconds, or less often if cond is slow. what describes
// the awaited state.
//
// Prefer testing/synctest or a channel where the code under test allows it.
func Eventually(t testing.TB, what string, cond func() bool) {
	t.Helper()
	Within(t, timelimit.Patience, what, cond)
}

// Within is Eventually with another limit: timelimit.Workload, or one that is the test's subject.
func Within(t testing.TB, within time.Duration, what string, cond func() bool) {
	t.Helper()
	deadline := time.NewTimer(within)
	defer deadline.Stop()
	for began := time.Now(); !cond(); began = time.Now() {
		// Polling with a query would otherwise take a whole core from what it waits for.
		pause := min(max(4*time.Since(began), 2*time.Millisecond), 50*time.Millisecond)
		select {
		case <-time.After(pause):
		case <-deadline.C:
			t.Fatalf("after %v still not: %s", within, what)
		}
	}
}
