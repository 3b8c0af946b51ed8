package mux

import (
	"bufio"
	"errors"
	"net/http"
	"os"
	"sync"
	"time"
)

// linger is how long a drained connection waits for the client to close it. Closing it with unread
// requests would reset it, and the client could lose the last responses.
const linger = time.Second

// serverConn is the server's end of a connection.
type serverConn struct {
	server   *Server
	template http.Request // what its requests have in common
	in       *bufio.Reader
	window   *window
	headers  headerCache
	requests sync.WaitGroup

	mu          sync.Mutex
	out         *outbox // nil until the upgrade is complete
	running     map[uint32]*worker
	draining    bool
	lingerUntil time.Time // the final read deadline; zero until it is drained
}

func (c *serverConn) open(out *outbox) {
	c.mu.Lock()
	c.out, c.window = out, newWindow(out.timeout)
	draining := c.draining
	c.mu.Unlock()
	if draining {
		c.drain()
	}
}

// serve returns when the connection is closed and its requests have ended.
func (c *serverConn) serve() {
	var writer sync.WaitGroup
	writer.Go(c.out.write)
	var err error
	for err == nil {
		err = c.readFrame()
	}
	if errors.Is(err, errMalformed) {
		c.server.opts.Logger.Debug("closing a multiplexed connection after a malformed frame",
			"peer", c.template.RemoteAddr)
	}
	c.out.close()
	c.cancelAll()
	c.requests.Wait()
	writer.Wait()
}

func (c *serverConn) readFrame() error {
	b, err := c.peek(frameHeadSize)
	if err != nil {
		return err
	}
	head := parseFrameHead(b)
	if head.size > 2+MaxRequest {
		return errMalformed
	}
	if b, err = c.peek(frameHeadSize + int(head.size)); err != nil {
		return err
	}
	switch head.kind {
	case requestFrame:
		err = c.start(head.id, b[frameHeadSize:])
	case cancelFrame:
		c.cancel(head.id)
	case confirmFrame:
		c.window.release()
	default:
		err = errMalformed
	}
	if err == nil {
		_, err = c.in.Discard(len(b))
	}
	return err
}

// peek waits for the next n bytes.
func (c *serverConn) peek(n int) ([]byte, error) {
	for c.in.Buffered() < n {
		if err := c.renewDeadline(); err != nil {
			return nil, err
		}
		_, err := c.in.Peek(n)
		if errors.Is(err, os.ErrDeadlineExceeded) && c.outlivesTimeout() {
			continue
		}
		if err != nil {
			return nil, err
		}
	}
	return c.in.Peek(n)
}

func (c *serverConn) renewDeadline() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if timeout := c.server.opts.IdleTimeout; timeout > 0 && c.lingerUntil.IsZero() {
		return c.out.socket.SetReadDeadline(time.Now().Add(timeout))
	}
	return nil
}

// outlivesTimeout reports whether reading goes on after its deadline. An idle connection is drained
// first, so that a request that is just on its way is refused instead of lost.
func (c *serverConn) outlivesTimeout() bool {
	c.mu.Lock()
	lingering, idle := !c.lingerUntil.IsZero(), len(c.running) == 0
	over := lingering && !time.Now().Before(c.lingerUntil)
	c.mu.Unlock()
	if idle && !lingering {
		c.drain()
	}
	return !over
}

// start gives a request to a worker, or refuses it.
func (c *serverConn) start(id uint32, payload []byte) error {
	text, body, err := cutHeader(payload)
	if err != nil {
		return err
	}
	var w *worker
	header := c.headers.get(text)
	c.mu.Lock()
	duplicate := c.running[id] != nil
	if header != nil && !duplicate && !c.draining && len(c.running) < maxConnWorkers {
		if w = c.server.takeWorker(); w != nil {
			c.running[id] = w
		}
	}
	c.mu.Unlock()
	switch {
	case duplicate:
		return errMalformed
	case w == nil:
		return c.out.put(c.server.ctx, refusedFrame, id)
	}
	c.requests.Add(1)
	w.start(c, id, header, body)
	return nil
}

// finish forgets a request. Its worker is not cancelled afterwards.
func (c *serverConn) finish(id uint32) {
	c.mu.Lock()
	delete(c.running, id)
	c.lingerIfDrainedLocked()
	c.mu.Unlock()
	c.requests.Done()
}

func (c *serverConn) cancel(id uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if w := c.running[id]; w != nil {
		w.cancel()
	}
}

// cancelAll returns the number of requests that it cancelled.
func (c *serverConn) cancelAll() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range c.running {
		w.cancel()
	}
	return len(c.running)
}

// drain tells the client to send no more requests, and ends the connection after the last one.
func (c *serverConn) drain() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.draining = true; c.out != nil {
		c.out.signal(closingFrame, 0)
		c.lingerIfDrainedLocked()
	}
}

func (c *serverConn) lingerIfDrainedLocked() {
	if c.draining && len(c.running) == 0 && c.lingerUntil.IsZero() {
		c.lingerUntil = time.Now().Add(linger)
		_ = c.out.socket.SetReadDeadline(c.lingerUntil) // fails only if it is closed
	}
}

// cut closes the connection at once, and returns the number of requests that were running.
func (c *serverConn) cut() int {
	c.mu.Lock()
	out, running := c.out, len(c.running)
	c.mu.Unlock()
	if out != nil {
		out.socket.Close()
	}
	return running
}
