package limit_test

import (
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/limit"
)

// TestKeeper_Ask lets so many requests of a user through in a second.
func TestKeeper_Ask(t *testing.T) {
	now := time.Now()
	k, err := limit.New(limit.Limits{Requests: 3}, nil, func() time.Time { return now })
	if err != nil {
		t.Fatal(err)
	}
	ask := func() (n int) {
		for k.Ask("a") == nil {
			n++
		}
		return n
	}
	if n := ask(); n != 3 {
		t.Errorf("%d requests at once", n)
	}
	if k.Ask("b") != nil {
		t.Error("another user has to wait")
	}
	now = now.Add(700 * time.Millisecond)
	if n := ask(); n != 2 {
		t.Errorf("%d requests after 0.7 seconds", n)
	}
	if wait := fault.From(k.Ask("a")).RetryAfter; wait <= 0 || wait > 350*time.Millisecond {
		t.Errorf("the next one is to come in %s", wait)
	}
	var none *limit.Keeper
	if none.Ask("a") != nil || none.Admit(t.Context(), "a", limit.Has{Rows: 1}) != nil {
		t.Error("there is a limit where there is none")
	}
}

// TestKeeper_Charge holds background work to the rate, and leaves room for the user's requests.
func TestKeeper_Charge(t *testing.T) {
	for _, rate := range []int{1, 10} {
		now := time.Now()
		k, err := limit.New(limit.Limits{Requests: rate}, nil, func() time.Time { return now })
		if err != nil {
			t.Fatal(err)
		}
		runs := 0
		for end := now.Add(10 * time.Second); now.Before(end); {
			wait := k.Charge("a")
			if now = now.Add(wait); wait == 0 {
				runs++
			}
		}
		if runs < 9*rate || runs > 11*rate {
			t.Errorf("%d runs in 10 seconds, at %d per second", runs, rate)
		}
		if err := k.Ask("a"); err != nil && rate > 1 {
			t.Errorf("the runs left no room for a request: %v", err)
		}
	}
}
