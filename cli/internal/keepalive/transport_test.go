package keepalive

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// fixture is a server that counts its connections, and a client for it.
type fixture struct {
	*httptest.Server
	transport      *Transport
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
	f.transport = New(parse(t, f.URL), standard()).(*Transport)
	t.Cleanup(f.transport.CloseIdleConnections)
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

func (f *fixture) send(ctx context.Context, body string, header http.Header) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, f.URL, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	if header != nil {
		req.Header = header
	}
	return (&http.Client{Transport: f.transport}).Do(req)
}

func (f *fixture) post(ctx context.Context, body string) (string, error) {
	resp, err := f.send(ctx, body, nil)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	got, err := io.ReadAll(resp.Body)
	return string(got), err
}

func (f *fixture) wantEcho(t *testing.T, body string) {
	t.Helper()
	if got, err := f.post(t.Context(), body); got != body || err != nil {
		t.Errorf("the echo of %.20q (%d bytes) is %.20q (%d bytes), %v", body, len(body), got, len(got), err)
	}
}

func (f *fixture) awaitClosed(t *testing.T) {
	t.Helper()
	testkit.Eventually(t, time.Minute, "all connections are closed", func() bool { return f.closed.Load() == f.opened.Load() })
}

func echo(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	_, _ = w.Write(body)
}

func TestTransport_reusesConnections(t *testing.T) {
	const clients = 8
	f := start(t, echo)
	var wg sync.WaitGroup
	for i := range clients {
		wg.Go(func() {
			for n := range 100 { // long responses are chunked
				f.wantEcho(t, strings.Repeat(fmt.Sprint(i), 1+n*n*3))
			}
		})
	}
	wg.Wait()
	if n := f.opened.Load(); n > clients {
		t.Errorf("%d clients opened %d connections", clients, n)
	}
	f.transport.CloseIdleConnections()
	f.awaitClosed(t)
}

func TestTransport_noticesThatAnIdleConnectionWasClosed(t *testing.T) {
	f := start(t, echo)
	f.wantEcho(t, "first")
	f.CloseClientConnections()
	c := f.transport.idle[0]
	testkit.Eventually(t, time.Minute, "the connection is not usable", func() bool { return !c.usable() })
	f.wantEcho(t, "second")
}

func TestTransport_closesConnectionsThatStayIdle(t *testing.T) {
	f := start(t, echo)
	f.transport.fallback.IdleConnTimeout = time.Millisecond
	f.wantEcho(t, "first")
	f.awaitClosed(t)
	f.wantEcho(t, "second")
}

// A connection with an unread or broken response must not serve another request.
func TestTransport_afterAnUnusualResponse(t *testing.T) {
	const ok = "HTTP/1.1 200 OK\r\n"
	for name, test := range map[string]struct {
		response, want string
		fails          bool
	}{
		"interim":      {response: "HTTP/1.1 103 Early Hints\r\n\r\n" + ok + "Connection: close\r\nContent-Length: 2\r\n\r\nhi", want: "hi"},
		"until closed": {response: "HTTP/1.0 200 OK\r\n\r\nhi", want: "hi"},
		"extra bytes":  {response: ok + "Content-Length: 2\r\n\r\nhi" + ok + "Content-Length: 5\r\n\r\nstale", want: "hi"},
		"cut off":      {response: ok + "Content-Length: 5\r\n\r\nhi", want: "hi", fails: true},
		"none":         {fails: true},
		"not HTTP":     {response: "SSH-2.0\r\n\r\n", fails: true},
		"huge header":  {response: ok + "X: " + strings.Repeat("x", 2*maxHeaderBytes) + "\r\n\r\n", fails: true},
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
				out := bufio.NewWriter(socket)
				_, _ = out.WriteString(test.response)
				_ = out.Flush()
			})
			if got, err := f.post(t.Context(), "first"); got != test.want || (err != nil) != test.fails || requests.Load() != 1 {
				t.Errorf("got %q, %v after %d requests", got, err, requests.Load())
			}
			f.wantEcho(t, "second")
		})
	}
}

func TestTransport_bodyClosedEarly(t *testing.T) {
	f := start(t, echo)
	resp, err := f.send(t.Context(), "first", nil)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	f.awaitClosed(t)
	f.wantEcho(t, "second")
}

func TestTransport_cancellation(t *testing.T) {
	for _, sendHeader := range []bool{false, true} {
		reason := errors.New("no longer needed")
		ctx, cancel := context.WithCancelCause(t.Context())
		f := start(t, func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			if sendHeader {
				_ = http.NewResponseController(w).Flush()
			}
			cancel(reason)
			<-r.Context().Done() // the server learns of it too
		})
		if _, err := f.post(ctx, "request"); !errors.Is(err, reason) {
			t.Errorf("header sent: %t; got %v, want %v", sendHeader, err, reason)
		}
		f.awaitClosed(t)
	}
}

func TestTransport_leavesOtherRequestsToTheFallback(t *testing.T) {
	f := start(t, echo)
	f.wantEcho(t, strings.Repeat("x", maxBody+1))
	if _, err := f.send(t.Context(), "x", http.Header{"X-User-Id": {"a\nb"}}); err == nil {
		t.Error("a header with a line break was sent")
	}
	if n := len(f.transport.idle); n != 0 {
		t.Errorf("%d connections were made without the fallback", n)
	}
	proxied := standard()
	proxied.Proxy = http.ProxyURL(parse(t, f.URL))
	for address, fallback := range map[string]*http.Transport{"https://localhost": standard(), "http://localhost": proxied} {
		if New(parse(t, address), fallback) != fallback {
			t.Errorf("%s does not use the fallback", address)
		}
	}
}
