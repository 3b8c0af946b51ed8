package model

import (
	"testing"
	"time"
)

// This test is inside the package because no caller can repeat a call between nodes at will.
func TestEntry_isCountedOnce(t *testing.T) {
	noon, day := time.Date(2027, 1, 2, 12, 0, 0, 0, time.UTC), map[string]*dayUsage{}
	for i, step := range []struct {
		entry
		writes bool
		wait   time.Duration
	}{
		{entry{ID: "a", At: noon}, true, 0},
		{entry{ID: "a", At: noon}, false, 0},
		{entry{ID: "b", At: noon}, false, busyWait},
		{entry{ID: "b", At: noon.Add(time.Hour)}, false, 11 * time.Hour}, // as after a crash
		{entry{ID: "b", Spent: &spending{}}, false, 0},
		{entry{ID: "a", Spent: &spending{1, 2, 3}}, true, 0},
		{entry{ID: "a", Spent: &spending{1, 2, 3}}, false, 0},
		{entry{ID: "b", At: noon}, true, 0},
	} {
		step.Model, step.Tokens, step.Limit = "m", 10, 10
		if u, wait := step.applyTo(day); (u != nil) != step.writes || wait != step.wait {
			t.Errorf("step %d changed %v, and has to wait for %s", i, u, wait)
		}
	}
	if got := day["m"].spending; got != (spending{1, 2, 3}) {
		t.Errorf("counted %v", got)
	}
}
