package raft

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"net"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/transport/nodenet"
)

// How nodes exchange the messages and snapshots of the library. Its own transport writes
// each batch of messages in three pieces, and with TLS in as many records; here batches that
// come at the same time are one write. docs/format/raft.md has the bytes.

const (
	wireMagic  = "KALAMRFT\x01" // with the version
	wireHeader = 5              // kind, length
	// maxWireFrame bounds what a node takes at a time. The library sends up to 64 MiB and one
	// message more.
	maxWireFrame = 256 << 20
	// keptBuffer is how much of a buffer stays for the next frame.
	keptBuffer = 1 << 20
	// writePiece is what is written within writeTimeout.
	writePiece = 64 << 10
)

// Kinds of frames.
const (
	wireMessages = 1 // raftpb.MessageBatch
	wireChunk    = 2 // raftpb.Chunk, a piece of a snapshot
)

// Bounds of a connection: the other end is taken for gone behind them.
const (
	dialTimeout  = 3 * time.Second        // with the handshake
	writeTimeout = 30 * time.Second       // of a piece: a slow link is one that works
	closeTimeout = time.Minute            // for what the system still has to send
	acceptPause  = 100 * time.Millisecond // when the machine has no more sockets
)

// wireFactory has the library use a transport.
type wireFactory struct {
	life context.Context // selects the network
	tls  TLS
	log  *slog.Logger
}

// Create implements config.TransportFactory.
func (f wireFactory) Create(
	c config.NodeHostConfig, messages raftio.MessageHandler, chunks raftio.ChunkHandler,
) raftio.ITransport {
	return &transport{wireFactory: f, address: c.GetListenAddress(), messages: messages,
		chunks: chunks, closing: make(chan struct{}), open: make(map[net.Conn]struct{}),
		links: make(map[string]*connection)}
}

// Validate implements config.TransportFactory.
func (wireFactory) Validate(address string) bool {
	host, port, err := net.SplitHostPort(address)
	if err != nil || host == "" {
		return false
	}
	n, err := strconv.ParseUint(port, 10, 16)
	return err == nil && n != 0
}

// transport listens for other nodes and connects to them. Each accepted connection has a
// goroutine, which hands what comes to the library; they end in Close.
type transport struct {
	wireFactory
	address  string
	messages raftio.MessageHandler
	chunks   raftio.ChunkHandler

	listener net.Listener
	closing  chan struct{}
	wg       sync.WaitGroup
	mu       sync.Mutex
	open     map[net.Conn]struct{} // that were accepted; nil once closed
	links    map[string]*connection
}

// Name implements raftio.ITransport.
func (*transport) Name() string { return "kalamdb" }

// Start implements raftio.ITransport.
func (t *transport) Start() error {
	var err error
	if t.listener, err = nodenet.Listen(t.life, t.address); err != nil {
		return err
	}
	t.wg.Go(t.accept)
	return nil
}

// Close implements raftio.ITransport.
func (t *transport) Close() error {
	close(t.closing)
	var err error
	if t.listener != nil {
		err = t.listener.Close()
	}
	t.mu.Lock()
	for c := range t.open {
		_ = c.Close() // whoever reads from it ends
	}
	t.open = nil
	t.mu.Unlock()
	t.wg.Wait()
	return err
}

func (t *transport) accept() {
	for {
		c, err := t.listener.Accept()
		switch {
		case err == nil:
			t.serve(c)
		case errors.Is(err, net.ErrClosed):
			return
		default:
			t.log.Warn("failed to accept a connection from another node", "error", err)
			select {
			case <-time.After(acceptPause):
			case <-t.closing:
				return
			}
		}
	}
}

// serve takes what comes on a connection, in a goroutine.
func (t *transport) serve(c net.Conn) {
	if t.tls.Server != nil {
		c = tls.Server(c, t.tls.Server)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.open == nil {
		_ = c.Close() // nobody waits for an answer
		return
	}
	t.open[c] = struct{}{}
	t.wg.Go(func() {
		err := t.answer(c)
		t.mu.Lock()
		known := t.open != nil
		delete(t.open, c)
		t.mu.Unlock()
		_ = c.Close() // what was sent to it is read or lost
		if known && !errors.Is(err, io.EOF) {
			t.log.Debug("a connection from another node was closed",
				"from", c.RemoteAddr(), "error", err)
		}
	})
}

// answer reads from a connection until it ends, and tells why it did.
func (t *transport) answer(c net.Conn) error {
	if err := c.SetReadDeadline(time.Now().Add(dialTimeout)); err != nil {
		return err
	}
	var magic [len(wireMagic)]byte
	if _, err := io.ReadFull(c, magic[:]); err != nil { // behind the handshake
		return err
	}
	if string(magic[:]) != wireMagic {
		return fault.New(fault.MalformedRequest, "the peer does not use protocol %q", wireMagic)
	}
	if err := c.SetReadDeadline(time.Time{}); err != nil {
		return err
	}
	return t.read(c)
}

// read hands frames to the library until they end or one is wrong, and tells which.
func (t *transport) read(r io.Reader) error {
	var body bytes.Buffer
	for {
		kind, err := nextFrame(r, &body)
		if err != nil {
			return err
		}
		if err := t.take(kind, body.Bytes()); err != nil {
			return err
		}
		if body.Cap() > keptBuffer {
			body = bytes.Buffer{}
		}
	}
}

// nextFrame reads the payload of the next frame into body. It takes no more memory than has
// come.
func nextFrame(r io.Reader, body *bytes.Buffer) (kind byte, err error) {
	var head [wireHeader]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, err
	}
	size := binary.BigEndian.Uint32(head[1:])
	if size > maxWireFrame {
		return 0, fault.New(fault.PayloadTooLarge, "invalid frame size of %d bytes", size)
	}
	body.Reset()
	if _, err := io.CopyN(body, r, int64(size)); err != nil {
		return 0, err
	}
	return head[0], nil
}

// take gives a payload to the library, which keeps nothing of it.
func (t *transport) take(kind byte, payload []byte) error {
	switch kind {
	case wireMessages:
		var batch raftpb.MessageBatch
		if err := batch.Unmarshal(payload); err != nil {
			return err
		}
		t.messages(batch)
	case wireChunk:
		var chunk raftpb.Chunk
		if err := chunk.Unmarshal(payload); err != nil {
			return err
		}
		if !t.chunks(chunk) {
			return fault.New(fault.MalformedRequest, "unexpected snapshot chunk")
		}
	default:
		return fault.New(fault.MalformedRequest, "unknown frame kind %d", kind)
	}
	return nil
}

// GetConnection implements raftio.ITransport. The library has several streams of messages to
// a node; they share a connection.
func (t *transport) GetConnection(ctx context.Context, target string) (raftio.IConnection, error) {
	if c := t.join(target, nil); c != nil {
		return stream{t, target, c}, nil
	}
	c, err := t.dial(ctx, target)
	if err != nil {
		return nil, err
	}
	return stream{t, target, t.join(target, c)}, nil
}

// join returns the connection to a node that works, with one more user. Where there is none
// it is made; nil when that is nil, too.
func (t *transport) join(target string, made *connection) *connection {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.links[target]
	switch {
	case c != nil && !c.broken():
		if made != nil {
			made.close() // another stream was faster
		}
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
	return s.c.send(wireMessages, &batch, batch.SizeUpperLimit())
}

// Close implements raftio.IConnection.
func (s stream) Close() {
	s.t.mu.Lock()
	defer s.t.mu.Unlock()
	if s.c.users--; s.c.users > 0 {
		return
	}
	s.c.close()
	if s.t.links[s.target] == s.c {
		delete(s.t.links, s.target)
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
	return snapshotConnection{c}, nil
}

// dial connects to a node. The connection ends with ctx.
func (t *transport) dial(ctx context.Context, target string) (*connection, error) {
	within, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	c, err := nodenet.Dial(within, nodenet.From(t.life), target)
	if err != nil {
		return nil, err
	}
	if t.tls.Client != nil {
		host, _, err := net.SplitHostPort(target)
		if err != nil {
			return nil, errors.Join(err, c.Close())
		}
		secure := tls.Client(c, t.tls.Client(host))
		if err := secure.HandshakeContext(within); err != nil {
			return nil, errors.Join(err, c.Close())
		}
		c = secure
	}
	out := &connection{Conn: c, out: []byte(wireMagic)}
	out.room.L = &out.mu
	out.stop = context.AfterFunc(ctx, func() { _ = c.Close() }) // lets go of a write
	return out, nil
}

// connection sends to one node. Who sends while nobody writes writes for all.
type connection struct {
	net.Conn
	stop  func() bool
	users int // guarded by the transport's mutex

	mu      sync.Mutex
	room    sync.Cond // told when something was written
	out     []byte    // frames that are to be written
	spare   []byte    // for the next ones
	writing bool
	err     error // of the first write that failed
}

func (c *connection) close() {
	c.stop()
	_ = c.Conn.Close() // what was not sent is sent again on another connection
}

func (c *connection) broken() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err != nil
}

// send adds a frame, of at most so many bytes, to what is written. It waits while too much
// is not.
func (c *connection) send(kind byte, m raftpb.Marshaler, most int) error {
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
	return c.err
}

// flush writes what there is, without the lock.
func (c *connection) flush() {
	buf := c.out
	c.out, c.spare = c.spare[:0], nil
	c.mu.Unlock()
	err := c.write(buf)
	c.mu.Lock()
	c.err = err
	if cap(buf) <= 2*keptBuffer {
		c.spare = buf
	}
	c.room.Broadcast()
}

// write writes all of a buffer as long as it gets on.
func (c *connection) write(buf []byte) error {
	for piece := range slices.Chunk(buf, writePiece) {
		if err := c.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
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
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil &&
		c.SetReadDeadline(time.Now().Add(closeTimeout)) == nil {
		_, _ = io.Copy(io.Discard, c.Conn) // whatever ends it
	}
	c.close()
}
