// Package connpool sends small requests to the SQL endpoint of a plain HTTP server.
//
// net/http's client takes more processor time for such a request than the server needs to run it.
// So a request that is alone is written and read on the caller's goroutine, and concurrent ones
// share a multiplexed connection. Everything unusual is left to net/http.
//
// A Pool owns the goroutine that opens the multiplexed connection. The last Release waits for it.
package connpool

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/transport/mux"
)

const (
	// maxRequest fits in a socket's buffers, so writing ends even if the server answers early.
	maxRequest = 32 << 10
	// MaxIdle is the number of unused connections that a Pool keeps.
	MaxIdle = 128

	upgradeTimeout = 10 * time.Second
)

// upgradeBackoff spaces out failed upgrades, which are normal with a proxy or an older server.
var upgradeBackoff = retry.Backoff{Min: time.Second, Max: 5 * time.Minute}

// Pool holds the connections to one server. It is safe for concurrent use.
type Pool struct {
	url, address string
	requestLine  string // and the header fields that all requests have
	dial         func(ctx context.Context, network, address string) (net.Conn, error)
	idleTimeout  time.Duration
	users        int // guarded by pools

	active   atomic.Int64 // requests
	upgrades sync.WaitGroup

	mu            sync.Mutex
	idle          []*conn // the most recently used is last
	shared        *mux.Conn
	released      bool
	cancelUpgrade context.CancelFunc // nil unless one is running
	failures      int                // upgrades in a row
	nextUpgrade   time.Time
}

// pools lets all clients of a server share their connections, as [http.DefaultTransport] does.
// A backend often has a client for each of its users.
var pools = struct {
	sync.Mutex
	byURL map[string]*Pool
}{byURL: make(map[string]*Pool)}

// Acquire returns the pool for server, which the caller must release once. A new pool uses the
// DialContext and IdleConnTimeout of standard.
//
// It returns nil if the server needs TLS or a proxy, or if this system can't tell whether an idle
// connection is still open.
func Acquire(server *url.URL, standard *http.Transport) *Pool {
	if server.Scheme != "http" || !canProbe || strings.ContainsFunc(server.Host, isUnusual) ||
		server.User != nil || server.RawQuery != "" || server.Fragment != "" ||
		standard.DialContext == nil || standard.IdleConnTimeout <= 0 {
		return nil
	}
	if standard.Proxy != nil {
		if proxy, err := standard.Proxy(&http.Request{URL: server}); proxy != nil || err != nil {
			return nil
		}
	}
	pools.Lock()
	defer pools.Unlock()
	p := pools.byURL[server.String()]
	if p == nil {
		p = &Pool{
			url: server.String(), dial: standard.DialContext, idleTimeout: standard.IdleConnTimeout,
			address: net.JoinHostPort(server.Hostname(), cmp.Or(server.Port(), "80")),
			requestLine: "POST " + server.EscapedPath() + wire.PathSQL + " HTTP/1.1\r\nHost: " +
				server.Host + "\r\nUser-Agent: Go-http-client/1.1\r\nAccept: application/json\r\n" +
				"Content-Type: application/json\r\n",
		}
		pools.byURL[p.url] = p
	}
	p.users++
	return p
}

// isUnusual reports whether net/http would have to rewrite a host name that contains r.
func isUnusual(r rune) bool { return r > unicode.MaxASCII || r <= ' ' || r == '%' }

// Release closes the connections if the caller was the last user. Requests in progress go on.
func (p *Pool) Release() {
	pools.Lock()
	p.users--
	last := p.users == 0
	if last {
		delete(pools.byURL, p.url)
	}
	pools.Unlock()
	if !last {
		return
	}
	p.mu.Lock()
	if p.released = true; p.cancelUpgrade != nil {
		p.cancelUpgrade()
	}
	p.mu.Unlock()
	for c := p.takeIdle(); c != nil; c = p.takeIdle() {
		c.close()
	}
	if p.upgrades.Wait(); p.shared != nil { // which no longer changes
		p.shared.Close()
	}
}

// Post sends a request at most once. It may share a connection with other requests if share is
// set. The error [mux.ErrRefused] means that the request did not run, and needs net/http.
func (p *Pool) Post(ctx context.Context, r *mux.Request, share bool) (mux.Response, error) {
	if ctx.Err() != nil {
		return mux.Response{}, context.Cause(ctx)
	}
	if len(r.Header)+len(r.Body) > maxRequest {
		return mux.Response{}, mux.ErrRefused
	}
	concurrent := p.active.Add(1) > 1
	defer p.active.Add(-1)
	if share && concurrent {
		if shared := p.sharedConn(ctx); shared != nil {
			if resp, err := shared.Do(ctx, r); !errors.Is(err, mux.ErrRefused) {
				return resp, err
			}
		}
	}
	var deadline time.Time
	if r.Timeout >= 0 {
		deadline = time.Now().Add(r.Timeout)
	}
	c, err := p.connect(ctx, deadline)
	if err != nil {
		return mux.Response{}, err
	}
	return c.post(ctx, r, deadline)
}

// sharedConn returns the multiplexed connection. If there is none, it returns nil and may start
// an upgrade, for which no request waits.
func (p *Pool) sharedConn(ctx context.Context) *mux.Conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.shared != nil && p.shared.Usable() {
		return p.shared
	}
	if !p.released && p.cancelUpgrade == nil && !time.Now().Before(p.nextUpgrade) {
		ctx, p.cancelUpgrade = context.WithTimeout(context.WithoutCancel(ctx), upgradeTimeout)
		p.upgrades.Go(func() { p.upgrade(ctx) })
	}
	return nil
}

func (p *Pool) upgrade(ctx context.Context) {
	shared, err := mux.Dial(ctx, p.url+wire.PathMux, func(ctx context.Context) (net.Conn, error) {
		return p.dial(ctx, "tcp", p.address)
	})
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cancelUpgrade()
	if p.shared, p.cancelUpgrade = shared, nil; err == nil {
		p.failures = 0
		return
	}
	p.failures++ // requests go over connections of their own, and report any outage
	p.nextUpgrade = time.Now().Add(upgradeBackoff.Delay(p.failures))
}

// connect returns an idle connection that is still open, or else a new one.
func (p *Pool) connect(ctx context.Context, deadline time.Time) (*conn, error) {
	for c := p.takeIdle(); c != nil; c = p.takeIdle() {
		if c.usable() {
			return c, nil
		}
		c.close()
	}
	if !deadline.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline)
		defer cancel()
	}
	switch socket, err := p.dial(ctx, "tcp", p.address); {
	case err == nil:
		return newConn(p, socket), nil
	case !deadline.IsZero() && !time.Now().Before(deadline):
		return nil, mux.ErrTimeout
	default:
		return nil, cmp.Or(context.Cause(ctx), err)
	}
}

func (p *Pool) takeIdle() *conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	last := len(p.idle) - 1
	if last < 0 {
		return nil
	}
	c := p.idle[last]
	p.idle = slices.Delete(p.idle, last, last+1)
	c.expiry.Stop()
	return c
}

// keep keeps c for the next request, if there is room.
func (p *Pool) keep(c *conn) {
	p.mu.Lock()
	full := len(p.idle) == MaxIdle || p.released
	if !full {
		c.idleSince = time.Now()
		c.expiry.Reset(p.idleTimeout)
		p.idle = append(p.idle, c)
	}
	p.mu.Unlock()
	if full {
		c.close()
	}
}

// expire closes c unless a request has taken it meanwhile.
func (p *Pool) expire(c *conn) {
	p.mu.Lock()
	i := slices.Index(p.idle, c)
	if i >= 0 {
		p.idle = slices.Delete(p.idle, i, i+1)
	}
	p.mu.Unlock()
	if i >= 0 {
		c.close()
	}
}
