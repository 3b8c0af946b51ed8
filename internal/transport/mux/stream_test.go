package mux

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// pausable is the server's socket. While it is paused, it neither delivers nor sends anything.
type pausable struct {
	net.Conn
	resumed atomic.Pointer[chan struct{}]
	written atomic.Int64
}

func (p *pausable) pause() (resume func()) {
	resumed := make(chan struct{})
	p.resumed.Store(&resumed)
	return func() { close(resumed) }
}

func (p *pausable) wait() {
	if resumed := p.resumed.Load(); resumed != nil {
		<-*resumed
	}
}

func (p *pausable) Read(b []byte) (int, error) {
	n, err := p.Conn.Read(b)
	p.wait()
	return n, err
}

func (p *pausable) Write(b []byte) (int, error) {
	p.wait()
	p.written.Add(int64(len(b)))
	return p.Conn.Write(b)
}

type streamPair struct {
	*StreamConn
	server *StreamServer
	socket *pausable
}

func newStreamPair(t *testing.T, h StreamHandler) *streamPair {
	ours, theirs := net.Pipe()
	p := &streamPair{
		StreamConn: newStreamConn(ours, bufio.NewReader(ours)), socket: &pausable{Conn: theirs},
		server: NewStreamServer(context.Background(), h, slog.New(slog.DiscardHandler)),
	}
	p.server.accept(p.socket)
	t.Cleanup(func() {
		p.server.Shutdown(t.Context()) // which has ended
		p.Close()
	})
	return p
}

type outcome struct {
	messages []string
	err      error
}

func (p *streamPair) start(ctx context.Context, request string, lasting bool) <-chan outcome {
	done := make(chan outcome, 1)
	go func() {
		var o outcome
		o.err = p.Call(ctx, []byte(request), lasting, func(m []byte) error {
			o.messages = append(o.messages, string(m))
			return nil
		})
		done <- o
	}()
	return done
}

// untilCancelled sends its request, and ends with its context unless the request is "quick".
func untilCancelled(running *atomic.Int32) StreamHandler {
	return func(ctx context.Context, request []byte, s *Stream) []byte {
		running.Add(1)
		defer running.Add(-1)
		if s.Send(request) == nil && string(request) != "quick" {
			<-ctx.Done()
		}
		return nil
	}
}

func TestStreams_deliverTheirOwnMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		messagesOf := func(request string) (all []string) {
			for i, size := range []int{1, pieceSize, pieceSize + 1, 40, 20 * pieceSize, 3 * pieceSize} {
				all = append(all, strings.Repeat(request[i%2:][:1], size))
			}
			for i := range 3 * repeatSlots {
				all = slices.Insert(all, 1, fmt.Sprint(request[:1], i), "the same for all")
			}
			return all
		}
		p := newStreamPair(t, func(_ context.Context, request []byte, s *Stream) []byte {
			all := messagesOf(string(request))
			for _, m := range all[:len(all)-1] {
				if err := s.Send([]byte(m)); err != nil {
					t.Error(err)
				}
			}
			return []byte(all[len(all)-1])
		})
		var wg sync.WaitGroup
		for i := 10; i < 40; i++ {
			wg.Go(func() {
				request := fmt.Sprint(i)
				if got := <-p.start(t.Context(), request, i%2 == 0); got.err != nil ||
					!slices.Equal(got.messages, messagesOf(request)) {
					t.Errorf("stream %d got %d messages, or wrong ones: %v", i, len(got.messages), got.err)
				}
			})
		}
		wg.Wait()
	})
}

func TestStreams_sendACommonMessageOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		message := bytes.Repeat([]byte("x"), 10_000)
		p := newStreamPair(t, func(_ context.Context, _ []byte, s *Stream) []byte {
			_ = s.Send(message)
			return nil
		})
		for range 100 {
			if got := <-p.start(t.Context(), "", true); got.err != nil || got.messages[0] != string(message) {
				t.Fatal("a wrong message arrived:", got.err)
			}
		}
		if n := p.socket.written.Load(); n > 2*int64(len(message)) {
			t.Errorf("%d bytes were sent", n)
		}
	})
}

func TestStreams_slowCallerHoldsUpOnlyItself(t *testing.T) {
	for _, lasting := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			var sent atomic.Int64
			p := newStreamPair(t, func(_ context.Context, request []byte, s *Stream) []byte {
				for len(request) == 0 && s.Send(make([]byte, 1000)) == nil {
					sent.Add(1000)
				}
				return request
			})
			release, done := make(chan struct{}), make(chan error)
			errEnough := errors.New("enough")
			go func() {
				done <- p.Call(t.Context(), nil, lasting, func([]byte) error {
					if <-release; sent.Load() > 4<<20 {
						return errEnough
					}
					return nil
				})
			}()
			<-time.After(takeTimeout + time.Minute)
			if n := int(sent.Load()); n > windowOf(lasting) || n < windowOf(lasting)/2 {
				t.Errorf("%d bytes were sent to a caller that takes none", n)
			}
			if got := <-p.start(t.Context(), "other", false); got.err != nil || got.messages[0] != "other" {
				t.Errorf("another stream got %+v", got)
			}
			close(release)
			want := errAborted
			if lasting {
				want = errEnough
			}
			if err := <-done; !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		})
	}
}

func TestStreams_cancel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running atomic.Int32
		p := newStreamPair(t, untilCancelled(&running))
		ctx, cancel := context.WithCancel(t.Context())
		done := p.start(ctx, "long", false)
		<-time.After(time.Hour) // heartbeats keep it open
		if running.Load() != 1 {
			t.Fatal("the handler is not running")
		}
		cancel()
		if got := <-done; !errors.Is(got.err, context.Canceled) || errors.Is(got.err, ErrNotSent) {
			t.Errorf("a cancelled stream: %v", got.err)
		}
		if got := <-p.start(ctx, "long", false); !errors.Is(got.err, ErrNotSent) {
			t.Errorf("a stream that was cancelled before: %v", got.err)
		}
		if synctest.Wait(); running.Load() != 0 || !p.Usable() {
			t.Errorf("%d handlers are running, usable: %t", running.Load(), p.Usable())
		}
	})
}

func TestStreams_pausedServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running atomic.Int32
		p := newStreamPair(t, untilCancelled(&running))
		before := p.start(t.Context(), "long", true)
		<-time.After(heartbeatInterval + time.Millisecond)

		resume := p.socket.pause()
		<-time.After(3 * time.Second)
		waiting := p.start(t.Context(), "quick", false)
		synctest.Wait()
		resume()
		if got := <-waiting; got.err != nil {
			t.Errorf("after a short pause: %v", got.err)
		}

		resume, paused := p.socket.pause(), time.Now()
		<-time.After(3 * time.Second)
		if got := <-p.start(t.Context(), "quick", false); !errors.Is(got.err, ErrNotSent) {
			t.Errorf("a stream to a server that was already silent: %v", got.err)
		}
		got := <-before
		if took := time.Since(paused); !errors.Is(got.err, errSilent) || errors.Is(got.err, ErrNotSent) ||
			took < 5*time.Second || took > 6*time.Second {
			t.Errorf("a running stream ended after %s with %v", took, got.err)
		}
		resume()
		if synctest.Wait(); running.Load() != 0 || p.Usable() {
			t.Errorf("%d handlers are running, usable: %t", running.Load(), p.Usable())
		}
	})
}

func TestStreamServer_dropsASilentClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running atomic.Int32
		s := NewStreamServer(t.Context(), untilCancelled(&running), slog.New(slog.DiscardHandler))
		defer s.Shutdown(t.Context())
		ours, theirs := net.Pipe()
		s.accept(theirs)
		go func() { _, _ = new(bytes.Buffer).ReadFrom(ours) }()
		if _, err := ours.Write(appendFrame(nil, openLastingFrame, 1, [][]byte{{1}})); err != nil {
			t.Fatal(err)
		}
		for _, want := range []int32{1, 0} {
			if <-time.After(20 * time.Second); running.Load() != want {
				t.Errorf("%d handlers are running, want %d", running.Load(), want)
			}
		}
	})
}

func TestStreamServer_Shutdown(t *testing.T) {
	for _, cuts := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			release := make(chan struct{})
			p := newStreamPair(t, func(ctx context.Context, request []byte, _ *Stream) []byte {
				select {
				case <-release:
				case <-ctx.Done():
				}
				return request
			})
			running := p.start(t.Context(), "running", false)
			synctest.Wait()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			var wg sync.WaitGroup
			wg.Go(func() { p.server.Shutdown(ctx) })
			<-time.After(time.Minute / 2)
			if got := <-p.start(t.Context(), "late", false); !errors.Is(got.err, ErrRefused) {
				t.Errorf("a stream during the shutdown: %+v", got)
			}
			if !cuts {
				close(release)
			}
			wg.Wait()
			got := <-running
			if (got.err != nil) != cuts || (len(got.messages) == 0) != cuts || errors.Is(got.err, ErrRefused) {
				t.Errorf("cut off: %t, but the running stream got %+v", cuts, got)
			}
		})
	}
}

func TestStreams_panicEndsOnlyItsStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newStreamPair(t, func(_ context.Context, request []byte, _ *Stream) []byte { return []byte{request[0]} })
		if got := <-p.start(t.Context(), "", false); !errors.Is(got.err, errAborted) {
			t.Errorf("got %+v", got)
		}
		if got := <-p.start(t.Context(), "x", false); got.err != nil {
			t.Errorf("the next stream: %v", got.err)
		}
	})
}

func FuzzStreamServer(f *testing.F) {
	open := appendFrame(nil, openFrame, 1, [][]byte{[]byte("x")})
	f.Add(slices.Concat(open, appendFrame(nil, confirmFrame, 1, nil), appendFrame(nil, cancelFrame, 1, nil)))
	f.Add(slices.Concat(appendFrame(nil, openLastingFrame, 1, [][]byte{{1}}), open))
	f.Fuzz(func(t *testing.T, input []byte) {
		var running atomic.Int32
		s := NewStreamServer(context.Background(), untilCancelled(&running), slog.New(slog.DiscardHandler))
		socket := feed(t, input, false)
		c := &streamServerConn{server: s, link: newLink(socket, bufio.NewReader(socket)), streams: map[uint32]*Stream{}}
		c.serve()
		if s.Shutdown(t.Context()); len(c.streams) > 0 || running.Load() > 0 {
			t.Errorf("%d streams outlived their connection", len(c.streams))
		}
	})
}

func FuzzStreamConn(f *testing.F) {
	frame := func(kind frameKind, payload string) []byte {
		return appendFrame(nil, kind, 1, [][]byte{[]byte(payload)})
	}
	f.Add(slices.Concat(frame(pieceFrame, "a"), frame(messageFrame, "b"), frame(endFrame, "c")))
	f.Add(slices.Concat(frame(keepFrame, "\x03a"), frame(repeatFrame, "\x03"), frame(repeatFrame, "\xff")))
	f.Add(slices.Concat(frame(heartbeatFrame, ""), frame(closingFrame, ""), frame(refusedFrame, "")))
	f.Fuzz(func(t *testing.T, input []byte) {
		socket := feed(t, input, true)
		c := newStreamConn(socket, bufio.NewReader(socket))
		defer c.Close()
		_ = c.Call(t.Context(), []byte("x"), true, func(m []byte) error {
			if len(m) == 0 || len(m) > len(input)*len(input) {
				t.Errorf("a message of %d bytes", len(m))
			}
			return nil
		})
	})
}
