package limit

import (
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// mostBuckets is how many users the rate limit remembers.
const mostBuckets = 100_000

// rate enforces Limits.Requests with a token bucket per user. A nil rate has no limit.
type rate struct {
	perSecond float64 // also the size of a bucket
	now       func() time.Time
	users     *lru.Cache[ident.UserID, *bucket]
}

// bucket holds the number of requests that a user may send now.
type bucket struct {
	mu   sync.Mutex
	left float64
	at   time.Time
}

func newRate(perSecond int, now func() time.Time) (*rate, error) {
	if perSecond == 0 {
		return nil, nil //nolint:nilnil // a nil rate has no limit
	}
	users, err := lru.New[ident.UserID, *bucket](mostBuckets)
	return &rate{perSecond: float64(perSecond), now: now, users: users}, err
}

// take removes one token if the user has at least need, and returns 0. Otherwise it
// removes nothing and returns the time until the user will have that many.
func (r *rate) take(user ident.UserID, need float64) time.Duration {
	now := r.now()
	b, found := r.users.Get(user)
	if !found {
		b = &bucket{left: r.perSecond, at: now}
		if old, found, _ := r.users.PeekOrAdd(user, b); found {
			b = old
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.left = min(r.perSecond, b.left+max(0, now.Sub(b.at).Seconds())*r.perSecond)
	b.at = now
	if b.left < need {
		return max(time.Millisecond, time.Duration((need-b.left)/r.perSecond*float64(time.Second)))
	}
	b.left--
	return 0
}

// Ask counts one request of a user, or refuses it if the user has sent too many in the
// last second.
func (k *Keeper) Ask(user ident.UserID) error {
	if k == nil || k.rate == nil {
		return nil
	}
	wait := k.rate.take(user, 1)
	if wait == 0 {
		return nil
	}
	err := fault.New(fault.RateLimitExceeded,
		"more than %d requests per second (limits.user.requests); reduce the request rate",
		int(k.rate.perSecond))
	err.RetryAfter = wait
	return err
}

// Charge counts one piece of a user's background work, such as a flow run, as a request.
// It never blocks. It returns 0 if the work may start. Otherwise it counts nothing and
// returns how long to wait before calling it again.
//
// Background work leaves half of the bucket to the user's requests, so that a user can
// still drop a flow that uses up their rate.
func (k *Keeper) Charge(user ident.UserID) (wait time.Duration) {
	if k == nil || k.rate == nil {
		return 0
	}
	return k.rate.take(user, min(k.rate.perSecond, 1+k.rate.perSecond/2))
}
