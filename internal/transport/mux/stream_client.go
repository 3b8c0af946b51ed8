package mux

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"sync"
	"time"
)

// maxMessage is the size of the largest message that a client accepts, in bytes.
const maxMessage = 1 << 30

// ErrNotSent means that a request was not sent, because its context or the connection ended first.
var ErrNotSent = errors.New("the request was not sent")

var errAborted = errors.New("the server aborted its response")

// StreamConn is the client's end of a connection for streams. It is safe for concurrent use.
type StreamConn struct {
	link   *link
	recent recentMessages
	reader sync.WaitGroup

	mu      sync.Mutex
	streams map[uint32]*clientStream // whose last frame has not arrived
	lastID  uint32
	retired bool // it opens no more streams, and closes after the last one
}

// clientStream has the frames of a response that its caller has not taken.
type clientStream struct {
	id      uint32
	window  int
	arrived chan struct{} // has a token when there are frames, or err is set

	// These are guarded by StreamConn.mu.
	frames      []streamFrame
	unconfirmed int   // bytes of the window
	err         error // follows the frames
}

type streamFrame struct {
	kind    frameKind
	content []byte
}

// DialStreams is like [Dial], for a [StreamServer].
func DialStreams(ctx context.Context, url string, dial func(context.Context) (net.Conn, error)) (
	*StreamConn, error,
) {
	socket, in, err := dialUpgraded(ctx, url, StreamProtocol, dial)
	if err != nil {
		return nil, err
	}
	return newStreamConn(socket, in), nil
}

func newStreamConn(socket net.Conn, in *bufio.Reader) *StreamConn {
	c := &StreamConn{link: newLink(socket, in), streams: make(map[uint32]*clientStream)}
	c.reader.Go(func() {
		c.failAll(c.link.run(clientSilentBeats, c.receive))
		c.link.cut()
		c.link.goroutines.Wait()
	})
	return c
}

// Usable reports whether c opens further streams.
func (c *StreamConn) Usable() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.retired
}

// Close closes c after the streams in progress. If there are none, it waits for c's goroutines.
func (c *StreamConn) Close() {
	c.mu.Lock()
	c.retired = true
	idle := c.closeIfDoneLocked()
	c.mu.Unlock()
	if idle {
		c.reader.Wait()
	}
}

func (c *StreamConn) closeIfDoneLocked() bool {
	done := c.retired && len(c.streams) == 0
	if done {
		c.link.stopReading(time.Unix(1, 0))
	}
	return done
}

// Call sends a request once, and passes the messages of its response to take, which may keep them
// but must not change them. It returns nil after the last one. If take fails or ctx ends, the
// handler is cancelled. A lasting stream may wait for take without a time limit.
func (c *StreamConn) Call(
	ctx context.Context, request []byte, lasting bool, take func(message []byte) error,
) error {
	s, err := c.open(ctx, request, lasting)
	if err != nil {
		return err
	}
	defer c.abandon(s)
	var frames []streamFrame
	var pieces []byte
	for taken := 0; ; {
		if frames, err = c.await(ctx, s, frames); err != nil {
			return err
		}
		for _, f := range frames {
			message := f.content
			if f.kind == pieceFrame || pieces != nil {
				if len(pieces)+len(message) > maxMessage {
					return ErrTooLarge
				}
				pieces = append(pieces, message...)
				message = pieces
			}
			if f.kind != pieceFrame && len(message) > 0 {
				if pieces, err = nil, take(message); err != nil {
					return err
				}
			}
			if f.kind == endFrame {
				return nil
			}
			for taken += frameCost + len(f.content); taken >= s.window/2; taken -= s.window / 2 {
				c.confirm(s)
			}
		}
	}
}

func (c *StreamConn) open(ctx context.Context, request []byte, lasting bool) (
	*clientStream, error,
) {
	if len(request) > MaxStreamRequest {
		return nil, ErrRefused
	}
	// A request to a silent server would have an unknown outcome, so it could not be sent elsewhere.
	if heard := c.link.suspect.Load(); heard != nil {
		select {
		case <-*heard:
		case <-ctx.Done():
		case <-c.link.ended:
			return nil, fmt.Errorf("%w: %w", ErrNotSent, errSilent)
		}
	}
	if ctx.Err() != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotSent, context.Cause(ctx))
	}
	s := &clientStream{window: windowOf(lasting), arrived: make(chan struct{}, 1)}
	if !c.add(s) {
		return nil, ErrRefused
	}
	kind := openFrame
	if lasting {
		kind = openLastingFrame
	}
	if err := c.link.out.put(ctx, kind, s.id, request); err != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.removeLocked(s)
		return nil, fmt.Errorf("%w: %w", ErrNotSent, err)
	}
	return s, nil
}

func (c *StreamConn) add(s *clientStream) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.retired || len(c.streams) == maxConnStreams {
		return false
	}
	c.lastID++
	s.id, c.streams[c.lastID], c.retired = c.lastID, s, c.lastID == math.MaxUint32
	return true
}

// await returns the next frames of a stream, and reuses the previous ones.
func (c *StreamConn) await(ctx context.Context, s *clientStream, previous []streamFrame) (
	frames []streamFrame, err error,
) {
	clear(previous)
	for len(frames) == 0 && err == nil {
		select {
		case <-s.arrived:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
		c.mu.Lock()
		if len(s.frames) == 0 {
			err = s.err
		} else if frames, s.frames = s.frames, previous[:0]; s.err != nil {
			signalOnce(s.arrived)
		}
		c.mu.Unlock()
	}
	return frames, err
}

// confirm frees half of a stream's window.
func (c *StreamConn) confirm(s *clientStream) {
	c.mu.Lock()
	s.unconfirmed -= s.window / 2
	c.mu.Unlock()
	c.link.out.signal(confirmFrame, s.id)
}

// abandon cancels a stream, unless it has ended.
func (c *StreamConn) abandon(s *clientStream) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.streams[s.id] != nil {
		c.link.out.signal(cancelFrame, s.id)
		c.removeLocked(s)
	}
}

func (c *StreamConn) removeLocked(s *clientStream) {
	delete(c.streams, s.id)
	c.closeIfDoneLocked()
}

// receive queues a frame for its stream.
func (c *StreamConn) receive(head frameHead, content []byte) (err error) {
	switch head.kind {
	case keepFrame, repeatFrame: // also for an abandoned stream, to keep the slots in step
		if content, err = c.recent.resolve(head.kind, content); err != nil {
			return err
		}
	case pieceFrame, messageFrame, endFrame, refusedFrame, cancelFrame, closingFrame:
	default:
		return errMalformed
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.streams[head.id]
	switch {
	case head.kind == closingFrame:
		c.retired = true
		c.closeIfDoneLocked()
		return nil
	case s == nil: // it was abandoned
		return nil
	case head.kind == refusedFrame:
		s.err = ErrRefused
		c.removeLocked(s)
	case head.kind == cancelFrame:
		s.err = errAborted
		c.removeLocked(s)
	case head.kind == endFrame:
		s.frames = append(s.frames, streamFrame{head.kind, content})
		c.removeLocked(s)
	case s.unconfirmed >= s.window:
		return errMalformed
	default:
		s.frames = append(s.frames, streamFrame{head.kind, content})
		s.unconfirmed += frameCost + len(content)
	}
	signalOnce(s.arrived)
	return nil
}

func (c *StreamConn) failAll(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.streams {
		s.err = err
		signalOnce(s.arrived)
	}
	c.streams, c.retired = nil, true
}
