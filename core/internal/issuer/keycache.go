package issuer

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

const (
	// A provider's keys are fetched at most fetchBurst times in a row, and then once per
	// fetchInterval, whatever tokens arrive.
	fetchBurst    = 3
	fetchInterval = 5 * time.Second
	// expiredWait is how long after the start of a fetch requests still wait for it when they could
	// use expired keys instead.
	expiredWait = 2 * time.Second
	// outageMemory is how long after a failed fetch such requests don't wait at all.
	outageMemory = time.Minute
	// maxKeyAge is how long keys stay in use while the provider is down.
	maxKeyAge = 24 * time.Hour
)

// keySet is the result of one fetch. It is immutable once it is published.
type keySet struct {
	metadata  *Metadata
	keys      []*signingKey
	skipped   map[string]error // why a key can't be used, by its id
	fetched   time.Time
	ttl       time.Duration
	refreshAt time.Time // after 80 % of ttl
}

// keyCache holds one provider's keys. Only requests start fetches, and at most one runs at a time.
// What a request does depends on the age of the keys:
//
//	under 80 % of their TTL   it uses them, and takes no lock
//	up to the TTL             it uses them, and starts a fetch
//	up to maxKeyAge           it waits briefly for a fetch, unless the provider is known to be down
//	older, or no keys         it needs a fetch, and fails with ISSUER_UNAVAILABLE without one
//
// So a busy server never waits for the provider, and one that was idle does not accept a key that
// was withdrawn hours ago. A token that no cached key verifies also causes a fetch, since the
// provider may have rotated its keys. Anyone can send such tokens, so all fetches share one rate
// limit. Remembering unknown key ids instead would not help: a sender can invent new ones.
type keyCache struct {
	name  string
	fetch func(context.Context) (*keySet, error)
	now   func() time.Time
	log   *slog.Logger
	root  context.Context // parent of every fetch

	current atomic.Pointer[keySet] // nil until a fetch succeeds
	wg      sync.WaitGroup         // the running fetch

	mu       sync.Mutex
	running  *runningFetch
	closed   bool
	refilled time.Time // when the rate limit allows a full burst again
	failedAt time.Time // when the last fetch failed; zero if it succeeded
}

type runningFetch struct {
	started time.Time
	cancel  context.CancelFunc
	done    chan struct{}
}

// get returns the keys to use at the time now.
func (c *keyCache) get(ctx context.Context, now time.Time) (*keySet, error) {
	set := c.current.Load()
	if set == nil {
		return c.refetch(ctx, nil)
	}
	if now.Before(set.refreshAt) {
		return set, nil
	}
	age := now.Sub(set.fetched)
	if age >= maxKeyAge {
		return c.refetch(ctx, set)
	}
	f, failedAt := c.startFetch(set, now)
	if f != nil && age >= set.ttl && now.Sub(failedAt) >= outageMemory {
		patience := time.NewTimer(expiredWait - now.Sub(f.started))
		defer patience.Stop()
		select {
		case <-f.done:
		case <-patience.C:
		case <-ctx.Done():
			return nil, fault.From(ctx.Err())
		}
	}
	return c.current.Load(), nil
}

// refetch returns keys that are newer than seen. If the rate limit allows no fetch and the last one
// succeeded, it returns seen.
func (c *keyCache) refetch(ctx context.Context, seen *keySet) (*keySet, error) {
	if f, _ := c.startFetch(seen, c.now()); f != nil {
		select {
		case <-f.done:
		case <-ctx.Done():
			return nil, fault.From(ctx.Err())
		}
	}
	now := c.now()
	c.mu.Lock()
	defer c.mu.Unlock()
	set := c.current.Load()
	switch {
	case set != seen:
		return set, nil
	case c.closed:
		return nil, fault.New(fault.ShuttingDown, "the server is shutting down; try again")
	case set != nil && c.failedAt.IsZero():
		return set, nil
	}
	err := fault.New(fault.IssuerUnavailable, "the token can't be checked because the server can't "+
		"fetch the signing keys of the issuer %q; try again, or see the server's log for the reason",
		c.name)
	err.RetryAfter = max(c.nextFetchLocked().Sub(now), time.Second)
	return nil, err
}

func (c *keyCache) nextFetchLocked() time.Time {
	return c.refilled.Add(-(fetchBurst - 1) * fetchInterval)
}

// startFetch returns the fetch that will replace seen, and starts it if necessary. It returns nil
// if seen has been replaced already, or if no fetch is allowed.
func (c *keyCache) startFetch(seen *keySet, now time.Time) (f *runningFetch, failedAt time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current.Load() != seen {
		return nil, c.failedAt
	}
	if c.running != nil || c.closed || now.Before(c.nextFetchLocked()) {
		return c.running, c.failedAt
	}
	if c.refilled.Before(now) {
		c.refilled = now
	}
	c.refilled = c.refilled.Add(fetchInterval)
	ctx, cancel := context.WithCancel(c.root)
	f = &runningFetch{started: now, cancel: cancel, done: make(chan struct{})}
	c.running = f
	c.wg.Go(func() {
		defer close(f.done)
		defer cancel()
		c.run(ctx)
	})
	return f, c.failedAt
}

func (c *keyCache) run(ctx context.Context) {
	set, err := c.fetch(ctx)
	now := c.now()

	c.mu.Lock()
	wasDown := !c.failedAt.IsZero()
	c.running, c.failedAt = nil, now
	if err == nil {
		set.fetched, set.refreshAt, c.failedAt = now, now.Add(set.ttl-set.ttl/5), time.Time{}
		c.publishLocked(set)
	}
	c.mu.Unlock()

	switch {
	case ctx.Err() != nil: // closed
	case err != nil:
		c.log.Warn("can't fetch an issuer's signing keys", "issuer", c.name, "error", err)
	case len(set.keys) == 0:
		c.log.Warn("an issuer publishes no keys for RS256, ES256 or EdDSA", "issuer", c.name)
	case wasDown:
		c.log.Info("fetched an issuer's signing keys again", "issuer", c.name, "keys", len(set.keys))
	}
}

// publishLocked replaces the keys. Cached tokens point to the key that verified them, so a key that
// stays keeps its identity, and any other is marked as withdrawn.
func (c *keyCache) publishLocked(next *keySet) {
	if previous := c.current.Load(); previous != nil {
		for _, key := range previous.keys {
			if i := slices.IndexFunc(next.keys, key.equal); i >= 0 {
				next.keys[i] = key
			}
		}
		for _, key := range previous.keys {
			if !slices.Contains(next.keys, key) {
				key.withdrawn.Store(true)
			}
		}
	}
	c.current.Store(next)
}

func (c *keyCache) close() {
	c.mu.Lock()
	c.closed = true
	f := c.running
	c.mu.Unlock()
	if f != nil {
		f.cancel()
	}
	c.wg.Wait()
}
