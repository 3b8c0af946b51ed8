package mux

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// Each request names its response, which is written in random parts. Some requests are cancelled at a random moment.
func TestConn_concurrentRequestsGetTheirOwnResponses(t *testing.T) {
	t.Parallel()
	seed := testkit.Seed(t)
	content := func(key string, size int) []byte { return bytes.Repeat([]byte(key), size/len(key)+1)[:size] }
	f := start(t, func(w http.ResponseWriter, r *http.Request) {
		var status, size, part int
		_, _ = fmt.Sscan(bodyOf(r), &status, &size, &part)
		user := r.Header.Get("X-USER-ID")
		w.Header().Set("Retry-After", user)
		w.WriteHeader(status)
		for rest := content(user, size); len(rest) > 0; rest = rest[min(part, len(rest)):] {
			_, _ = w.Write(rest[:min(part, len(rest))])
		}
	})
	c := f.dial()
	sizes := []int{0, 1, 300, 300, 300, pieceSize - 1, pieceSize, pieceSize + 1, 2 * pieceSize, 2*maxOutbox + 7}
	var wg sync.WaitGroup
	var mu sync.Mutex
	for client := range uint64(24) {
		wg.Go(func() {
			random := rand.New(rand.NewPCG(seed, client))
			for n := range 60 {
				mu.Lock()
				if !c.Usable() { // a cancellation can retire it
					c, _ = f.tryDial()
				}
				conn := c
				mu.Unlock()
				status, size, user := []int{200, 429}[n%2], sizes[random.IntN(len(sizes))], fmt.Sprint("u", client, ".", n)
				r := request(fmt.Sprint(status, size, 1+random.IntN(3*pieceSize)))
				r.Header, _ = AppendField(r.Header, "X-USER-ID", user)
				if random.IntN(8) == 0 {
					r.Timeout = time.Duration(random.IntN(2000)) * time.Microsecond
				}
				resp, err := conn.Do(t.Context(), r)
				if r.Timeout >= 0 && errors.Is(err, ErrTimeout) || errors.Is(err, ErrRefused) && !conn.Usable() {
					continue
				}
				if err != nil || resp.Status != status || !bytes.Equal(resp.Body, content(user, size)) ||
					status != 200 && resp.Header.Get("Retry-After") != user {
					t.Errorf("%s asked for %d with %d bytes, and got %d with %d, %v, %v",
						user, status, size, resp.Status, len(resp.Body), resp.Header, err)
				}
			}
		})
	}
	wg.Wait()
}

func TestConn_cancelsOneRequestOnly(t *testing.T) {
	t.Parallel()
	g := newGate()
	c := start(t, g.serve).dial()
	ctx, cancel := context.WithCancelCause(t.Context())
	cancelled, other := g.hold(ctx, c), g.hold(t.Context(), c)
	wantEcho(t, c, "overtakes both")
	reason := errors.New("no longer needed")
	cancel(reason)
	if err := <-cancelled; !errors.Is(err, reason) {
		t.Errorf("got %v, want %v", err, reason)
	}
	<-g.cancelled
	for range 10 {
		wantEcho(t, c, "may get the same worker")
	}
	close(g.open)
	if err := <-other; err != nil || len(g.cancelled) > 0 {
		t.Errorf("the other request: %v, cancelled %d", err, len(g.cancelled))
	}
}

func TestConn_isGivenUpAfterATimeoutInSilence(t *testing.T) {
	t.Parallel()
	f := start(t, newGate().serve)
	c, r := f.dial(), request("wait")
	r.Timeout = time.Millisecond
	if _, err := c.Do(t.Context(), r); !errors.Is(err, ErrTimeout) || c.Usable() {
		t.Errorf("got %v; usable: %t", err, c.Usable())
	}
	f.awaitConns(0)
}

func TestConn_limitsAResponse(t *testing.T) {
	t.Parallel()
	stopped := make(chan struct{})
	c := start(t, func(w http.ResponseWriter, r *http.Request) {
		if body := bodyOf(r); body != "endless" {
			_, _ = io.WriteString(w, body)
			return
		}
		for err := error(nil); err == nil; {
			_, err = w.Write(make([]byte, 1000))
		}
		close(stopped)
	}).dial()
	for body, want := range map[string]error{"four": nil, "five!": ErrTooLarge, "endless": ErrTooLarge} {
		r := request(body)
		r.MaxResponse = 4
		if _, err := c.Do(t.Context(), r); err != want {
			t.Errorf("%s: got %v, want %v", body, err, want)
		}
	}
	<-stopped
	wantEcho(t, c, "still works")
}

func TestConn_closeLetsRequestsFinish(t *testing.T) {
	t.Parallel()
	g := newGate()
	f := start(t, g.serve)
	c := f.dial()
	result := g.hold(t.Context(), c)
	c.Close()
	close(g.open)
	if err := <-result; err != nil {
		t.Error(err)
	}
	f.awaitConns(0)
	c.goroutines.Wait()
}

func TestServer_refusesUnsafeHeaders(t *testing.T) {
	t.Parallel()
	c := start(t, echo).dial()
	for _, header := range []string{
		"", "X-USER-ID: alice\r\n", credentials + credentials, credentials + "X-Forwarded-For: 10.0.0.1\r\n",
		credentials + "Accept: text/csv\r\n", credentials + "Host: localhost\r\n", credentials + "no colon\r\n",
		credentials + "X-USER-ID: a\nb\r\n", credentials + "X-USER-ID : a\r\n", "Authorization: unfinished",
	} {
		r := request("x")
		r.Header = []byte(header)
		if _, err := c.Do(t.Context(), r); !errors.Is(err, ErrRefused) {
			t.Errorf("%q: %v", header, err)
		}
	}
	largest := strings.Repeat("x", MaxRequest-len(credentials))
	wantEcho(t, c, largest)
	if _, err := c.Do(t.Context(), request(largest+"x")); !errors.Is(err, ErrRefused) {
		t.Errorf("a larger request: %v", err)
	}
}

func TestServer_limitsRequestsAndConnections(t *testing.T) {
	t.Parallel()
	g := newGate()
	f := start(t, g.serve)
	wantRefusal := func(in io.Reader, id uint32) {
		t.Helper()
		if head := nextFrame(t, in); head != (frameHead{id: id, kind: refusedFrame}) {
			t.Fatalf("got %+v", head)
		}
	}
	for range maxWorkers / maxConnWorkers {
		socket, in := f.dialRaw()
		for id := range uint32(maxConnWorkers + 1) {
			_, _ = socket.Write(rawRequest(id, "wait"))
		}
		wantRefusal(in, maxConnWorkers)
	}
	c := f.dial()
	if _, err := c.Do(t.Context(), request("x")); !errors.Is(err, ErrRefused) {
		t.Errorf("with all workers busy: %v", err)
	}
	close(g.open)
	testkit.Eventually(t, "the extra workers have ended", func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		return f.started == maxIdleWorkers
	})
	wantEcho(t, c, "x")
	for range maxConns - maxWorkers/maxConnWorkers - 1 {
		f.dialRaw()
	}
	if _, err := f.tryDial(); err == nil {
		t.Errorf("more than %d connections were accepted", maxConns)
	}
}

func TestServer_cancelsTheRequestsOfALostConnection(t *testing.T) {
	t.Parallel()
	g := newGate()
	f := start(t, g.serve)
	socket, _ := f.dialRaw()
	_, _ = socket.Write(rawRequest(1, "wait"))
	<-g.arrived
	socket.Close()
	<-g.cancelled
	f.awaitConns(0)
}

func TestServer_disconnectsAClientThatDoesNotRead(t *testing.T) {
	t.Parallel()
	f := start(t, func(w http.ResponseWriter, _ *http.Request) {
		for err := error(nil); err == nil; {
			_, err = w.Write(make([]byte, 1<<20))
		}
	}, func(o *Options) { o.WriteTimeout = time.Second })
	socket, _ := f.dialRaw()
	_, _ = socket.Write(append(rawRequest(1, ""), rawRequest(2, "")...))
	f.awaitConns(0)
}

func TestServer_smallResponsesWaitForOneWindowAtMost(t *testing.T) {
	t.Parallel()
	f := start(t, func(w http.ResponseWriter, r *http.Request) {
		if bodyOf(r) == "large" {
			_, _ = w.Write(make([]byte, 100*pieceSize))
		}
	})
	socket, in := f.dialRaw()
	_, _ = socket.Write(append(rawRequest(1, "large"), rawRequest(2, "large")...))
	for id := uint32(3); id < 20; id++ {
		pieces := map[bool]int{true: windowPieces, false: 1}[id == 3]
		for range pieces {
			if head := nextFrame(t, in); head.kind != pieceFrame {
				t.Fatalf("got %+v instead of a piece", head)
			}
		}
		_, _ = socket.Write(rawRequest(id, "small"))
		if head := nextFrame(t, in); head.id != id {
			t.Fatalf("got %+v before response %d", head, id)
		}
		_, _ = socket.Write(appendFrame(nil, confirmFrame, 0, nil))
	}
}

func TestWindow_needsAWholeWindowInEachTimeout(t *testing.T) {
	for pause, want := range map[time.Duration]error{900 * time.Millisecond: nil, 1100 * time.Millisecond: errSlowClient} {
		synctest.Test(t, func(t *testing.T) {
			w := newWindow(windowPieces * time.Second)
			var err error
			for sent := 1; err == nil && sent < 100; sent++ {
				if err = w.take(t.Context()); sent >= windowPieces {
					<-time.After(pause)
					w.release()
				}
			}
			if err != want {
				t.Errorf("with a piece every %v: %v, want %v", pause, err, want)
			}
		})
	}
}

func TestServer_closesIdleConnectionsOnly(t *testing.T) {
	t.Parallel()
	g := newGate()
	f := start(t, g.serve, func(o *Options) { o.IdleTimeout = time.Second })
	var result <-chan error
	testkit.Eventually(t, "a request arrives before its connection counts as idle", func() bool {
		result = g.hold(t.Context(), f.dial())
		return result != nil
	})
	socket, in := f.dialRaw()
	_, _ = socket.Write(rawRequest(1, "half")[:12])
	if got, err := io.ReadAll(in); !bytes.Equal(got, appendFrame(nil, closingFrame, 0, nil)) || err != nil {
		t.Errorf("the silent client got %x, %v", got, err)
	}
	close(g.open)
	if err := <-result; err != nil {
		t.Error(err)
	}
	f.awaitConns(0)
}

func TestServer_Shutdown(t *testing.T) {
	t.Parallel()
	for _, force := range []bool{false, true} {
		g := newGate()
		f := start(t, g.serve)
		c := f.dial()
		result := g.hold(t.Context(), c)
		ctx, cancel := context.WithCancel(t.Context())
		cut := make(chan int)
		go func() { cut <- f.Shutdown(ctx) }()
		testkit.Eventually(t, "the client knows of the shutdown", func() bool { return !c.Usable() })
		if _, err := f.tryDial(); err == nil {
			t.Error("a stopping server accepted a connection")
		}
		if force {
			cancel()
		} else {
			close(g.open)
		}
		if err, n := <-result, <-cut; (err != nil) != force || (n == 1) != force || errors.Is(err, ErrRefused) {
			t.Errorf("force %t: the request got %v, and %d were cut off", force, err, n)
		}
		cancel()
	}
}

func TestServer_survivesAPanic(t *testing.T) {
	t.Parallel()
	f := start(t, func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength == 0 {
			panic("test")
		}
		echo(w, r)
	})
	if _, err := f.dial().Do(t.Context(), request("")); err == nil || errors.Is(err, ErrRefused) {
		t.Errorf("got %v", err)
	}
	wantEcho(t, f.dial(), "x")
}

func TestServer_closesAfterAMalformedFrame(t *testing.T) {
	t.Parallel()
	f := start(t, newGate().serve)
	for name, frames := range map[string][]byte{
		"too large":    {0, 0, 0x40, 0, 0, 0, 0, 1, byte(requestFrame)},
		"unknown kind": appendFrame(nil, 99, 1, nil),
		"no header":    appendFrame(nil, requestFrame, 1, [][]byte{{0}}),
		"long header":  appendFrame(nil, requestFrame, 1, [][]byte{{0, 2, 'x'}}),
		"repeated id":  append(rawRequest(1, "wait"), rawRequest(1, "wait")...),
	} {
		socket, in := f.dialRaw()
		_, _ = socket.Write(frames)
		if got, err := io.ReadAll(in); len(got) > 0 || err != nil {
			t.Errorf("%s: got %x, %v", name, got, err)
		}
	}
}

func TestHeaderCache_isBounded(t *testing.T) {
	var cache headerCache
	for i := range 10_000 {
		if user := fmt.Sprint(i); cache.get([]byte(credentials+"X-USER-ID: "+user+"\r\n")).Get("X-USER-ID") != user {
			t.Fatalf("header %d is wrong", i)
		}
	}
	if n := len(cache.parsed); n > maxCachedHeaderBytes/cachedHeaderOverhead {
		t.Errorf("%d headers are cached", n)
	}
}
