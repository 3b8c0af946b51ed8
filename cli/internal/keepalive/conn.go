package keepalive

import (
	"bufio"
	"context"
	"errors"
	"io"
	"math"
	"net"
	"net/http"
	"time"
)

const (
	maxHeaderBytes = 1 << 20
	readBuffer     = 16 << 10
	// probeAfter is how long a connection may be idle before it is probed. A server that closes it
	// sooner could as well close it just after the probe.
	probeAfter = time.Millisecond
)

// conn is a connection that serves one request at a time.
type conn struct {
	transport *Transport
	socket    net.Conn
	limited   io.LimitedReader // between socket and in; it bounds a response's header
	in        *bufio.Reader
	out       *bufio.Writer

	idleSince time.Time
	expiry    *time.Timer // runs while the connection is idle
}

func newConn(t *Transport, socket net.Conn) *conn {
	c := &conn{transport: t, socket: socket, out: bufio.NewWriter(socket)}
	c.limited.R = socket
	c.in = bufio.NewReaderSize(&c.limited, readBuffer)
	c.expiry = time.AfterFunc(math.MaxInt64, func() { t.expire(c) })
	c.expiry.Stop()
	return c
}

// usable reports whether the server has neither closed the idle connection nor written to it.
func (c *conn) usable() bool {
	return c.in.Buffered() == 0 && (time.Since(c.idleSince) < probeAfter || isQuiet(c.socket))
}

func (c *conn) close() {
	_ = c.socket.Close() // no request depends on it any more
}

// roundTrip sends req. The response's body owns the connection afterwards.
func (c *conn) roundTrip(req *http.Request) (*http.Response, error) {
	b := &body{conn: c, ctx: req.Context(), unwatch: context.AfterFunc(req.Context(), c.close)}
	resp, err := c.exchange(req)
	if err != nil {
		return nil, b.finish(err)
	}
	b.source, b.reusable = resp.Body, !resp.Close
	resp.Body = b
	return resp, nil
}

func (c *conn) exchange(req *http.Request) (*http.Response, error) {
	if err := req.Write(c.out); err != nil {
		return nil, err
	}
	if err := c.out.Flush(); err != nil {
		return nil, err
	}
	c.limited.N = maxHeaderBytes
	for {
		resp, err := http.ReadResponse(c.in, req)
		if err != nil {
			return nil, err
		}
		if resp.StatusCode >= http.StatusOK { // an interim response is followed by another
			c.limited.N = math.MaxInt64
			return resp, nil
		}
	}
}

// body is a response's body. It releases the connection when it is read to its end, and closes
// the connection otherwise. One goroutine at a time may use it.
type body struct {
	conn     *conn
	source   io.Reader
	reusable bool
	ctx      context.Context
	unwatch  func() bool
	err      error // set once the body no longer owns conn
}

func (b *body) Read(p []byte) (int, error) {
	if b.err != nil {
		return 0, b.err
	}
	n, err := b.source.Read(p)
	if err != nil {
		err = b.finish(err)
	}
	return n, err
}

func (b *body) Close() error {
	if b.err == nil {
		_ = b.finish(http.ErrBodyReadAfterClose) // for later reads
	}
	return nil
}

// finish gives up the connection, and returns the error to report for err.
func (b *body) finish(err error) error {
	complete := b.source != nil && errors.Is(err, io.EOF)
	if b.unwatch() && complete && b.reusable {
		b.conn.transport.release(b.conn)
	} else {
		b.conn.close()
	}
	if !complete && b.ctx.Err() != nil {
		err = context.Cause(b.ctx)
	}
	b.err = err
	return err
}
