package model

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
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
		{entry{ID: "a", Spent: &spending{1, 2, 3, 1}}, true, 0},
		{entry{ID: "a", Spent: &spending{1, 2, 3, 1}}, false, 0},
		{entry{ID: "b", At: noon}, true, 0},
	} {
		step.Model, step.Tokens, step.Limit = "m", 10, 10
		if u, wait := step.applyTo(day); (u != nil) != step.writes || wait != step.wait {
			t.Errorf("step %d changed %v, and has to wait for %s", i, u, wait)
		}
	}
	if got := day["m"].spending; got != (spending{1, 2, 3, 1}) {
		t.Errorf("counted %v", got)
	}
}

func TestDayUsage_ofRelease05(t *testing.T) {
	u := new(dayUsage)
	err := json.Unmarshal([]byte(`{"day":"2027-01-02","model":"m","calls":1,"input_tokens":9,"output_tokens":2,
		"reserved":{"a":{"tokens":5,"at":1}}}`), u)
	if err != nil {
		t.Fatal(err)
	}
	e := entry{Model: "m", ID: "a", Spent: &spending{Calls: 1, Input: 10, Output: 1, Cached: 8}}
	e.applyTo(map[string]*dayUsage{"m": u})
	const want = `{"day":"2027-01-02","model":"m","calls":2,"input_tokens":19,"output_tokens":3,"cached_tokens":8}`
	if got, err := json.Marshal(u); string(got) != want {
		t.Errorf("stored %s, %v", got, err)
	}
}

func TestWithEstimates_cachedTokens(t *testing.T) {
	for _, c := range []struct{ input, cached, want int64 }{{10, 8, 8}, {10, 11, 10}, {0, 8, 0}, {10, -1, 0}} {
		got := withEstimates(modelapi.Usage{InputTokens: c.input, CachedTokens: c.cached}, 400, 0)
		if got.CachedTokens != c.want {
			t.Errorf("%v counts as %v", c, got)
		}
	}
}
