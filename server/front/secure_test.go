package front_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// certificate is what servers are started with and clients expect; nil for plain
// connections.
var certificate *tls.Config

// connection is one of a client.
type connection interface {
	net.Conn
	CloseWrite() error
}

// connect connects to a server, by TLS when it has a certificate.
func connect(t testing.TB, addr string) connection {
	t.Helper()
	if certificate == nil {
		c, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		return c.(*net.TCPConn)
	}
	c, err := tls.Dial("tcp", addr, &tls.Config{InsecureSkipVerify: true}) // the test's own
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// withCertificate has servers and clients of the test speak TLS.
func withCertificate(t *testing.T) {
	t.Helper()
	own := httptest.NewTLSServer(nil)
	own.Close()
	certificate = &tls.Config{Certificates: own.TLS.Certificates}
	t.Cleanup(func() { certificate = nil })
}

// TestServer_OverTLS runs the tests of plain connections on TLS.
func TestServer_OverTLS(t *testing.T) {
	withCertificate(t)
	for name, test := range map[string]func(*testing.T){
		"many clients at once":             TestServer_ManyClientsAtOnce,
		"a slow head is cut off":           TestServer_SlowHeadIsCutOff,
		"the idle time":                    TestServer_IdleTimeCountsFromTheLastAnswer,
		"a client that goes":               TestServer_ClientThatGoesEndsItsRequest,
		"a request behind a long one":      TestServer_RequestBehindALongOne,
		"shutdown waits":                   TestServer_ShutdownWaitsForRequests,
		"close cuts off what shutdown not": TestServer_CloseCutsOffWhatShutdownDidNot,
		"a panic ends one connection":      TestServer_PanicEndsOneConnection,
		"takes connections back":           TestServer_AnswersLikeNetHTTPAfterTakingBack,
		"answers like net/http":            TestServer_AnswersLikeNetHTTP,
	} {
		t.Run(name, test)
	}
}

// TestServer_NoHandshakeIsCutOff connects and says nothing of TLS.
func TestServer_NoHandshakeIsCutOff(t *testing.T) {
	withCertificate(t)
	const limit = 50 * time.Millisecond
	_, addr := start(t, mirror, func(s *http.Server) { s.ReadHeaderTimeout = limit })
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if n, err := c.Read(make([]byte, 1)); n > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("read %d bytes, %v", n, err)
	}
}

// TestServer_WritesGoOnAfterATimeout hijacks a connection, as a WebSocket does, and writes
// with deadlines that pass while the client does not read. What arrives is what was
// written, once and in order.
func TestServer_WritesGoOnAfterATimeout(t *testing.T) {
	withCertificate(t)
	want := make([]byte, 16<<20)
	for i := range want {
		want[i] = byte(i / 1000 * 7)
	}
	late, done := make(chan struct{}), make(chan error, 1)
	_, addr := start(t, func(w http.ResponseWriter, r *http.Request) {
		c, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			done <- err
			return
		}
		defer c.Close()
		done <- writeAll(c, want, late)
	}, nil)
	p := dial(t, addr)
	p.send("GET / HTTP/1.1\r\nHost: x\r\n\r\n")
	<-late // the network has taken all that it does
	got := make([]byte, len(want))
	if _, err := io.ReadFull(p.r, got); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Error("something else arrived than was written")
	}
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// writeAll writes with short deadlines until everything is sent, and closes late when one
// has passed without a byte taken.
func writeAll(c net.Conn, p []byte, late chan struct{}) error {
	told := false
	for timeout := false; len(p) > 0 || timeout; {
		if err := c.SetWriteDeadline(time.Now().Add(5 * time.Millisecond)); err != nil {
			return err
		}
		n, err := c.Write(p)
		p = p[n:]
		timeout = errors.Is(err, os.ErrDeadlineExceeded)
		if err != nil && !timeout {
			return fmt.Errorf("%d bytes left: %w", len(p), err)
		}
		if timeout && n == 0 && !told {
			told = true
			close(late)
		}
	}
	return nil
}

// TestServer_HTTP2 has one connection carry requests of which one is called off and others
// are waited for by Shutdown.
func TestServer_HTTP2(t *testing.T) {
	withCertificate(t)
	h := newWaiting()
	s, addr := start(t, h.ServeHTTP, nil)
	transport := &http.Transport{
		TLSClientConfig:   &tls.Config{InsecureSkipVerify: true}, // the test's own
		ForceAttemptHTTP2: true, MaxConnsPerHost: 1,
	}
	defer transport.CloseIdleConnections()
	ask := func(ctx context.Context, body string) (string, error) {
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+addr+path,
			strings.NewReader(body))
		if err != nil {
			return "", err
		}
		res, err := transport.RoundTrip(req)
		if err != nil {
			return "", err
		}
		defer res.Body.Close()
		got, err := io.ReadAll(res.Body)
		return res.Proto + " " + string(got), err
	}
	ctx, leave := context.WithCancel(t.Context())
	gone := make(chan error, 1)
	go func() {
		_, err := ask(ctx, "x")
		gone <- err
	}()
	if r := <-h.begun; r.TLS == nil || r.ProtoMajor != 2 {
		t.Errorf("the handler sees %s, TLS %v", r.Proto, r.TLS)
	}
	leave()
	if err := <-h.ended; !errors.Is(err, context.Canceled) {
		t.Errorf("the request ended with %v", err)
	}
	if err := <-gone; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}

	var asked sync.WaitGroup
	for i := range 3 {
		asked.Go(func() {
			want := fmt.Sprintf("HTTP/2.0 done %d", i)
			if got, err := ask(t.Context(), strconv.Itoa(i)); err != nil || got != want {
				t.Errorf("got %q, %v, want %q", got, err, want)
			}
		})
	}
	for range 3 {
		<-h.begun
	}
	stopped := make(chan error, 1)
	go func() { stopped <- s.Shutdown(t.Context()) }()
	pause(t, 50*time.Millisecond)
	select {
	case err := <-stopped:
		t.Fatalf("Shutdown returned with requests in flight: %v", err)
	default:
	}
	for range 3 {
		h.free <- struct{}{}
		if err := <-h.ended; err != nil {
			t.Error(err)
		}
	}
	asked.Wait()
	if err := <-stopped; err != nil {
		t.Error(err)
	}
}
