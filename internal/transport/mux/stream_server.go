package mux

import (
	"bufio"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

const (
	// takeTimeout is how long a stream that is not lasting waits for room in its window.
	takeTimeout = 5 * time.Minute
	// maxWorkerBuffer is the largest buffer that an idle worker keeps, in bytes.
	maxWorkerBuffer = 64 << 10
)

// StreamHandler serves a stream, and returns its last message, which may be empty. It may keep
// request. ctx ends when the client gives up, or the connection ends.
type StreamHandler func(ctx context.Context, request []byte, s *Stream) (last []byte)

// StreamServer serves connections for streams. It is meant for trusted clients, and limits only the
// streams of each connection. It is safe for concurrent use.
type StreamServer struct {
	ctx     context.Context
	handler StreamHandler
	logger  *slog.Logger

	goroutines sync.WaitGroup

	mu       sync.Mutex
	conns    map[*streamServerConn]struct{}
	idle     []chan *Stream // of workers; the most recently used is last
	stopping bool
}

// NewStreamServer returns a server whose streams end with ctx. Call Shutdown to release it.
func NewStreamServer(ctx context.Context, h StreamHandler, logger *slog.Logger) *StreamServer {
	return &StreamServer{
		ctx: ctx, handler: h, logger: logger, conns: make(map[*streamServerConn]struct{}),
	}
}

// Upgrade takes over the connection of r. If it returns an error, the caller must send that.
func (s *StreamServer) Upgrade(w http.ResponseWriter, r *http.Request) error {
	if !asksFor(r, StreamProtocol) {
		return fault.New(fault.MalformedRequest,
			"this endpoint needs HTTP/1.1 with Connection: Upgrade and Upgrade: %s", StreamProtocol)
	}
	socket, err := switchProtocols(w, StreamProtocol, streamWriteTimeout)
	if socket != nil {
		s.accept(socket)
	}
	return err
}

func (s *StreamServer) accept(socket net.Conn) {
	c := &streamServerConn{
		server: s, link: newLink(socket, bufio.NewReaderSize(socket, clientBuffer)),
		streams: make(map[uint32]*Stream),
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopping {
		c.link.cut()
		return
	}
	s.conns[c] = struct{}{}
	s.goroutines.Go(func() {
		c.serve()
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.conns, c)
	})
}

// Shutdown refuses further streams and waits for those in progress. If ctx ends first, it cuts them
// off. All goroutines have ended when it returns.
func (s *StreamServer) Shutdown(ctx context.Context) {
	s.mu.Lock()
	s.stopping = true
	var conns []*streamServerConn
	for c := range s.conns {
		conns = append(conns, c)
	}
	for _, work := range s.idle {
		close(work)
	}
	s.idle = nil
	s.mu.Unlock()

	for _, c := range conns {
		c.drain()
		defer context.AfterFunc(ctx, c.link.cut)()
	}
	s.goroutines.Wait()
}

// start gives a stream to a worker. Workers are reused, because a new goroutine would spend longer
// growing its stack than running a small query.
func (s *StreamServer) start(first *Stream) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if last := len(s.idle) - 1; last >= 0 {
		s.idle[last] <- first // it has room
		s.idle = s.idle[:last]
		return
	}
	s.goroutines.Go(func() {
		work := make(chan *Stream, 1)
		var buffer []byte
		for stream := first; stream != nil; stream = <-work {
			if !stream.lasting {
				stream.buffer = buffer
			}
			stream.serve()
			if buffer = stream.buffer; cap(buffer) > maxWorkerBuffer {
				buffer = nil
			}
			if !s.keepWorker(work) {
				return
			}
		}
	})
}

func (s *StreamServer) keepWorker(work chan *Stream) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopping || len(s.idle) == maxIdleWorkers {
		return false
	}
	s.idle = append(s.idle, work)
	return true
}

// streamServerConn is the server's end of a connection for streams.
type streamServerConn struct {
	server *StreamServer
	link   *link
	recent recentMessages
	ctx    context.Context // of its streams

	mu       sync.Mutex
	streams  map[uint32]*Stream
	draining bool
}

func (c *streamServerConn) serve() {
	ctx, cancel := context.WithCancel(c.server.ctx)
	c.ctx = ctx
	// Cancelled streams send no end, so their callers must see the connection close.
	defer context.AfterFunc(c.server.ctx, c.link.cut)()
	err := c.link.run(serverSilentBeats, c.receive)
	cancel()
	if errors.Is(err, errMalformed) {
		c.server.logger.Warn("closing a connection for streams after a malformed frame",
			"peer", c.link.out.socket.RemoteAddr())
	}
	c.link.goroutines.Wait()
}

func (c *streamServerConn) receive(head frameHead, payload []byte) error {
	c.mu.Lock()
	s := c.streams[head.id]
	c.mu.Unlock()
	switch opens := head.kind == openFrame || head.kind == openLastingFrame; {
	case opens && s == nil:
		return c.open(head.id, head.kind == openLastingFrame, payload)
	case head.kind != cancelFrame && head.kind != confirmFrame:
		return errMalformed
	case s == nil: // it has ended
	case head.kind == cancelFrame:
		s.cancel()
	default:
		s.room.Add(int64(windowOf(s.lasting) / 2))
		signalOnce(s.confirmed)
	}
	return nil
}

func (c *streamServerConn) open(id uint32, lasting bool, request []byte) error {
	s := &Stream{
		conn: c, id: id, lasting: lasting, request: request, confirmed: make(chan struct{}, 1),
	}
	s.room.Store(int64(windowOf(lasting)))
	c.mu.Lock()
	if c.draining || len(c.streams) == maxConnStreams {
		c.mu.Unlock()
		return c.link.out.put(c.ctx, refusedFrame, id)
	}
	s.ctx, s.cancel = context.WithCancel(c.ctx)
	c.streams[id] = s
	c.mu.Unlock()
	c.server.start(s)
	return nil
}

func (c *streamServerConn) finish(s *Stream) {
	s.cancel()
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.streams, s.id)
	c.lingerIfDrainedLocked()
}

// drain tells the client to open no more streams, and ends the connection after the last one.
func (c *streamServerConn) drain() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.draining = true
	c.link.out.signal(closingFrame, 0)
	c.lingerIfDrainedLocked()
}

func (c *streamServerConn) lingerIfDrainedLocked() {
	if c.draining && len(c.streams) == 0 {
		c.link.stopReading(time.Now().Add(linger))
	}
}

// Stream is the server's end of a stream. It is for one goroutine at a time, until its handler
// returns.
type Stream struct {
	conn    *streamServerConn
	id      uint32
	lasting bool
	request []byte
	buffer  []byte
	ctx     context.Context
	cancel  context.CancelFunc

	room      atomic.Int64  // bytes of the window; a frame may be sent while it is positive
	confirmed chan struct{} // has a token when room has grown
	err       error         // once a message is incomplete, no other may follow
}

// Lasting reports whether the client opened s as a lasting stream.
func (s *Stream) Lasting() bool { return s.lasting }

// Buffer returns a buffer in which the handler may build messages, including the last one. Later
// streams reuse it.
func (s *Stream) Buffer() *[]byte { return &s.buffer }

// Send sends a message that is not empty, and does not retain it. It blocks while the client has
// not taken the earlier ones.
func (s *Stream) Send(message []byte) error {
	switch {
	case s.err != nil:
	case s.lasting && len(message) <= pieceSize:
		if s.err = s.reserve(len(message)); s.err == nil {
			s.err = s.conn.recent.put(s.ctx, s.conn.link.out, s.id, message)
		}
	default:
		if message, s.err = s.sendPieces(message); s.err == nil {
			s.err = s.sendFrame(messageFrame, message)
		}
	}
	return s.err
}

// sendPieces sends all but the last piece of a message, and returns that.
func (s *Stream) sendPieces(message []byte) (rest []byte, err error) {
	for ; len(message) > pieceSize && err == nil; message = message[pieceSize:] {
		err = s.sendFrame(pieceFrame, message[:pieceSize])
	}
	return message, err
}

func (s *Stream) sendFrame(kind frameKind, content []byte) error {
	if err := s.reserve(len(content)); err != nil {
		return err
	}
	return s.conn.link.out.put(s.ctx, kind, s.id, content)
}

// reserve waits for room in the window, and takes it.
func (s *Stream) reserve(size int) error {
	var late <-chan time.Time
	for s.room.Load() <= 0 && s.ctx.Err() == nil {
		if late == nil && !s.lasting {
			late = time.After(takeTimeout)
		}
		select {
		case <-s.confirmed:
		case <-s.ctx.Done():
		case <-late:
			return errSlowClient
		}
	}
	s.room.Add(int64(-frameCost - size))
	return s.ctx.Err()
}

func (s *Stream) serve() {
	defer s.conn.finish(s)
	last := s.handle()
	if s.err == nil {
		last, s.err = s.sendPieces(last)
	}
	// The outbox fails only if the client has cancelled the stream, or the connection has ended.
	switch out := s.conn.link.out; {
	case s.ctx.Err() != nil:
	case s.err != nil:
		_ = out.put(s.ctx, cancelFrame, s.id)
	default:
		_ = out.put(s.ctx, endFrame, s.id, last)
	}
}

var errPanic = errors.New("mux: the handler panicked")

func (s *Stream) handle() (last []byte) {
	defer func() {
		if p := recover(); p != nil {
			s.conn.server.logger.Error("panic in a stream", "panic", p, "stack", string(debug.Stack()))
			s.err = errPanic
		}
	}()
	return s.conn.server.handler(s.ctx, s.request, s)
}
