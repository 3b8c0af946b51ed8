package textstream

import (
	"testing"
	"time"
)

func TestUntilNextAppend(t *testing.T) {
	t.Parallel()
	start := time.Unix(1e9, 0)
	for _, open := range []int64{1, 10, 100, 499} {
		together := make(map[time.Time]int)
		for number := range open {
			now, writes := start.Add(time.Duration(number)*time.Millisecond), 0
			for end := now.Add(10 * time.Second); now.Before(end); writes++ {
				now = now.Add(UntilNextAppend(now, 0, number, open) + 9*time.Millisecond) // each write is late
				together[now]++
			}
			if writes < 120 || writes > 127 {
				t.Fatalf("one of %d streams writes %d times in 10 seconds", open, writes)
			}
		}
		largest := 0
		for _, n := range together {
			largest = max(largest, n)
		}
		if largest > streamsPerGroup || largest < min(int(open), 10) {
			t.Errorf("up to %d of %d streams write together", largest, open)
		}
	}
}
