package mux

import (
	"bufio"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"
)

// feed returns a socket whose peer reads a byte if awaitByte is set, sends input and closes.
func feed(t *testing.T, input []byte, awaitByte bool) net.Conn {
	ours, theirs := net.Pipe()
	var wg sync.WaitGroup
	wg.Go(func() {
		if awaitByte {
			_, _ = theirs.Read(make([]byte, 1))
		}
		wg.Go(func() { _, _ = io.Copy(io.Discard, theirs) })
		_, _ = theirs.Write(input)
		theirs.Close()
	})
	t.Cleanup(wg.Wait)
	return ours
}

func FuzzServer(f *testing.F) {
	f.Add(append(rawRequest(1, "x"), appendFrame(nil, cancelFrame, 1, nil)...))
	f.Add(append(rawRequest(1, ""), rawRequest(2, "y")[:20]...))
	f.Fuzz(func(t *testing.T, input []byte) {
		s := NewServer(context.Background(), Options{Logger: slog.New(slog.DiscardHandler),
			Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if !allowed(r.Header) || r.ContentLength > MaxRequest {
					t.Errorf("the handler got %d bytes with %v", r.ContentLength, r.Header)
				}
				echo(w, r)
			})})
		socket := feed(t, input, false)
		c := &serverConn{server: s, running: make(map[uint32]*worker), in: bufio.NewReaderSize(socket, frameHeadSize+2+MaxRequest)}
		c.open(newOutbox(socket, time.Minute))
		c.serve()
		if cut := s.Shutdown(t.Context()); cut > 0 || len(c.running) > 0 {
			t.Errorf("%d requests outlived their connection", len(c.running))
		}
	})
}

func FuzzConn(f *testing.F) {
	response := appendFrame(nil, responseFrame, 1, [][]byte{{1, 0xAD, 0, 6}, []byte("A: b\r\nbody")})
	f.Add(response)
	f.Add(append(appendFrame(nil, pieceFrame, 1, [][]byte{[]byte("piece")}), response...))
	f.Add(append(appendFrame(nil, closingFrame, 0, nil), appendFrame(nil, refusedFrame, 1, nil)...))
	f.Add([]byte{0xFF, 0xFF, 0xFF, 0xFF, 0, 0, 0, 1, byte(pieceFrame)})
	f.Fuzz(func(t *testing.T, input []byte) {
		socket := feed(t, input, true)
		c, r := newConn(socket, bufio.NewReaderSize(socket, clientBuffer)), request("x")
		defer c.Close()
		r.MaxResponse = 20
		if resp, err := c.Do(t.Context(), r); int64(len(resp.Body)) > r.MaxResponse || err != nil && resp.Status != 0 {
			t.Errorf("got %+v, %v", resp, err)
		}
	})
}
