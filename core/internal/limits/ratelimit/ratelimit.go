// Package ratelimit limits how often callers without an account do something, by their address or
// another key. It starts no goroutines.
package ratelimit

import (
	"hash/maphash"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/futuretime"
)

// maxKeys bounds the keys that Buckets tracks. It forgets the least recently used ones.
const maxKeys = 100_000

// Buckets is a token bucket for each key. It is safe for concurrent use.
type Buckets struct {
	period   time.Duration // in which a bucket refills completely
	interval time.Duration // in which one token is added
	now      func() time.Time
	seed     maphash.Seed

	mu     sync.Mutex
	fullAt *simplelru.LRU[uint64, time.Time] // by hash of the key
}

// New returns buckets that hold size tokens each, and refill in a period. size must be positive.
func New(size int, period time.Duration, now func() time.Time) *Buckets {
	fullAt, _ := simplelru.NewLRU[uint64, time.Time](maxKeys, nil) // fails only for a size < 1
	return &Buckets{
		period: period, interval: period / time.Duration(size), now: now, seed: maphash.MakeSeed(),
		fullAt: fullAt,
	}
}

// Take uses a token, or returns RATE_LIMIT_EXCEEDED with a message about too many of the events.
func (r *Buckets) Take(key, events string) error {
	now, hash := r.now(), maphash.String(r.seed, key)
	r.mu.Lock()
	defer r.mu.Unlock()
	full, _ := r.fullAt.Get(hash)
	if full.Before(now) || futuretime.IsAhead(full.Add(-r.period), now) {
		full = now
	}
	full = full.Add(r.interval)
	if wait := full.Sub(now) - r.period; wait > 0 {
		err := fault.New(fault.RateLimitExceeded, "too many %s; try again in %s", events,
			max(wait.Round(time.Second), time.Second))
		err.RetryAfter = wait
		return err
	}
	r.fullAt.Add(hash, full)
	return nil
}

// Refund returns a token that Take has used.
func (r *Buckets) Refund(key string) {
	hash := maphash.String(r.seed, key)
	r.mu.Lock()
	defer r.mu.Unlock()
	if full, ok := r.fullAt.Get(hash); ok {
		r.fullAt.Add(hash, full.Add(-r.interval))
	}
}

// NetworkOf returns the key of a client. A client with IPv6 controls all addresses of a /64.
func NetworkOf(client string) string {
	ip, err := netip.ParseAddr(client)
	if err != nil {
		return client
	}
	if ip = ip.Unmap().WithZone(""); ip.Is6() {
		return netip.PrefixFrom(ip, 64).Masked().String()
	}
	return ip.String()
}
