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

// GetConnection implements raftio.ITransport. The library has several streams of messages to
// a node; they share a connection.
func (t *transport) GetConnection(ctx context.Context, target string) (raftio.IConnection, error) {
	if c := t.join(target, nil); c != nil {
		return stream{t, target, c}, nil
	}
	report := func(err error) {
		if ctx.Err() == nil {
			t.report(target, err)
		}
	}
	made, err := t.dial(ctx, target)
	c := t.join(target, made) // another stream may have connected meanwhile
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

// join returns the connection to a node that works, with one more user. Where there is none
// it is made; nil when that is nil, too.
func (t *transport) join(target string, made *connection) *connection {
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

// stream is one of the users of a connection.
type stream struct {
	t      *transport
	target string
	c      *connection
}

// SendMessageBatch implements raftio.IConnection. A batch that another stream is about to
// write may be lost without an error, which is that of the next one then: the library sends
// again what is not answered.
func (s stream) SendMessageBatch(batch raftpb.MessageBatch) error {
	if s.c.hold(batch) {
		return nil
	}
	return s.c.send(wireMessages, &batch, batch.SizeUpperLimit())
}

// Close implements raftio.IConnection.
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

// GetSnapshotConnection implements raftio.ITransport.
func (t *transport) GetSnapshotConnection(
	ctx context.Context, target string,
) (raftio.ISnapshotConnection, error) {
	c, err := t.dial(ctx, target)
	if err != nil {
		return nil, err
	}
	// A new connection starts the snapshot again, which only helps if the node can be reached.
	c.start(func() bool { return !t.hears(target) }, func(error) {})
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
	c.room.L = &c.mu
	c.stop = context.AfterFunc(ctx, func() { _ = socket.Close() }) // interrupts a write
	return c, nil
}

// connection sends to one node. Who sends while nobody writes writes for all.
type connection struct {
	net.Conn
	socket     *nodenet.Conn // below TLS
	heartbeats bool
	timeout    time.Duration // for the receiver to take a piece, or the rest of a snapshot
	ended      chan struct{} // closed when nothing more is read
	goroutines sync.WaitGroup
	stop       func() bool
	users      int // guarded by the transport's mutex

	mu      sync.Mutex
	room    sync.Cond // told when something was written
	out     []byte    // frames that are to be written
	spare   []byte    // for the next ones
	held    raftpb.MessageBatch
	holding chan struct{} // has a token when held is no longer empty
	writing bool
	err     error // of the first read or write that failed
}

// start exchanges heartbeats until the connection ends. It calls report with nil once the
// connection works, and then with the reason for its end. See ExpectHeartbeats for excused.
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
	_ = c.socket.Close() // the library sends again what was lost
	c.goroutines.Wait()
}

func (c *connection) broken() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err != nil
}

type framePayload interface{ MarshalTo([]byte) (int, error) }

type noPayload struct{}

// MarshalTo implements framePayload.
func (noPayload) MarshalTo([]byte) (int, error) { return 0, nil }

// send adds a frame, of at most so many bytes, to what is written. It waits while too much
// is not.
func (c *connection) send(kind byte, m framePayload, most int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.writing && c.err == nil && len(c.out) > keptBuffer {
		c.room.Wait()
	}
	if c.err != nil {
		return c.err
	}
	begin := len(c.out)
	c.out = slices.Grow(c.out, wireHeader+most)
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
	runtime.Gosched() // others who are about to send do so before the write
	c.mu.Lock()
	for len(c.out) > 0 && c.err == nil {
		c.flush()
	}
	c.writing = false
	c.room.Broadcast()
	return c.err
}

// flush writes what there is, without the lock.
func (c *connection) flush() {
	buf := c.out
	c.out, c.spare = c.spare[:0], nil
	c.mu.Unlock()
	err := c.write(buf)
	c.mu.Lock()
	c.err = cmp.Or(c.err, err)
	if cap(buf) <= 2*keptBuffer {
		c.spare = buf
	}
	c.room.Broadcast()
}

// write writes all of a buffer as long as it gets on.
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

// snapshotConnection sends one snapshot.
type snapshotConnection struct{ *connection }

// SendChunk implements raftio.ISnapshotConnection.
func (c snapshotConnection) SendChunk(chunk raftpb.Chunk) error {
	return c.send(wireChunk, &chunk, chunk.Size())
}

// Close implements raftio.ISnapshotConnection. It waits until the other end has taken all.
func (c snapshotConnection) Close() {
	if c.sendEnd() == nil && c.SetReadDeadline(time.Now().Add(c.timeout)) == nil {
		<-c.ended
	}
	c.close()
}

// sendEnd prefers a frame, because TLS gives up on its own end after 5 s behind a full buffer.
func (c snapshotConnection) sendEnd() error {
	if c.heartbeats {
		return c.send(wireEnd, noPayload{}, 0)
	}
	if secure, ok := c.Conn.(*tls.Conn); ok {
		return secure.CloseWrite()
	}
	return c.socket.CloseWrite()
}
