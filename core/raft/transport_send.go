package raft

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/kalamdb/kalamdb-go/internal/transport/nodenet"
)

// GetConnection returns a stream of messages to a node. dragonboat opens several
// streams to each node, which share one connection.
func (t *transport) GetConnection(ctx context.Context, target string) (raftio.IConnection, error) {
	if c := t.acquireLink(target, nil); c != nil {
		return stream{t, target, c}, nil
	}
	report := func(err error) {
		if ctx.Err() == nil {
			t.report(target, err)
		}
	}
	made, err := t.dial(ctx, target)
	c := t.acquireLink(target, made) // another stream may have connected meanwhile
	switch {
	case c == nil:
		report(err)
		return nil, err
	case c == made:
		c.start(nil, report)
		c.goroutines.Go(func() { c.sendHeld(t.tick / holdsPerTick) })
	case made != nil:
		made.close()
	}
	return stream{t, target, c}, nil
}

// acquireLink returns the working connection to target, and counts the caller as a
// user. If there is none, it registers and returns made, which may be nil.
func (t *transport) acquireLink(target string, made *connection) *connection {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.links[target]
	switch {
	case c != nil && !c.broken():
	case made == nil:
		return nil
	default:
		c = made
		t.links[target] = c
	}
	c.users++
	return c
}

// stream is one of dragonboat's message streams to a node, on a shared connection.
type stream struct {
	t      *transport
	target string
	c      *connection
}

// SendMessageBatch may return before the batch is written, if it has only idle heartbeats or
// another stream is writing. A later call then returns any write error. That is safe because Raft
// resends unacknowledged messages.
func (s stream) SendMessageBatch(batch raftpb.MessageBatch) error {
	if s.c.hold(batch) {
		return nil
	}
	return s.c.send(wireMessages, &batch, batch.SizeUpperLimit())
}

func (s stream) Close() {
	s.t.mu.Lock()
	s.c.users--
	last := s.c.users == 0
	if last && s.t.links[s.target] == s.c {
		delete(s.t.links, s.target)
	}
	s.t.mu.Unlock()
	if last {
		s.c.close()
	}
}

func (t *transport) GetSnapshotConnection(
	ctx context.Context, target string,
) (raftio.ISnapshotConnection, error) {
	c, err := t.dial(ctx, target)
	if err != nil {
		return nil, err
	}
	// Giving up on a silent connection restarts the snapshot, which only helps if the node is
	// reachable. So tolerate silence while the connection for messages is down too.
	c.start(func() bool { return !t.isConnected(target) }, func(error) {})
	return snapshotConnection{c}, nil
}

// dial connects to a node. The connection ends with ctx.
func (t *transport) dial(ctx context.Context, target string) (*connection, error) {
	host, _, err := net.SplitHostPort(target)
	if err != nil {
		return nil, err
	}
	socket, err := nodenet.Dial(ctx, nodenet.From(t.life), target)
	if err != nil {
		return nil, err
	}
	c := &connection{
		Conn: socket, socket: socket, timeout: nodenet.PauseLimit, ended: make(chan struct{}),
		out: []byte(wireMagic), holding: make(chan struct{}, 1),
	}
	if t.tls.Client != nil {
		within, cancel := context.WithTimeout(ctx, handshakeTimeout)
		defer cancel()
		secure := tls.Client(socket, offerHeartbeats(t.tls.Client(host)))
		if err := secure.HandshakeContext(within); err != nil {
			socket.Close()
			return nil, err
		}
		c.Conn = secure
	}
	if c.heartbeats = hasHeartbeats(c.Conn); c.heartbeats {
		c.timeout = stallTimeout
	}
	c.written.L = &c.mu
	c.stop = context.AfterFunc(ctx, func() { _ = socket.Close() }) // interrupts a write
	return c, nil
}

// connection sends frames to one node. Concurrent senders share a buffer, which one of them writes.
type connection struct {
	net.Conn
	socket     *nodenet.Conn // the TCP connection under TLS
	heartbeats bool          // both ends have agreed to send keep-alive frames
	timeout    time.Duration // for one write, or for the receiver to finish a snapshot
	ended      chan struct{} // closed when the reading goroutine has ended
	goroutines sync.WaitGroup
	stop       func() bool
	users      int // streams that share it; guarded by transport.mu

	mu      sync.Mutex
	written sync.Cond           // broadcast after each write
	out     []byte              // frames that wait to be written
	spare   []byte              // an empty buffer that replaces out during a write
	held    raftpb.MessageBatch // idle Raft heartbeats, delayed to be sent as one batch
	holding chan struct{}       // wakes sendHeld when the first heartbeat is delayed
	writing bool                // a sender is writing the buffered frames to the socket
	err     error               // the first read or write error
}

// start begins to exchange heartbeats, until the connection ends. It calls report with
// nil once the connection works, and later with the reason for its end. While excused
// returns true, silence is tolerated for longer; see nodenet.Conn.ExpectHeartbeats.
func (c *connection) start(excused func() bool, report func(error)) {
	if c.heartbeats {
		c.socket.ExpectHeartbeats(excused)
		c.goroutines.Go(func() {
			sendHeartbeats(c.ended, func() error { return c.send(wireHeartbeat, noPayload{}, 0) })
		})
	}
	c.goroutines.Go(func() {
		defer close(c.ended)
		var err error
		if c.heartbeats {
			_, err = c.Read(make([]byte, 1))
		}
		if err == nil {
			report(nil)
			_, err = io.Copy(io.Discard, c.Conn)
		}
		c.mu.Lock()
		c.err = cmp.Or(c.err, err, io.EOF)
		err = c.err
		c.mu.Unlock()
		_ = c.socket.Close() // interrupts a write
		report(err)
	})
}

func (c *connection) close() {
	c.stop()
	c.mu.Lock()
	c.err = cmp.Or(c.err, net.ErrClosed)
	c.mu.Unlock()
	_ = c.socket.Close() // Raft resends any messages that this loses
	c.goroutines.Wait()
}

func (c *connection) broken() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err != nil
}

type framePayload interface{ MarshalTo([]byte) (int, error) }

type noPayload struct{}

func (noPayload) MarshalTo([]byte) (int, error) { return 0, nil }

// send buffers a frame with up to maxBytes of payload, after waiting for space. It then
// writes the buffer until it is empty, unless another sender is already doing so.
func (c *connection) send(kind byte, m framePayload, maxBytes int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.writing && c.err == nil && len(c.out) > bufferBytes {
		c.written.Wait()
	}
	if c.err != nil {
		return c.err
	}
	begin := len(c.out)
	c.out = slices.Grow(c.out, wireHeader+maxBytes)
	n, err := m.MarshalTo(c.out[begin+wireHeader : cap(c.out)])
	if err != nil {
		return err
	}
	c.out = c.out[:begin+wireHeader+n]
	c.out[begin] = kind
	binary.BigEndian.PutUint32(c.out[begin+1:], uint32(n))
	if c.writing {
		return nil
	}
	c.writing = true
	c.mu.Unlock()
	runtime.Gosched() // let other senders add their frames to this write
	c.mu.Lock()
	for len(c.out) > 0 && c.err == nil {
		c.flush()
	}
	c.writing = false
	c.written.Broadcast()
	return c.err
}

// flush writes the buffered frames. The caller holds c.mu, which is released during the write.
func (c *connection) flush() {
	buf := c.out
	c.out, c.spare = c.spare[:0], nil
	c.mu.Unlock()
	err := c.write(buf)
	c.mu.Lock()
	c.err = cmp.Or(c.err, err)
	if cap(buf) <= 2*bufferBytes {
		c.spare = buf
	}
	c.written.Broadcast()
}

// write writes buf in pieces, each with its own deadline, so only a stall times out.
func (c *connection) write(buf []byte) error {
	for piece := range slices.Chunk(buf, writePiece) {
		if err := c.SetWriteDeadline(time.Now().Add(c.timeout)); err != nil {
			return err
		}
		if _, err := c.Write(piece); err != nil {
			return err
		}
	}
	return nil
}

type snapshotConnection struct{ *connection }

func (c snapshotConnection) SendChunk(chunk raftpb.Chunk) error {
	return c.send(wireChunk, &chunk, chunk.Size())
}

// Close waits until the receiver has read the whole snapshot, and closes the connection.
func (c snapshotConnection) Close() {
	if c.sendEnd() == nil && c.SetReadDeadline(time.Now().Add(c.timeout)) == nil {
		<-c.ended
	}
	c.close()
}

// sendEnd signals the end of the snapshot. It prefers a wireEnd frame, because
// TLS's CloseWrite times out after 5 s if the socket's buffer is full.
func (c snapshotConnection) sendEnd() error {
	if c.heartbeats {
		return c.send(wireEnd, noPayload{}, 0)
	}
	if secure, ok := c.Conn.(*tls.Conn); ok {
		return secure.CloseWrite()
	}
	return c.socket.CloseWrite()
}
