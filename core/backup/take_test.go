package backup

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestIncrementPace_boundsTheRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const piece = 10 * time.Millisecond
		for work, want := range map[time.Duration]time.Duration{time.Second: 10 * time.Second, 20 * time.Second: 48 * time.Second} {
			began := time.Now()
			rest := incrementPace(func(times int) func(context.Context) {
				return func(context.Context) { <-time.After(time.Duration(times) * piece) }
			})
			for range work / piece {
				<-time.After(piece)
				rest(t.Context())
			}
			if got := time.Since(began); got != want {
				t.Errorf("%s of work took %s, want %s", work, got, want)
			}
		}
	})
}
