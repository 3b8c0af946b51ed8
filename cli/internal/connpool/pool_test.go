package connpool

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/transport/mux"
)

// fixture is a server that counts its connections, and a pool for it.
type fixture struct {
	*httptest.Server
	pool           *Pool
	release        func()
	opened, closed atomic.Int64
}

func start(t *testing.T, handler http.HandlerFunc) *fixture {
	t.Helper()
	if !canProbe {
		t.Skip("this system uses the standard transport")
	}
	f := &fixture{Server: httptest.NewUnstartedServer(handler)}
	f.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		switch state {
		case http.StateNew:
			f.opened.Add(1)
		case http.StateClosed:
			f.closed.Add(1)
		}
	}
	f.Start()
	t.Cleanup(f.Close)
	f.pool = Acquire(parse(t, f.URL), standard())
	f.release = sync.OnceFunc(f.pool.Release)
	t.Cleanup(f.release)
	return f
}

func standard() *http.Transport {
	return &http.Transport{DialContext: new(net.Dialer).DialContext, IdleConnTimeout: time.Hour}
}

func parse(t *testing.T, address string) *url.URL {
	t.Helper()
	u, err := url.Parse(address)
	if err != nil {
		t.Fatal(err)
	}
	return u
}

func request(body string) *mux.Request {
	return &mux.Request{Header: []byte("Authorization: Bearer x\r\n"), Body: []byte(body), Timeout: -1, MaxResponse: 1 << 20}
}

func (f *fixture) post(ctx context.Context, body string) (string, error) {
	resp, err := f.pool.Post(ctx, request(body), true)
	return string(resp.Body), err
}

func (f *fixture) wantEcho(t *testing.T, body string) {
	t.Helper()
	if got, err := f.post(t.Context(), body); got != body || err != nil {
		t.Errorf("the echo of %.20q (%d bytes) is %.20q (%d bytes), %v", body, len(body), got, len(got), err)
	}
}

func (f *fixture) awaitClosed(t *testing.T) {
	t.Helper()
	testkit.Eventually(t, "all connections are closed", func() bool { return f.closed.Load() == f.opened.Load() })
}

func echo(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	_, _ = w.Write(body)
}

// The server can't multiplex, like release 0.2.
func TestPool_reusesConnections(t *testing.T) {
	const clients = 8
	var upgrades atomic.Int64
	f := start(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == wire.PathMux {
			upgrades.Add(1)
		}
		echo(w, r)
	})
	var wg sync.WaitGroup
	for i := range clients {
		wg.Go(func() {
			for n := range 100 { // long responses are chunked
				f.wantEcho(t, strings.Repeat(fmt.Sprint(i), 1+n*n*3))
			}
		})
	}
	wg.Wait()
	f.pool.upgrades.Wait()
	if n, tries := f.opened.Load(), upgrades.Load(); n > clients+tries || tries > 6 {
		t.Errorf("%d clients opened %d connections, %d of them to try an upgrade", clients, n, tries)
	}
	f.release()
	f.awaitClosed(t)
}

func TestPool_multiplexesConcurrentRequests(t *testing.T) {
	server := mux.NewServer(context.Background(), mux.Options{
		Handler:      http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "shared") }),
		WriteTimeout: time.Minute, Logger: slog.New(slog.DiscardHandler),
	})
	defer server.Shutdown(t.Context())
	arrived, proceed := make(chan struct{}), make(chan struct{})
	f := start(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == wire.PathMux {
			_ = server.Upgrade(w, r) // the client sees a failure
			return
		}
		if body, _ := io.ReadAll(r.Body); string(body) == "wait" {
			close(arrived)
			<-proceed
		}
		_, _ = io.WriteString(w, "own")
	})
	wantRoute := func(what string, r *mux.Request, share bool, want string) {
		t.Helper()
		if resp, err := f.pool.Post(t.Context(), r, share); string(resp.Body) != want || err != nil {
			t.Errorf("%s: its connection is %q, want %q; %v", what, resp.Body, want, err)
		}
	}
	var first sync.WaitGroup
	first.Go(func() { wantRoute("a lone request", request("wait"), true, "own") })
	<-arrived
	awaitShared := func() {
		t.Helper()
		wantRoute("the request that starts an upgrade", request("x"), true, "own")
		f.pool.upgrades.Wait()
		wantRoute("a concurrent request", request("x"), true, "shared")
	}
	awaitShared()
	wantRoute("a separate request", request("x"), false, "own")
	wantRoute("a large request", request(strings.Repeat("x", mux.MaxRequest)), true, "own")
	anonymous := request("x")
	anonymous.Header = nil
	wantRoute("a refused request", anonymous, true, "own")

	other := Acquire(parse(t, f.URL), standard())
	other.Release()
	if other != f.pool || !f.pool.shared.Usable() {
		t.Error("another client did not share the pool, or closed it")
	}
	f.pool.shared.Close()
	awaitShared()
	close(proceed)
	first.Wait()
	if f.release(); f.pool.shared.Usable() {
		t.Error("the connection outlived the last client")
	}
}

func TestPool_neitherWaitsForAnUpgradeNorLeavesConnections(t *testing.T) {
	var upgrades atomic.Int64
	f := start(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == wire.PathMux {
			upgrades.Add(1)
			<-r.Context().Done()
		}
		echo(w, r)
	})
	f.pool.active.Add(1) // as if another request were running
	testkit.Eventually(t, "an upgrade has begun", func() bool {
		f.wantEcho(t, "x")
		return upgrades.Load() > 0
	})
	f.wantEcho(t, "during the upgrade")
	f.release()
	f.wantEcho(t, "after the last release")
	if f.awaitClosed(t); upgrades.Load() != 1 {
		t.Errorf("%d upgrades", upgrades.Load())
	}
}

func TestPool_noticesThatAnIdleConnectionWasClosed(t *testing.T) {
	f := start(t, echo)
	f.wantEcho(t, "first")
	f.CloseClientConnections()
	c := f.pool.idle[0]
	testkit.Eventually(t, "the connection is not usable", func() bool { return !c.usable() })
	f.wantEcho(t, "second")
}

func TestPool_reusesAConnectionWhoseLastDeadlineHasPassed(t *testing.T) {
	f := start(t, echo)
	f.wantEcho(t, "first")
	c := f.pool.idle[0]
	c.idleSince = time.Now().Add(-time.Minute)
	if err := c.socket.SetDeadline(c.idleSince); err != nil {
		t.Fatal(err)
	}
	if f.wantEcho(t, "second"); f.opened.Load() != 1 {
		t.Errorf("%d connections were opened", f.opened.Load())
	}
}

func TestPool_closesConnectionsThatStayIdle(t *testing.T) {
	f := start(t, echo)
	f.pool.idleTimeout = time.Millisecond
	f.wantEcho(t, "first")
	f.awaitClosed(t)
	f.wantEcho(t, "second")
}

// A connection with an unread or broken response must not serve another request.
func TestPool_afterAnUnusualResponse(t *testing.T) {
	const ok = "HTTP/1.1 200 OK\r\n"
	for name, test := range map[string]struct {
		response, want string
		fails          bool
	}{
		"interim":      {response: "HTTP/1.1 103 Early Hints\r\n\r\n" + ok + "Connection: close\r\nContent-Length: 2\r\n\r\nhi", want: "hi"},
		"until closed": {response: "HTTP/1.0 200 OK\r\n\r\nhi", want: "hi"},
		"extra bytes":  {response: ok + "Content-Length: 2\r\n\r\nhi" + ok + "Content-Length: 5\r\n\r\nstale", want: "hi"},
		"cut off":      {response: ok + "Content-Length: 5\r\n\r\nhi", fails: true},
		"none":         {fails: true},
		"not HTTP":     {response: "SSH-2.0\r\n\r\n", fails: true},
		"huge header":  {response: ok + "X: " + strings.Repeat("x", 2*maxHeaderBytes) + "\r\n\r\n", fails: true},
		"huge body":    {response: ok + "Content-Length: 2000000\r\n\r\n" + strings.Repeat("x", 2_000_000), fails: true},
		"redirect":     {response: "HTTP/1.1 307 Temporary Redirect\r\nLocation: /x\r\nContent-Length: 2\r\n\r\nhi", fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			var requests atomic.Int64
			f := start(t, func(w http.ResponseWriter, r *http.Request) {
				if requests.Add(1) > 1 {
					echo(w, r)
					return
				}
				_, _ = io.Copy(io.Discard, r.Body)
				socket, _, _ := http.NewResponseController(w).Hijack()
				defer socket.Close()
				_, _ = io.WriteString(socket, test.response)
			})
			if got, err := f.post(t.Context(), "first"); got != test.want || (err != nil) != test.fails || requests.Load() != 1 {
				t.Errorf("got %.20q, %v after %d requests", got, err, requests.Load())
			}
			f.wantEcho(t, "second")
		})
	}
}

func TestPool_cancellationAndTimeout(t *testing.T) {
	for _, sendHeader := range []bool{false, true} {
		for _, reason := range []error{errors.New("no longer needed"), mux.ErrTimeout} {
			ctx, cancel := context.WithCancelCause(t.Context())
			f := start(t, func(w http.ResponseWriter, r *http.Request) {
				_, _ = io.Copy(io.Discard, r.Body)
				if sendHeader {
					_ = http.NewResponseController(w).Flush()
				}
				if reason != mux.ErrTimeout {
					cancel(reason)
				}
				<-r.Context().Done() // the server learns of it too
			})
			r := request("request")
			if reason == mux.ErrTimeout {
				r.Timeout = 50 * time.Millisecond
			}
			if _, err := f.pool.Post(ctx, r, true); !errors.Is(err, reason) {
				t.Errorf("header sent: %t; got %v, want %v", sendHeader, err, reason)
			}
			f.awaitClosed(t)
			cancel(nil)
		}
	}
}

func TestPool_leavesOtherRequestsToNetHTTP(t *testing.T) {
	f := start(t, echo)
	if _, err := f.post(t.Context(), strings.Repeat("x", maxRequest)); !errors.Is(err, mux.ErrRefused) || f.opened.Load() > 0 {
		t.Errorf("a large request: %v, with %d connections", err, f.opened.Load())
	}
	proxied := standard()
	proxied.Proxy = http.ProxyURL(parse(t, f.URL))
	for address, transport := range map[string]*http.Transport{
		"https://localhost": standard(), "http://localhost": proxied, "http://a:b@localhost": standard(),
		"http://[::1%25lo]": standard(), "http://localhost/?a": standard(),
	} {
		if Acquire(parse(t, address), transport) != nil {
			t.Errorf("%s has a pool", address)
		}
	}
}

// Whatever scanHead accepts, net/http must read the same way.
func FuzzScanHead(f *testing.F) {
	const ok = "HTTP/1.1 200 OK\r\n"
	f.Add([]byte(ok + "Date: x\r\nContent-Length: 2\r\nContent-Type: a\r\nX-Request-Id: 1\r\n\r\nhi"))
	f.Add([]byte(ok + "Content-Length: 2\r\nContent-Length: 3\r\n\r\n"))
	f.Add([]byte(ok + "Content-Length: 2\r\nTransfer-Encoding: chunked\r\n\r\n"))
	f.Add([]byte(ok + "Date: x\nConnection: close\r\nContent-Length: 2\r\n\r\n"))
	f.Add([]byte(ok + "Content-Length: 0\r\nX-Kalam-Node: 2 \r\nX-Kalam-Node-Url: http://db2\r\n\r\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		size, length, hint, ok := scanHead(data)
		if !ok {
			return
		}
		in := bufio.NewReader(bytes.NewReader(data[:size]))
		resp, err := http.ReadResponse(in, nil)
		if err != nil || resp.ContentLength != length || resp.Close || in.Buffered() > 0 ||
			resp.Header.Get("X-Kalam-Node") != hint.Get("X-Kalam-Node") {
			t.Errorf("a head of %d bytes and a body of %d, but net/http reads %+v, %v", size, length, resp, err)
		}
	})
}
