package mux

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"math"
	"net"
	"net/http"
	"sync"
	"time"
)

const (
	clientBuffer       = 64 << 10
	clientWriteTimeout = time.Minute
	// clientIdle is how long an unused connection stays open, at least. A server's is usually longer.
	clientIdle = 10 * time.Second
)

// Errors of [Conn.Do].
var (
	// ErrRefused means that the request did not run, and should be sent another way.
	ErrRefused  = errors.New("mux: the request was not accepted")
	ErrTimeout  = errors.New("timed out waiting for a response")
	ErrTooLarge = errors.New("the response is too large")
)

// Request is a request to the SQL endpoint.
type Request struct {
	Header      []byte // lines from AppendField
	Body        []byte
	Timeout     time.Duration // negative for none
	MaxResponse int64         // bytes of body
}

// Response is a complete response. The caller owns it.
type Response struct {
	Status int
	Header http.Header // if Status is 200, it may be nil or have only the routing hint
	Body   []byte
}

// Conn is the client's end of a connection. It is safe for concurrent use.
type Conn struct {
	in         *bufio.Reader
	out        *outbox
	goroutines sync.WaitGroup
	spare      sync.Pool // of *call

	mu       sync.Mutex
	calls    map[uint32]*call
	lastID   uint32
	received uint64 // frames
	used     bool   // since the read deadline was set
	retired  bool   // it takes no more requests, and closes after the last one
}

// call is a request that awaits its response. Whoever removes it from Conn.calls may use it.
type call struct {
	done     chan error
	timer    *time.Timer
	limit    int64
	pieces   [][]byte
	size     int64 // of pieces
	response Response
}

func newCall() any { return &call{done: make(chan error, 1), timer: time.NewTimer(math.MaxInt64)} }

// Dial opens a connection with dial, and asks the server at url to multiplex it.
func Dial(ctx context.Context, url string, dial func(context.Context) (net.Conn, error)) (
	*Conn, error,
) {
	socket, in, err := dialUpgraded(ctx, url, Protocol, dial)
	if err != nil {
		return nil, err
	}
	if err := socket.SetReadDeadline(time.Now().Add(clientIdle)); err != nil {
		socket.Close()
		return nil, err
	}
	return newConn(socket, in), nil
}

func newConn(socket net.Conn, in *bufio.Reader) *Conn {
	c := &Conn{in: in, out: newOutbox(socket, clientWriteTimeout), calls: make(map[uint32]*call)}
	c.spare.New = newCall
	c.goroutines.Go(c.out.write)
	c.goroutines.Go(c.read)
	return c
}

// Usable reports whether c takes further requests.
func (c *Conn) Usable() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.retired
}

// Close closes c after the requests in progress. If there are none, it waits for c's goroutines.
func (c *Conn) Close() {
	c.mu.Lock()
	c.retired = true
	idle := c.closeIfDoneLocked()
	c.mu.Unlock()
	if idle {
		c.goroutines.Wait()
	}
}

// closeIfDoneLocked interrupts the reader of a retired connection that has no requests.
func (c *Conn) closeIfDoneLocked() bool {
	done := c.retired && len(c.calls) == 0
	if done {
		_ = c.out.socket.SetReadDeadline(time.Unix(1, 0)) // fails only if it is closed
	}
	return done
}

// Do sends a request once, and waits for its response.
func (c *Conn) Do(ctx context.Context, r *Request) (Response, error) {
	if len(r.Header)+len(r.Body) > MaxRequest {
		return Response{}, ErrRefused
	}
	ca := c.spare.Get().(*call)
	defer func() {
		ca.timer.Stop()
		ca.pieces, ca.size, ca.response = nil, 0, Response{}
		c.spare.Put(ca)
	}()
	id, received, ok := c.send(ca, r)
	if !ok {
		return Response{}, ErrRefused
	}
	if r.Timeout >= 0 {
		ca.timer.Reset(r.Timeout)
	}
	var reason error
	select {
	case err := <-ca.done:
		return ca.response, err
	case <-ca.timer.C:
		reason = ErrTimeout
	case <-ctx.Done():
		reason = context.Cause(ctx)
	}
	if c.abandon(id, received) {
		return Response{}, reason
	}
	err := <-ca.done // the reader has just taken the call
	return ca.response, err
}

func (c *Conn) send(ca *call, r *Request) (id uint32, received uint64, ok bool) {
	var size [2]byte
	binary.BigEndian.PutUint16(size[:], uint16(len(r.Header)))
	ca.limit = r.MaxResponse
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.retired || len(c.calls) == maxConnWorkers ||
		!c.out.offer(requestFrame, c.lastID+1, size[:], r.Header, r.Body) {
		return 0, 0, false
	}
	c.lastID, c.used = c.lastID+1, true
	c.calls[c.lastID], c.retired = ca, c.lastID == math.MaxUint32
	return c.lastID, c.received, true
}

// abandon cancels a request, unless its response has arrived. If nothing at all has arrived since
// the request was sent, the connection may be dead, so it takes no more requests.
func (c *Conn) abandon(id uint32, received uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.calls[id] == nil {
		return false
	}
	c.out.signal(cancelFrame, id)
	c.retired = c.retired || c.received == received
	c.removeLocked(id)
	return true
}

func (c *Conn) removeLocked(id uint32) {
	delete(c.calls, id)
	c.closeIfDoneLocked()
}
