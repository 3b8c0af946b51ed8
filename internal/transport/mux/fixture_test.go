package mux

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

const credentials = "Authorization: Bearer x\r\n"

type fixture struct {
	*Server
	t    testing.TB
	http *httptest.Server
}

func start(t testing.TB, handler http.HandlerFunc, change ...func(*Options)) *fixture {
	t.Helper()
	opts := Options{Handler: handler, WriteTimeout: time.Minute, Logger: slog.New(slog.DiscardHandler)}
	for _, f := range change {
		f(&opts)
	}
	f := &fixture{Server: NewServer(context.Background(), opts), t: t}
	f.http = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := f.Upgrade(w, r); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
		}
	}))
	t.Cleanup(func() {
		f.http.Close()
		f.Shutdown(t.Context()) // which has ended
	})
	return f
}

func (f *fixture) dialTCP(ctx context.Context) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", f.http.Listener.Addr().String())
}

func (f *fixture) tryDial() (*Conn, error) {
	c, err := Dial(f.t.Context(), f.http.URL, f.dialTCP)
	if err == nil {
		f.t.Cleanup(c.Close)
	}
	return c, err
}

func (f *fixture) dial() *Conn {
	f.t.Helper()
	c, err := f.tryDial()
	if err != nil {
		f.t.Fatal(err)
	}
	return c
}

// dialRaw returns an upgraded socket, for a client that breaks the rules.
func (f *fixture) dialRaw() (net.Conn, *bufio.Reader) {
	f.t.Helper()
	socket, err := f.dialTCP(f.t.Context())
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { socket.Close() })
	in, err := handshake(socket, f.http.URL, Protocol)
	if err == nil {
		err = socket.SetDeadline(time.Now().Add(timelimit.Patience))
	}
	if err != nil {
		f.t.Fatal(err)
	}
	return socket, in
}

func (f *fixture) awaitConns(n int) {
	f.t.Helper()
	testkit.Eventually(f.t, "the server has the expected number of connections", func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		return len(f.conns) == n
	})
}

func request(body string) *Request {
	return &Request{Header: []byte(credentials), Body: []byte(body), Timeout: -1, MaxResponse: 1 << 30}
}

func rawRequest(id uint32, body string) []byte {
	size := binary.BigEndian.AppendUint16(nil, uint16(len(credentials)))
	return appendFrame(nil, requestFrame, id, [][]byte{size, []byte(credentials), []byte(body)})
}

// nextFrame reads a frame and drops its payload.
func nextFrame(t *testing.T, in io.Reader) frameHead {
	t.Helper()
	b := make([]byte, frameHeadSize)
	_, err := io.ReadFull(in, b)
	if err == nil {
		_, err = io.CopyN(io.Discard, in, parseFrameHead(b).size)
	}
	if err != nil {
		t.Fatal(err)
	}
	return parseFrameHead(b)
}

func bodyOf(r *http.Request) string {
	body, _ := io.ReadAll(r.Body)
	return string(body)
}

func echo(w http.ResponseWriter, r *http.Request) { _, _ = io.Copy(w, r.Body) }

func wantEcho(t testing.TB, c *Conn, body string) {
	t.Helper()
	if resp, err := c.Do(t.Context(), request(body)); err != nil || resp.Status != http.StatusOK || string(resp.Body) != body {
		t.Errorf("the echo of %q is %d %q, %v", body, resp.Status, resp.Body, err)
	}
}

// gate is a handler that holds requests for "wait" until they are cancelled or the gate opens.
type gate struct{ arrived, cancelled, open chan struct{} }

func newGate() *gate {
	return &gate{make(chan struct{}, maxWorkers), make(chan struct{}, maxWorkers), make(chan struct{})}
}

func (g *gate) serve(w http.ResponseWriter, r *http.Request) {
	body := bodyOf(r)
	if body == "wait" {
		g.arrived <- struct{}{}
		select {
		case <-g.open:
		case <-r.Context().Done():
			g.cancelled <- struct{}{}
		}
	} else if r.Context().Err() != nil {
		body = "cancelled in place of another request"
	}
	_, _ = io.WriteString(w, body)
}

// hold sends a request that has arrived at the gate when hold returns. It returns nil if the request failed before.
func (g *gate) hold(ctx context.Context, c *Conn) <-chan error {
	result := make(chan error, 1)
	go func() {
		_, err := c.Do(ctx, request("wait"))
		result <- err
	}()
	select {
	case <-g.arrived:
		return result
	case <-result:
		return nil
	}
}
