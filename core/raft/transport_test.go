package raft_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"

	certs "github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/raft"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

// received is what came to the transport of a node.
type received struct {
	raftio.ITransport
	batches chan raftpb.MessageBatch
	chunks  chan raftpb.Chunk
}

func newReceiver(t testing.TB, address string, secure raft.TLS) *received {
	t.Helper()
	return startReceiver(t.Context(), t, address, secure)
}

func startReceiver(ctx context.Context, t testing.TB, address string, secure raft.TLS) *received {
	t.Helper()
	r := &received{batches: make(chan raftpb.MessageBatch, 16), chunks: make(chan raftpb.Chunk, 16)}
	f := raft.Wire(ctx, secure, slog.New(slog.DiscardHandler))
	r.ITransport = f.Create(config.NodeHostConfig{RaftAddress: address, RTTMillisecond: 100},
		func(b raftpb.MessageBatch) { r.batches <- b },
		func(c raftpb.Chunk) bool { r.chunks <- c; return c.ChunkId != 99 })
	check(t, r.Start())
	t.Cleanup(func() { check(t, r.Close()) })
	return r
}

func batchOf(size int) raftpb.MessageBatch {
	cmd := bytes.Repeat([]byte("x"), size)
	return raftpb.MessageBatch{SourceAddress: "node 1", Requests: []raftpb.Message{{
		Type: raftpb.Replicate, To: 2, From: 1, ShardID: 7, LogIndex: 41,
		Entries: []raftpb.Entry{{Index: 42, Term: 3, Cmd: cmd}},
	}}}
}

func TestTransport(t *testing.T) {
	t.Parallel()
	one, err := certs.FromSecret("a secret of all nodes", 1, "::1", time.Now())
	check(t, err)
	two, err := certs.FromSecret("a secret of all nodes", 2, "::1", time.Now())
	check(t, err)
	for _, tt := range []struct {
		name, listen string
		from, to     raft.TLS
	}{
		{"without TLS", "127.0.0.1:0", raft.TLS{}, raft.TLS{}},
		{"over IPv6 with TLS", "[::1]:0",
			raft.TLS{Server: one.Server(), Client: one.ClientAt},
			raft.TLS{Server: two.Server(), Client: two.ClientAt}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			free, err := net.Listen("tcp", tt.listen)
			if err != nil {
				t.Skip("this machine has no such address:", err)
			}
			address := free.Addr().String()
			check(t, free.Close())
			to := newReceiver(t, address, tt.to)
			from := newReceiver(t, testkit.FreeAddress(t), tt.from)

			c, err := from.GetConnection(t.Context(), address)
			check(t, err)
			defer c.Close()
			for _, size := range []int{0, 300, 5 << 20, 10} { // more than a buffer keeps, and less again
				check(t, c.SendMessageBatch(batchOf(size)))
				got := <-to.batches
				if e := got.Requests[0].Entries[0]; got.SourceAddress != "node 1" || e.Index != 42 || len(e.Cmd) != size {
					t.Errorf("got index %d with %d bytes from %q, want 42 with %d", e.Index, len(e.Cmd),
						got.SourceAddress, size)
				}
			}
			s, err := from.GetSnapshotConnection(t.Context(), address)
			check(t, err)
			for i := range uint64(3) {
				check(t, s.SendChunk(raftpb.Chunk{ChunkId: i, Data: bytes.Repeat([]byte("y"), 2<<20)}))
			}
			s.Close()
			if len(to.chunks) != 3 {
				t.Fatalf("%d pieces of a snapshot had come when the connection was closed", len(to.chunks))
			}
			for i := range uint64(3) {
				if got := <-to.chunks; got.ChunkId != i || len(got.Data) != 2<<20 {
					t.Errorf("got piece %d with %d bytes", got.ChunkId, len(got.Data))
				}
			}
		})
	}
}

// TestTransport_WhatIsWrongEndsTheConnection sends what no node sends.
func TestTransport_WhatIsWrongEndsTheConnection(t *testing.T) {
	t.Parallel()
	address := testkit.FreeAddress(t)
	to := newReceiver(t, address, raft.TLS{})
	last := raftpb.Chunk{ChunkId: 99}
	raw, err := last.Marshal()
	check(t, err)
	for name, sent := range map[string][]byte{
		"another protocol":                 []byte("GET / HTTP/1.1\r\nHost: node\r\n\r\n"),
		"another version":                  []byte("KALAMRFT\x02\x01\x00\x00\x00\x00"),
		"a kind that is unknown":           frame(9, nil),
		"more than a frame may have":       append(frame(1, nil)[:len(raft.WireMagic)+1], 0xff, 0xff, 0xff, 0xff),
		"messages that do not read":        frame(1, []byte("\xff\xff\xff")),
		"a piece that does not read":       frame(2, []byte("\xff\xff\xff")),
		"a piece that the library refuses": frame(2, raw),
	} {
		t.Run(name, func(t *testing.T) {
			c, err := net.Dial("tcp", address)
			check(t, err)
			defer c.Close()
			_, err = c.Write(sent)
			check(t, err)
			check(t, c.SetReadDeadline(time.Now().Add(timelimit.Patience)))
			if n, err := c.Read(make([]byte, 1)); n != 0 || isTimeout(err) {
				t.Errorf("it is still open: %d, %v", n, err)
			}
		})
	}
	from := newReceiver(t, testkit.FreeAddress(t), raft.TLS{})
	c, err := from.GetConnection(t.Context(), address)
	check(t, err)
	defer c.Close()
	check(t, c.SendMessageBatch(batchOf(1)))
	<-to.batches // the others go on
}

func isTimeout(err error) bool {
	timeout, ok := err.(net.Error)
	return ok && timeout.Timeout()
}

// frame is the begin of a connection with one frame.
func frame(kind byte, payload []byte) []byte {
	b := append([]byte(raft.WireMagic), kind)
	return append(binary.BigEndian.AppendUint32(b, uint32(len(payload))), payload...)
}

func TestTransport_AStrangerIsRefused(t *testing.T) {
	t.Parallel()
	two, err := certs.FromSecret("a secret of all nodes", 2, "127.0.0.1", time.Now())
	check(t, err)
	address := testkit.FreeAddress(t)
	newReceiver(t, address, raft.TLS{Server: two.Server(), Client: two.ClientAt})
	c, err := tls.Dial("tcp", address, &tls.Config{InsecureSkipVerify: true})
	if err == nil { // TLS 1.3 tells it with the first read
		defer c.Close()
		_, err = io.ReadAll(c)
	}
	if err == nil {
		t.Error("a connection without a certificate was taken")
	}
}

// TestTransport_AWriteEndsWithItsContext sends to a node that reads nothing.
func TestTransport_AWriteEndsWithItsContext(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	defer l.Close()
	from := newReceiver(t, testkit.FreeAddress(t), raft.TLS{})
	ctx, cancel := context.WithCancel(t.Context())
	c, err := from.GetConnection(ctx, l.Addr().String())
	check(t, err)
	defer c.Close()
	sent := make(chan error, 1)
	go func() {
		var err error
		for err == nil {
			err = c.SendMessageBatch(batchOf(1 << 20))
		}
		sent <- err
	}()
	cancel()
	if err := <-sent; isTimeout(err) {
		t.Errorf("the write ended by its own time: %v", err)
	}
}

// TestTransport_ASlowLinkGetsOn sends as much as the library does at a time over a link that
// takes longer for it than a node may be silent.
func TestTransport_ASlowLinkGetsOn(t *testing.T) {
	t.Parallel()
	const size, rate = 28 << 20, 4 << 20
	address := testkit.FreeAddress(t)
	to := newReceiver(t, address, raft.TLS{})
	link, err := blackbox.NewProxy("http://" + address)
	check(t, err)
	defer link.Close()
	link.Slow(rate)
	from := newReceiver(t, testkit.FreeAddress(t), raft.TLS{})
	c, err := from.GetConnection(t.Context(), strings.TrimPrefix(link.URL, "http://"))
	check(t, err)
	defer c.Close()
	check(t, c.SendMessageBatch(batchOf(size)))
	if got := <-to.batches; len(got.Requests[0].Entries[0].Cmd) != size {
		t.Errorf("%d bytes have come, want %d", len(got.Requests[0].Entries[0].Cmd), size)
	}
}

// FuzzTransport gives arbitrary bytes to a node as what another one sends.
func FuzzTransport(f *testing.F) {
	batch, chunk := batchOf(3), raftpb.Chunk{ChunkId: 1, Data: []byte("abc")}
	for kind, m := range map[byte]raftpb.Marshaler{1: &batch, 2: &chunk} {
		raw := make([]byte, 1000)
		n, err := m.MarshalTo(raw)
		check(f, err)
		f.Add(frame(kind, raw[:n])[len(raft.WireMagic):])
		f.Add(frame(kind, raw[:n/2])[len(raft.WireMagic):])
	}
	f.Add([]byte{3, 0, 0, 0, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		err := raft.ReadWire(b)
		if err == nil {
			t.Error("a connection ended without a word")
		}
	})
}
