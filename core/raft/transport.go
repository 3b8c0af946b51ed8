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
	// writePiece is what is written within a timeout, so that a slow link works.
	writePiece = 64 << 10
)

// Kinds of frames.
const (
	wireMessages = 1 // raftpb.MessageBatch
	wireChunk    = 2 // raftpb.Chunk, a piece of a snapshot
	// These are empty, and only on connections with heartbeats.
	wireHeartbeat = 3
	wireEnd       = 4 // of a snapshot
)

const (
	handshakeTimeout = 3 * time.Second
	// stallTimeout bounds the wait for a receiver that is alive but takes nothing.
	stallTimeout = 5 * time.Minute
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
		links: make(map[string]*connection), tick: time.Duration(c.RTTMillisecond) * time.Millisecond}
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
	tick     time.Duration
	address  string
	messages raftio.MessageHandler
	chunks   raftio.ChunkHandler

	lostSince sync.Map // of time.Time, by the address of a node that can't be reached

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
	open := t.open
	t.open = nil
	t.mu.Unlock()
	for c := range open {
		_ = c.Close() // its reader ends
	}
	t.wg.Wait()
	return err
}

func (t *transport) accept() {
	for {
		c, err := t.listener.Accept()
		switch {
		case err == nil:
			t.serve(nodenet.Watch(c, nodenet.PauseLimit))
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
func (t *transport) serve(c *nodenet.Conn) {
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
func (t *transport) answer(socket *nodenet.Conn) error {
	var c net.Conn = socket
	if t.tls.Server != nil {
		c = tls.Server(socket, offerHeartbeats(t.tls.Server))
	}
	if err := c.SetReadDeadline(time.Now().Add(handshakeTimeout)); err != nil {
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
	if hasHeartbeats(c) {
		socket.ExpectHeartbeats(nil)
		ended := make(chan struct{})
		defer close(ended)
		t.wg.Go(func() {
			sendHeartbeats(ended, func() (err error) {
				if !socket.Silent() {
					_, err = c.Write([]byte{wireHeartbeat})
				}
				return err
			})
		})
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

// decodePayload is Unmarshal, whose decoders in the library panic on some truncated messages.
func decodePayload(into raftpb.Unmarshaler, payload []byte) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fault.New(fault.MalformedRequest, "invalid Raft message: %v", p)
		}
	}()
	return into.Unmarshal(payload)
}

// take gives a payload to the library, which keeps nothing of it.
func (t *transport) take(kind byte, payload []byte) error {
	switch kind {
	case wireMessages:
		var batch raftpb.MessageBatch
		if err := decodePayload(&batch, payload); err != nil {
			return err
		}
		t.messages(batch)
	case wireChunk:
		var chunk raftpb.Chunk
		if err := decodePayload(&chunk, payload); err != nil {
			return err
		}
		if !t.chunks(chunk) {
			return fault.New(fault.MalformedRequest, "unexpected snapshot chunk")
		}
	case wireHeartbeat:
	case wireEnd:
		return io.EOF
	default:
		return fault.New(fault.MalformedRequest, "unknown frame kind %d", kind)
	}
	return nil
}
