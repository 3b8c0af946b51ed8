package nodenet

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/transport/rawsocket"
)

const (
	// SilenceLimit is how long a dialled connection may be silent.
	SilenceLimit = 3 * time.Second
	// PauseLimit is how long a connection may be silent if a new one would not help.
	PauseLimit = time.Minute

	checkInterval = 500 * time.Millisecond
	// HeartbeatInterval is how often the other end must write after [Conn.ExpectHeartbeats].
	HeartbeatInterval = checkInterval / 2
)

// ErrSilent is the error of reads and writes on a connection that was closed for its silence.
var ErrSilent = errors.New("the connection went silent")

// Conn is a connection that closes itself when it is silent for too long. TCP alone retransmits
// for a quarter of an hour, at intervals that grow to minutes.
//
// By default, silence means that the other machine does not acknowledge packets. That needs nothing
// from the other process, which may be paused or run an older release, but it sees no further than
// a relay. With heartbeats, silence means that a Read waits and no byte arrives. Neither depends on
// the size of a message or the speed of the link.
//
// Silence is counted in checks, each of which schedules the next. A deadline would also expire
// while this process is the one that is paused.
type Conn struct {
	net.Conn
	raw   net.Conn // the same socket, for reads and writes
	limit time.Duration

	reading  atomic.Bool
	received atomic.Bool // since the last check
	expired  atomic.Bool

	mu         sync.Mutex
	timer      *time.Timer // nil after Close
	heartbeats bool
	excused    func() bool
	silence    time.Duration
	unexcused  time.Duration // a part of silence
}

// Watch returns a connection that closes socket once it has been silent for limit.
func Watch(socket net.Conn, limit time.Duration) *Conn {
	c := &Conn{Conn: socket, raw: rawsocket.Wrap(socket), limit: limit}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.timer = time.AfterFunc(checkInterval, c.check)
	return c
}

// ExpectHeartbeats declares that the other end writes at least every HeartbeatInterval. While
// excused returns true, silence counts only towards PauseLimit. excused may be nil.
func (c *Conn) ExpectHeartbeats(excused func() bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.heartbeats, c.excused = true, excused
}

// Silent reports whether the last check found the connection silent.
func (c *Conn) Silent() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.silence > 0
}

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (int, error) {
	c.reading.Store(true)
	n, err := c.raw.Read(p)
	if n > 0 {
		c.received.Store(true)
	}
	c.reading.Store(false)
	return n, c.explain(err)
}

// Write implements net.Conn.
func (c *Conn) Write(p []byte) (int, error) {
	n, err := c.raw.Write(p)
	return n, c.explain(err)
}

// CloseWrite ends the sending direction, if the network can.
func (c *Conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// Close implements net.Conn. Unlike the Close of a TLS connection above it, it never blocks.
func (c *Conn) Close() error {
	c.mu.Lock()
	if c.timer != nil {
		c.timer.Stop()
		c.timer = nil
	}
	c.mu.Unlock()
	return c.Conn.Close()
}

func (c *Conn) explain(err error) error {
	if err != nil && c.expired.Load() {
		return ErrSilent
	}
	return err
}

func (c *Conn) check() {
	c.mu.Lock()
	heartbeats, excused := c.heartbeats, c.excused
	c.mu.Unlock()
	socket, isTCP := c.Conn.(*net.TCPConn)
	var silent bool
	if heartbeats {
		silent = !c.received.Swap(false) && c.reading.Load()
	} else if simulated, ok := c.Conn.(interface{ Unacknowledged() bool }); ok {
		silent = simulated.Unacknowledged()
	} else {
		silent = isTCP && unacknowledged(socket)
	}
	if c.record(silent, excused != nil && excused()) {
		return
	}
	c.expired.Store(true)
	if isTCP {
		_ = socket.SetLinger(0) // discards unsent requests, which would otherwise arrive much later
	}
	_ = c.Close() // its users get ErrSilent
}

// record counts a check and schedules the next one. It returns false if a limit has been reached.
func (c *Conn) record(silent, excused bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.silence += checkInterval
	if !excused {
		c.unexcused += checkInterval
	}
	if !silent {
		c.silence, c.unexcused = 0, 0
	}
	if c.unexcused >= c.limit || c.silence >= PauseLimit {
		return false
	}
	if c.timer != nil {
		c.timer.Reset(checkInterval)
	}
	return true
}
