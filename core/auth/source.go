package auth

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/futuretime"
	"github.com/kalamdb/kalamdb-go/internal/textcache"
)

type sourceKey struct{}

// WithSource returns a context for logins of a client at an IP address. Who guesses
// passwords is slowed down by that address; without one, all who name none together.
func WithSource(ctx context.Context, address string) context.Context {
	return context.WithValue(ctx, sourceKey{}, address)
}

// source is who tries to log in as whom.
type source struct {
	user    ident.UserID
	network string
	email   string // the address that was given instead of the id, if any
}

// sourceOf returns the source of a login. A client with IPv6 has all addresses of a /64.
func sourceOf(ctx context.Context, user ident.UserID) source {
	address, _ := ctx.Value(sourceKey{}).(string) // "" without one
	ip, err := netip.ParseAddr(address)
	if err != nil {
		return source{user: user, network: address}
	}
	ip = ip.Unmap().WithZone("")
	if ip.Is6() {
		return source{user: user, network: netip.PrefixFrom(ip, 64).Masked().String()}
	}
	return source{user: user, network: ip.String()}
}

// guesses has the sources that gave wrong passwords lately. After some of them a source
// waits before it may try that account again, whatever the password; others may go on.
// It is safe for concurrent use.
type guesses struct {
	opts            *Options
	failed, refused atomic.Int64

	mu      sync.Mutex
	sources *lru.Cache[source, failure]
}

type failure struct {
	count int
	until time.Time // refused until then
}

func newGuesses(opts *Options) (*guesses, error) {
	sources, err := lru.New[source, failure](cacheSize)
	return &guesses{opts: opts, sources: sources}, err
}

// admit refuses a source that has to wait.
func (g *guesses) admit(s source) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	f, _ := g.sources.Get(s)
	return g.refusal(f)
}

func (g *guesses) refusal(f failure) error {
	wait := f.until.Sub(g.opts.Now())
	if wait <= 0 || futuretime.IsAhead(f.until.Add(-g.opts.LockFor), g.opts.Now()) {
		return nil
	}
	g.refused.Add(1)
	err := fault.New(fault.AccountLocked, "too many failed logins from your address; try again in %s",
		max(wait.Round(time.Second), time.Second))
	err.RetryAfter = wait
	return err
}

// count takes whether a password was right. It refuses a source that has to wait by now:
// many guesses that waited for their turn together are told no more than one by one.
func (g *guesses) count(ctx context.Context, s source, ok bool) error {
	slowed, err := g.score(s, ok)
	if slowed {
		g.opts.Slowed(ctx, s.user, s.network, g.opts.LockFor)
	}
	return err
}

func (g *guesses) score(s source, ok bool) (slowed bool, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f, _ := g.sources.Get(s)
	if err := g.refusal(f); err != nil {
		return false, err
	}
	if ok {
		g.sources.Remove(s)
		return false, nil
	}
	g.failed.Add(1)
	f.count++
	if slowed = f.count >= g.opts.FailuresBeforeLock; slowed {
		f = failure{until: g.opts.Now().Add(g.opts.LockFor)}
	}
	g.sources.Add(textcache.Copy(s), f)
	return slowed, nil
}

// FailedLogins returns how many passwords were wrong, and how many were not looked at since
// their source had to wait.
func (s *Service) FailedLogins() (failed, refused int64) {
	return s.guesses.failed.Load(), s.guesses.refused.Load()
}
