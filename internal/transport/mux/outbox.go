package mux

import (
	"context"
	"net"
	"runtime"
	"sync"
	"time"
)

// maxOutbox is the number of unsent bytes from which an outbox is full.
const maxOutbox = 128 << 10

// outbox collects frames from many goroutines for the one that writes them.
type outbox struct {
	socket  net.Conn
	timeout time.Duration // of one write
	wake    chan struct{} // has a token when the writer has something to do

	mu      sync.Mutex
	unsent  []byte
	closed  bool
	emptied chan struct{} // closed when unsent is taken or the outbox closes; nil if nobody waits
}

func newOutbox(socket net.Conn, timeout time.Duration) *outbox {
	return &outbox{socket: socket, timeout: timeout, wake: make(chan struct{}, 1)}
}

// put adds a frame, and waits for room if necessary.
func (o *outbox) put(ctx context.Context, kind frameKind, id uint32, payload ...[]byte) error {
	if err := o.lockWithRoom(ctx); err != nil {
		return err
	}
	defer o.mu.Unlock()
	o.addLocked(kind, id, payload)
	return nil
}

// lockWithRoom waits for room. Unless it fails, it returns with o.mu held and the outbox open.
func (o *outbox) lockWithRoom(ctx context.Context) error {
	o.mu.Lock()
	for len(o.unsent) >= maxOutbox && !o.closed {
		if o.emptied == nil {
			o.emptied = make(chan struct{})
		}
		emptied := o.emptied
		o.mu.Unlock()
		select {
		case <-emptied:
		case <-ctx.Done():
			return ctx.Err()
		}
		o.mu.Lock()
	}
	if o.closed {
		o.mu.Unlock()
		return net.ErrClosed
	}
	return nil
}

// offer adds a frame if there is room, and reports whether it did.
func (o *outbox) offer(kind frameKind, id uint32, payload ...[]byte) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.unsent) < maxOutbox && o.addLocked(kind, id, payload)
}

// signal adds an empty frame even if the outbox is full. The caller bounds their number.
func (o *outbox) signal(kind frameKind, id uint32) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.addLocked(kind, id, nil)
}

func (o *outbox) addLocked(kind frameKind, id uint32, payload [][]byte) bool {
	if o.closed {
		return false
	}
	if len(o.unsent) == 0 {
		signalOnce(o.wake)
	}
	o.unsent = appendFrame(o.unsent, kind, id, payload)
	return true
}

// close refuses further frames. Those in the outbox are still written.
func (o *outbox) close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed = true
	o.releaseWaitersLocked()
	signalOnce(o.wake)
}

func (o *outbox) releaseWaitersLocked() {
	if o.emptied != nil {
		close(o.emptied)
		o.emptied = nil
	}
}

// write sends frames until the outbox is closed and empty, or a write fails. It then closes the
// socket, which tells the reader.
func (o *outbox) write() {
	defer o.socket.Close()
	defer o.close()
	var batch []byte
	for closed := false; !closed; {
		<-o.wake
		runtime.Gosched() // goroutines that are ready to run add their frames first
		o.mu.Lock()
		batch, o.unsent, closed = o.unsent, batch[:0], o.closed
		o.releaseWaitersLocked()
		o.mu.Unlock()
		if len(batch) == 0 {
			continue
		}
		if o.socket.SetWriteDeadline(time.Now().Add(o.timeout)) != nil {
			return
		}
		if _, err := o.socket.Write(batch); err != nil {
			return
		}
	}
}

// signalOnce puts a token into a channel with room for one, unless there is one.
func signalOnce(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
