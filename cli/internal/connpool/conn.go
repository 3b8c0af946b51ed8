package connpool

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/transport/mux"
)

const (
	maxHeaderBytes = 1 << 20
	readBuffer     = 16 << 10
	// maxTrustedLength is the largest body that is allocated before it has arrived.
	maxTrustedLength = 1 << 20
	// probeAfter is how long a connection may be idle before it is probed. A server that closes it
	// sooner could as well close it just after the probe.
	probeAfter = time.Millisecond
)

// conn is an HTTP/1.1 connection that serves one request at a time.
type conn struct {
	pool    *Pool
	socket  net.Conn
	limited io.LimitedReader // between socket and in; it bounds a response's header
	in      *bufio.Reader
	out     []byte

	idleSince time.Time
	expiry    *time.Timer // runs while the connection is idle
}

func newConn(p *Pool, socket net.Conn) *conn {
	c := &conn{pool: p, socket: socket}
	c.limited.R = socket
	c.in = bufio.NewReaderSize(&c.limited, readBuffer)
	c.expiry = time.AfterFunc(math.MaxInt64, func() { p.expire(c) })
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

// post sends r, and then returns c to the pool or closes it.
func (c *conn) post(ctx context.Context, r *mux.Request, deadline time.Time) (mux.Response, error) {
	unwatch := func() bool { return true }
	if ctx.Done() != nil {
		unwatch = context.AfterFunc(ctx, c.close)
	}
	resp, reusable, err := c.exchange(r, deadline)
	if unwatch() && reusable && err == nil {
		c.pool.keep(c)
	} else {
		c.close()
	}
	switch {
	case err == nil:
		return resp, nil
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	case errors.Is(err, os.ErrDeadlineExceeded):
		err = mux.ErrTimeout
	}
	return mux.Response{}, err
}

func (c *conn) exchange(r *mux.Request, deadline time.Time) (
	_ mux.Response, reusable bool, err error,
) {
	c.out = append(append(c.out[:0], c.pool.requestLine...), r.Header...)
	c.out = strconv.AppendInt(append(c.out, "Content-Length: "...), int64(len(r.Body)), 10)
	c.out = append(append(c.out, "\r\n\r\n"...), r.Body...)
	if err := c.socket.SetDeadline(deadline); err != nil {
		return mux.Response{}, false, err
	}
	if _, err := c.socket.Write(c.out); err != nil {
		return mux.Response{}, false, err
	}
	c.limited.N = maxHeaderBytes
	if _, err := c.in.Peek(1); err != nil {
		return mux.Response{}, false, err
	}
	arrived, _ := c.in.Peek(c.in.Buffered())
	headSize, length, hint, ok := scanHead(arrived)
	if !ok || length > min(r.MaxResponse, maxTrustedLength) {
		return c.readAnyResponse(r.MaxResponse)
	}
	_, _ = c.in.Discard(headSize) // it is buffered
	c.limited.N = math.MaxInt64
	body := make([]byte, length)
	_, err = io.ReadFull(c.in, body)
	return mux.Response{Status: http.StatusOK, Header: hint, Body: body}, true, err
}

// scanHead recognizes the head of a success exactly as a KalamDB server writes it. hint has the
// fields that name a node of a cluster, and is nil without them.
func scanHead(b []byte) (headSize int, length int64, hint http.Header, ok bool) {
	rest, ok := bytes.CutPrefix(b, []byte("HTTP/1.1 200 OK\r\n"))
	for length = -1; ok; {
		var line []byte
		if line, rest, ok = bytes.Cut(rest, []byte("\r\n")); ok && len(line) == 0 {
			return len(b) - len(rest), length, hint, length >= 0
		}
		name, value, named := bytes.Cut(line, []byte(": "))
		ok = ok && named && !slices.ContainsFunc(value, isControl)
		switch string(name) {
		case "Date", "Content-Type", "X-Request-Id":
		case "X-Kalam-Node", "X-Kalam-Node-Url":
			if hint == nil {
				hint = make(http.Header)
			}
			hint.Add(string(name), string(bytes.Trim(value, " ")))
		case "Content-Length":
			n, err := strconv.ParseUint(string(value), 10, 31)
			length, ok = int64(n), ok && err == nil && length < 0
		default:
			ok = false
		}
	}
	return 0, 0, nil, false
}

func isControl(c byte) bool { return c < ' ' || c == 0x7F }

// readAnyResponse has net/http parse the response.
func (c *conn) readAnyResponse(limit int64) (_ mux.Response, reusable bool, err error) {
	var resp *http.Response
	for resp == nil || resp.StatusCode < http.StatusOK { // an interim response is followed by another
		if resp, err = http.ReadResponse(c.in, nil); err != nil {
			return mux.Response{}, false, err
		}
	}
	if resp.StatusCode/100 == 3 { // net/http follows redirects
		return mux.Response{}, false, mux.ErrRefused
	}
	c.limited.N = math.MaxInt64
	body, err := ReadBody(resp, limit)
	return mux.Response{Status: resp.StatusCode, Header: resp.Header, Body: body}, !resp.Close, err
}

// ReadBody reads the body of resp. It returns [mux.ErrTooLarge] for more than limit bytes.
func ReadBody(resp *http.Response, limit int64) ([]byte, error) {
	expected := min(max(resp.ContentLength, 0), maxTrustedLength)
	body := bytes.NewBuffer(make([]byte, 0, expected+bytes.MinRead))
	n, err := body.ReadFrom(io.LimitReader(resp.Body, min(limit, math.MaxInt64-1)+1))
	if err == nil && n > limit {
		err = mux.ErrTooLarge
	}
	return body.Bytes(), err
}
