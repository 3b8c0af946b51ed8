package s3test

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// Proxy is an HTTP proxy on loopback in front of a Server. It delays and counts requests, like a
// distant bucket that bills for them. It stops with its test, and is safe for concurrent use.
type Proxy struct {
	Endpoint string // "http://127.0.0.1:port"
	Close    func() // stops the proxy

	forward http.Handler
	delay   atomic.Int64
	mu      sync.Mutex
	counts  map[string]int
}

// Proxy starts a proxy without a delay.
func (s *Server) Proxy(t testing.TB) *Proxy {
	t.Helper()
	p := s.NewProxy()
	t.Cleanup(p.Close)
	return p
}

// NewProxy is Proxy outside a test. The caller must call Close.
func (s *Server) NewProxy() *Proxy {
	target := &url.URL{Scheme: "http", Host: s.address}
	transport := &http.Transport{MaxIdleConnsPerHost: 64, DisableCompression: true}
	forward := &httputil.ReverseProxy{Transport: transport, Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(target)
		r.Out.Host = r.In.Host // the signature covers it
		blackbox.LimitBody(r.Out)
	}}
	p := &Proxy{forward: forward, counts: map[string]int{}}
	server := httptest.NewServer(p)
	p.Close = func() {
		server.Close()
		transport.CloseIdleConnections()
	}
	p.Endpoint = server.URL
	return p
}

// ServeHTTP implements http.Handler, so that the proxy can also serve at other addresses.
func (p *Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	p.counts[requestKind(r)]++
	p.mu.Unlock()
	time.Sleep(time.Duration(p.delay.Load()))
	p.forward.ServeHTTP(w, r)
}

// SetDelay sets the time that is added to each request.
func (p *Proxy) SetDelay(d time.Duration) { p.delay.Store(int64(d)) }

// TakeCounts returns the number of requests since the last call, by kind: LIST or the HTTP method.
func (p *Proxy) TakeCounts() map[string]int {
	p.mu.Lock()
	defer p.mu.Unlock()
	counts := maps.Clone(p.counts)
	clear(p.counts)
	return counts
}

func requestKind(r *http.Request) string {
	if query := r.URL.Query(); query.Has("list-type") || query.Has("prefix") {
		return "LIST"
	}
	return r.Method
}
