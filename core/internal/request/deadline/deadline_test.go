package deadline

import (
	"context"
	"errors"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"
)

// The model is context.WithTimeout. The context is observed at random moments only, since
// observing it changes how it works.
func TestContext_equalsWithTimeout(t *testing.T) {
	type key struct{}
	reason := errors.New("the client left")
	for seed := range uint64(500) {
		synctest.Test(t, func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			parent, leave := context.WithCancelCause(context.WithValue(t.Context(), key{}, "value"))
			defer leave(nil)
			want, cancel := context.WithTimeout(parent, time.Second)
			defer cancel()
			got := new(Context)
			got.Init(parent, time.Now().Add(time.Second))
			defer got.Cancel()
			for range 20 {
				switch n := r.IntN(12); {
				case want.Err() != nil: // of several reasons, it may report any
				case n == 0:
					leave(reason)
				case n == 1:
					cancel()
					got.Cancel()
				case n < 5:
					<-time.After(300 * time.Millisecond)
				}
				synctest.Wait()
				observed := context.Context(got)
				switch r.IntN(12) {
				case 0:
					child, stop := context.WithCancel(got)
					defer stop()
					observed = child
				case 1, 2, 3, 4:
					continue
				}
				if observed.Err() != want.Err() || context.Cause(observed) != context.Cause(want) || observed.Value(key{}) != "value" {
					t.Fatalf("seed %d: got %v with the cause %v, want %v and %v",
						seed, observed.Err(), context.Cause(observed), want.Err(), context.Cause(want))
				}
			}
			end, _ := want.Deadline()
			if deadline, ok := got.Deadline(); !ok || !deadline.Equal(end) {
				t.Errorf("the deadline is %v, want %v", deadline, end)
			}
			<-got.Done()
		})
	}
}
