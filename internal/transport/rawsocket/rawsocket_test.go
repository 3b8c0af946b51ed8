package rawsocket_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/transport/rawsocket"
)

func pair(t *testing.T) (client, server net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if client, err = net.Dial("tcp", l.Addr().String()); err == nil {
		server, err = l.Accept()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = client.Close(), server.Close() })
	return rawsocket.Wrap(client), rawsocket.Wrap(server)
}

func TestWrap_transfersMoreThanTheBuffersHold(t *testing.T) {
	client, server := pair(t)
	sent := make([]byte, 24<<20)
	rand.Read(sent)
	failed := make(chan error, 1)
	go func() {
		var err error
		for rest, size := sent, 0; len(rest) > 0 && err == nil; size = (size + 9973) % 100_000 {
			var n int
			n, err = client.Write(rest[:min(size, len(rest))])
			rest = rest[n:]
		}
		failed <- errors.Join(err, client.Close())
	}()
	got, err := io.ReadAll(server)
	if err = errors.Join(err, <-failed); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("got %d of %d bytes, or other ones: %v", len(got), len(sent), err)
	}
}

func TestWrap_failsLikePackageNet(t *testing.T) {
	client, server := pair(t)
	check := func(op string, err, want error) {
		t.Helper()
		if e, ok := errors.AsType[*net.OpError](err); !ok || e.Op != op || want != nil && !errors.Is(e.Err, want) {
			t.Errorf("%s: got %#v, want %v", op, err, want)
		}
	}
	buffer := make([]byte, 50_000)
	if err := client.SetDeadline(time.Now().Add(50 * time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	var err error
	for err == nil { // until the socket is full
		_, err = client.Write(buffer)
	}
	check("write", err, os.ErrDeadlineExceeded)
	_, err = client.Read(buffer)
	check("read", err, os.ErrDeadlineExceeded)

	if err := errors.Join(client.SetDeadline(time.Time{}), server.Close()); err != nil { // unread data resets it
		t.Fatal(err)
	}
	_, err = client.Read(buffer)
	check("read", err, nil)
	_, err = server.Read(buffer)
	check("read", err, net.ErrClosed)
}
