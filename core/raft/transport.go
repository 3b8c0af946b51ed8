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

// The transport carries dragonboat's messages and snapshots between nodes. dragonboat's own
// transport needs three writes, and three TLS records, for each batch of messages. This one
// combines concurrent batches into one write. See docs/format/raft.md for the encoding.

const (
	wireMagic  = "KALAMRFT\x01" // starts a connection; the last byte is the version
	wireHeader = 5              // size of a frame's header: kind and length
	// maxWireFrame is the largest frame accepted. A batch has up to 64 MiB plus one message.
	maxWireFrame = 256 << 20
	// bufferBytes is the size up to which a frame buffer is reused. Senders also
	// wait while more than this is unwritten.
	bufferBytes = 1 << 20
	// writePiece is the bytes written per deadline, so that large frames survive a slow link.
	writePiece = 64 << 10
)

// Kinds of frames.
const (
	wireMessages = 1 // the payload is a raftpb.MessageBatch
	wireChunk    = 2 // raftpb.Chunk, a piece of a snapshot
	// These frames have no payload, and occur only on connections with heartbeats.
	wireHeartbeat = 3
	wireEnd       = 4 // ends a snapshot
)

const (
	handshakeTimeout = 3 * time.Second
	// stallTimeout bounds a write to a receiver that sends heartbeats but does not read.
	stallTimeout = 5 * time.Minute
	acceptPause  = 100 * time.Millisecond // pause after a failed Accept, as when out of sockets
)

type wireFactory struct {
	life context.Context // holds the network to use, which tests replace; see nodenet.From
	tls  TLS
	log  *slog.Logger
}

func (f wireFactory) Create(
	c config.NodeHostConfig, messages raftio.MessageHandler, chunks raftio.ChunkHandler,
) raftio.ITransport {
	return &transport{wireFactory: f, address: c.GetListenAddress(), messages: messages,
		chunks: chunks, closing: make(chan struct{}), open: make(map[net.Conn]struct{}),
		links: make(map[string]*connection), tick: time.Duration(c.RTTMillisecond) * time.Millisecond}
}

func (wireFactory) Validate(address string) bool {
	host, port, err := net.SplitHostPort(address)
	if err != nil || host == "" {
		return false
	}
	n, err := strconv.ParseUint(port, 10, 16)
	return err == nil && n != 0
}

// transport listens for other nodes and connects to them. Each accepted connection has
// a goroutine that passes incoming frames to dragonboat. Close ends these goroutines.
type transport struct {
	wireFactory
	tick     time.Duration
	address  string
	messages raftio.MessageHandler
	chunks   raftio.ChunkHandler

	lostSince sync.Map // address of an unreachable node -> time.Time of the first failure

	listener net.Listener
	closing  chan struct{}
	wg       sync.WaitGroup
	mu       sync.Mutex
	open     map[net.Conn]struct{}  // accepted connections; nil after Close
	links    map[string]*connection // outgoing connections for messages, by address
}

func (*transport) Name() string { return "kalamdb" }

func (t *transport) Start() error {
	var err error
	if t.listener, err = nodenet.Listen(t.life, t.address); err != nil {
		return err
	}
	t.wg.Go(t.accept)
	return nil
}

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
		_ = c.Close() // ends the goroutine that reads it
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

func (t *transport) serve(c *nodenet.Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.open == nil {
		_ = c.Close() // the transport has closed, so refuse the connection
		return
	}
	t.open[c] = struct{}{}
	t.wg.Go(func() {
		err := t.receive(c)
		t.mu.Lock()
		known := t.open != nil
		delete(t.open, c)
		t.mu.Unlock()
		_ = c.Close() // nothing is lost on an error: Raft messages only arrive on c
		if known && !errors.Is(err, io.EOF) {
			t.log.Debug("a connection from another node was closed",
				"from", c.RemoteAddr(), "error", err)
		}
	})
}

// receive does the handshake, reads frames until the connection ends, and returns why.
func (t *transport) receive(socket *nodenet.Conn) error {
	var c net.Conn = socket
	if t.tls.Server != nil {
		c = tls.Server(socket, offerHeartbeats(t.tls.Server))
	}
	if err := c.SetReadDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		return err
	}
	var magic [len(wireMagic)]byte
	if _, err := io.ReadFull(c, magic[:]); err != nil { // also does the TLS handshake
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

// read passes frames to dragonboat until the input ends (io.EOF) or a frame is invalid.
func (t *transport) read(r io.Reader) error {
	var body bytes.Buffer
	for {
		kind, err := nextFrame(r, &body)
		if err != nil {
			return err
		}
		if err := t.dispatch(kind, body.Bytes()); err != nil {
			return err
		}
		if body.Cap() > bufferBytes {
			body = bytes.Buffer{}
		}
	}
}

// nextFrame reads the next frame's payload into body. The buffer grows only as data
// arrives, so a false length can't allocate much memory.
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

// decodePayload calls Unmarshal, and turns into an error the panics that
// dragonboat's decoders raise on some truncated messages.
func decodePayload(into raftpb.Unmarshaler, payload []byte) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fault.New(fault.MalformedRequest, "invalid Raft message: %v", p)
		}
	}()
	return into.Unmarshal(payload)
}

// dispatch decodes a frame and passes it to dragonboat. The caller may reuse payload.
func (t *transport) dispatch(kind byte, payload []byte) error {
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
