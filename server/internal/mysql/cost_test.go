//go:build !race

package mysql_test

import (
	"bytes"
	"io"
	"math"
	"net"
	"runtime"
	"testing"
)

// The server runs in this process, so the test is not parallel, and its client allocates nothing.
func TestServer_preparedPointSelectAllocatesLittle(t *testing.T) {
	const maxAllocations, maxBytes = 42, 6800 // 37 and 5,960 were measured, with the memory engine
	c := root(t, start(t))
	c.exec("INSERT INTO chat.messages (id, body) VALUES (7, 'hello')")
	id := c.prepare("SELECT body FROM chat.messages WHERE id = ?")
	command := execute + id + noCursor + "\x00\x01\x03\x00" + "\x07\x00\x00\x00" // the INT 7
	request := append([]byte{byte(len(command)), 0, 0, 0}, command...)

	var answer bytes.Buffer
	socket := c.net
	c.net = recordingConn{socket, &answer}
	rows, last := c.rows(c.command(command))
	if c.want(last, 0); len(rows) != 1 || !bytes.HasSuffix(rows[0], []byte("hello")) {
		t.Fatalf("got the rows %q", rows)
	}

	// Background work only adds to the counts, so the best round is the true one.
	const statements = 200
	allocations, size := uint64(math.MaxUint64), uint64(math.MaxUint64)
	got := make([]byte, answer.Len())
	for range 10 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for range statements {
			if _, err := socket.Write(request); err != nil {
				t.Fatal(err)
			}
			if _, err := io.ReadFull(socket, got); err != nil || !bytes.Equal(got, answer.Bytes()) {
				t.Fatalf("got %q, %v; want %q", got, err, answer.Bytes())
			}
		}
		runtime.ReadMemStats(&after)
		allocations = min(allocations, (after.Mallocs-before.Mallocs)/statements)
		size = min(size, (after.TotalAlloc-before.TotalAlloc)/statements)
	}
	t.Logf("%d allocations, %d bytes", allocations, size)
	if allocations > maxAllocations || size > maxBytes {
		t.Errorf("a statement makes %d allocations of %d bytes in all; the budget is %d and %d",
			allocations, size, maxAllocations, maxBytes)
	}
}

// recordingConn copies what is read from a connection.
type recordingConn struct {
	net.Conn
	copy io.Writer
}

func (c recordingConn) Read(b []byte) (int, error) { return io.TeeReader(c.Conn, c.copy).Read(b) }
