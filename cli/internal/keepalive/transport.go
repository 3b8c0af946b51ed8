// Package keepalive sends small HTTP/1.1 requests on the caller's goroutine.
//
// [http.Transport] passes each request and response through two more goroutines, which costs
// more processor time than a KalamDB server needs for a simple statement. The messages are still
// written and parsed by net/http.
package keepalive

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"
)

const (
	// maxBody fits in a socket's buffers, so writing ends even if the server answers early.
	maxBody = 32 << 10
	// MaxIdle is the number of unused connections that a Transport keeps.
	MaxIdle = 128
)

// Transport is an [http.RoundTripper] for small POST requests to one plain HTTP server. It
// passes all other requests to its fallback, and is safe for concurrent use.
type Transport struct {
	host, address string
	fallback      *http.Transport

	mu   sync.Mutex
	idle []*conn // the most recently used is last
}

// New returns a transport for server. That is fallback itself if the server needs TLS or a proxy,
// or if this system can't tell whether an idle connection is still open. Connections use
// fallback's DialContext and IdleConnTimeout.
func New(server *url.URL, fallback *http.Transport) http.RoundTripper {
	if server.Scheme != "http" || !canProbe || strings.ContainsFunc(server.Host, isNotASCII) ||
		fallback.DialContext == nil || fallback.IdleConnTimeout <= 0 {
		return fallback
	}
	if fallback.Proxy != nil {
		if proxy, err := fallback.Proxy(&http.Request{URL: server}); proxy != nil || err != nil {
			return fallback
		}
	}
	address := net.JoinHostPort(server.Hostname(), cmp.Or(server.Port(), "80"))
	return &Transport{host: server.Host, address: address, fallback: fallback}
}

func isNotASCII(r rune) bool { return r > unicode.MaxASCII }

// RoundTrip implements [http.RoundTripper]. It never sends a request twice.
func (t *Transport) RoundTrip(req *http.Request) (*http.Response, error) {
	if !t.handles(req) {
		return t.fallback.RoundTrip(req)
	}
	c, err := t.connect(req.Context())
	if err != nil {
		_ = req.Body.Close() // nothing was read from it
		return nil, err
	}
	return c.roundTrip(req)
}

func (t *Transport) handles(req *http.Request) bool {
	if req.Method != http.MethodPost || req.URL.Scheme != "http" || req.URL.Host != t.host ||
		req.ContentLength <= 0 || req.ContentLength > maxBody {
		return false
	}
	// Request.Write would turn a line break in a header into a space. The fallback refuses it.
	for _, values := range req.Header {
		if slices.ContainsFunc(values, hasControl) {
			return false
		}
	}
	return true
}

func hasControl(s string) bool {
	for i := range len(s) {
		if s[i] < ' ' || s[i] == unicode.MaxASCII {
			return true
		}
	}
	return false
}

// connect returns an idle connection that is still open, or else a new one.
func (t *Transport) connect(ctx context.Context) (*conn, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	for c := t.takeIdle(); c != nil; c = t.takeIdle() {
		if c.usable() {
			return c, nil
		}
		c.close()
	}
	socket, err := t.fallback.DialContext(ctx, "tcp", t.address)
	if err != nil {
		return nil, err
	}
	return newConn(t, socket), nil
}

func (t *Transport) takeIdle() *conn {
	t.mu.Lock()
	defer t.mu.Unlock()
	last := len(t.idle) - 1
	if last < 0 {
		return nil
	}
	c := t.idle[last]
	t.idle = slices.Delete(t.idle, last, last+1)
	c.expiry.Stop()
	return c
}

// release keeps c for the next request, if there is room.
func (t *Transport) release(c *conn) {
	t.mu.Lock()
	full := len(t.idle) == MaxIdle
	if !full {
		c.idleSince = time.Now()
		c.expiry.Reset(t.fallback.IdleConnTimeout)
		t.idle = append(t.idle, c)
	}
	t.mu.Unlock()
	if full {
		c.close()
	}
}

// expire closes c unless a request has taken it meanwhile.
func (t *Transport) expire(c *conn) {
	t.mu.Lock()
	i := slices.Index(t.idle, c)
	if i >= 0 {
		t.idle = slices.Delete(t.idle, i, i+1)
	}
	t.mu.Unlock()
	if i >= 0 {
		c.close()
	}
}

// CloseIdleConnections closes the connections that are not in use, including the fallback's.
func (t *Transport) CloseIdleConnections() {
	for c := t.takeIdle(); c != nil; c = t.takeIdle() {
		c.close()
	}
	t.fallback.CloseIdleConnections()
}
