package flows

import (
	"testing"
	"time"
)

// This test is in the package because jitter can't be measured from outside.

func TestWithJitter(t *testing.T) {
	seen := make(map[time.Duration]bool)
	for range 100 {
		d := withJitter(time.Second)
		if seen[d] = true; d < time.Second || d > 1250*time.Millisecond {
			t.Fatalf("a second became %s", d)
		}
	}
	if len(seen) < 50 {
		t.Errorf("only %d different delays", len(seen))
	}
}
