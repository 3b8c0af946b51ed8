package mux

import (
	"bufio"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// A stream is one request whose response is any number of messages. docs/format/streams.md
// describes the frames.
//
// Invariants:
//
//  1. The client's reader never waits. Each stream has a window, which bounds the bytes that its
//     caller has not taken, so a caller that is slow holds up only its own stream.
//  2. Both ends send a heartbeat every second, whatever their streams do. Silence therefore means
//     that the other process is paused or unreachable, and it ends the whole connection.
//  3. The client reports ErrRefused or ErrNotSent only if the handler was not called.

// StreamProtocol is the value of the Upgrade header for streams.
const StreamProtocol = "kalamdb-streams/1"

// MaxStreamRequest is the size of the largest request that opens a stream, in bytes.
const MaxStreamRequest = 64 << 10

const (
	openFrame        frameKind = 8  // the request
	openLastingFrame frameKind = 9  // the request of a lasting stream
	messageFrame     frameKind = 10 // a message, or the rest of one after pieceFrames
	endFrame         frameKind = 11 // the rest of the last message, which may be empty
	heartbeatFrame   frameKind = 12
	keepFrame        frameKind = 13 // a slot's number, and a message that replaces the slot's
	repeatFrame      frameKind = 14 // a slot's number
)

const (
	maxConnStreams = 1 << 16
	// frameCost is what a frame takes of a window in addition to its content.
	frameCost = 64

	heartbeatInterval = time.Second
	// suspectBeats is the number of missed heartbeats after which new streams wait.
	suspectBeats = 2
	// A client gives up soon, because it can try another server. A server waits longer, so that a
	// client keeps its streams over a short pause.
	clientSilentBeats  = 5
	serverSilentBeats  = 30
	streamWriteTimeout = serverSilentBeats * heartbeatInterval
)

// windowOf returns a stream's window in bytes. Lasting streams are many, and mostly idle.
func windowOf(lasting bool) int {
	if lasting {
		return 64 << 10
	}
	return 512 << 10
}

var errSilent = errors.New("the node stopped responding")

// link is what both ends of a connection for streams have in common.
type link struct {
	in  *bufio.Reader
	out *outbox

	// missed counts the heartbeats sent since a frame was received. A deadline would also expire
	// while this process is the one that is paused.
	missed atomic.Int32
	// suspect is not nil while the other end seems silent. It is closed by the next frame.
	suspect atomic.Pointer[chan struct{}]
	ended   chan struct{} // closed when nothing more is read

	goroutines sync.WaitGroup
}

func newLink(socket net.Conn, in *bufio.Reader) *link {
	return &link{in: in, out: newOutbox(socket, streamWriteTimeout), ended: make(chan struct{})}
}

// run passes frames to receive, which owns their payloads, until that or the connection fails. The
// caller must then wait for l.goroutines, which write the remaining frames and close the socket.
func (l *link) run(silentBeats int32, receive func(frameHead, []byte) error) (err error) {
	l.goroutines.Go(l.out.write)
	l.goroutines.Go(func() { l.beat(silentBeats) })
	for err == nil {
		err = l.readFrame(receive)
	}
	if l.missed.Load() > silentBeats {
		err = errSilent
	}
	close(l.ended)
	l.out.close()
	return err
}

func (l *link) readFrame(receive func(frameHead, []byte) error) error {
	b, err := l.in.Peek(frameHeadSize)
	if err != nil {
		return err
	}
	head := parseFrameHead(b)
	if head.size > MaxStreamRequest {
		return errMalformed
	}
	_, _ = l.in.Discard(frameHeadSize) // they are buffered
	payload := make([]byte, head.size)
	if _, err := io.ReadFull(l.in, payload); err != nil {
		return err
	}
	l.missed.Store(0)
	if heard := l.suspect.Swap(nil); heard != nil {
		close(*heard)
	}
	if head.kind == heartbeatFrame {
		return nil
	}
	return receive(head, payload)
}

func (l *link) beat(silentBeats int32) {
	tick := time.NewTicker(heartbeatInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-l.ended:
			return
		}
		switch missed := l.missed.Add(1); {
		case missed > silentBeats:
			l.cut()
			return
		case missed > suspectBeats:
			heard := make(chan struct{})
			l.suspect.CompareAndSwap(nil, &heard)
		}
		l.out.signal(heartbeatFrame, 0)
	}
}

// stopReading makes run return at the given time.
func (l *link) stopReading(at time.Time) {
	_ = l.out.socket.SetReadDeadline(at) // fails only if it is closed
}

// cut ends the connection at once. It does not block, although closing a TLS connection may.
func (l *link) cut() {
	if tls, ok := l.out.socket.(interface{ NetConn() net.Conn }); ok {
		tls.NetConn().Close()
		return
	}
	l.out.socket.Close()
}
