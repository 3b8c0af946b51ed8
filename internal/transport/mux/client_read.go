package mux

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/wire"
)

// read delivers responses until the connection ends, and then fails the remaining requests.
func (c *Conn) read() {
	var err error
	for err == nil {
		err = c.readFrame()
	}
	c.out.socket.Close()
	c.out.close()
	c.mu.Lock()
	failed := c.calls
	c.calls, c.retired = nil, true
	c.mu.Unlock()
	for _, ca := range failed {
		ca.done <- err
	}
}

func (c *Conn) readFrame() error {
	var b [frameHeadSize]byte
	if err := c.fill(b[:]); err != nil {
		return err
	}
	head := parseFrameHead(b[:])
	if head.size > maxFrame {
		return errMalformed
	}
	payload := make([]byte, head.size)
	if err := c.fill(payload); err != nil {
		return err
	}
	var response Response
	switch head.kind {
	case responseFrame:
		if len(payload) < 2 {
			return errMalformed
		}
		header, body, err := cutHeader(payload[2:])
		if err != nil {
			return err
		}
		response.Status, payload = int(binary.BigEndian.Uint16(payload)), body
		if response.Status != http.StatusOK || bytes.Contains(header, []byte(wire.HeaderNode)) {
			response.Header = parseHeader(string(header))
		}
	case pieceFrame:
		c.out.signal(confirmFrame, 0)
	case refusedFrame, closingFrame:
	default:
		return errMalformed
	}
	if ca, err := c.receive(head, payload); ca != nil {
		if err == nil {
			response.Body = ca.body(payload)
			ca.response = response
		}
		ca.done <- err
	}
	return nil
}

// receive records a frame. If that ends a request, it removes and returns the call.
func (c *Conn) receive(head frameHead, body []byte) (ca *call, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.received++
	switch ca = c.calls[head.id]; {
	case head.kind == closingFrame:
		c.retired = true
		c.closeIfDoneLocked()
		return nil, nil
	case ca == nil: // it was abandoned
		return nil, nil
	case head.kind == refusedFrame:
		err = ErrRefused
	case ca.size+int64(len(body)) > ca.limit:
		c.out.signal(cancelFrame, head.id)
		err = ErrTooLarge
	case head.kind == pieceFrame:
		ca.pieces, ca.size = append(ca.pieces, body), ca.size+int64(len(body))
		return nil, nil
	}
	c.removeLocked(head.id)
	return ca, err
}

// body joins the pieces.
func (ca *call) body(last []byte) []byte {
	if ca.pieces == nil {
		return last
	}
	body := make([]byte, 0, ca.size+int64(len(last)))
	for _, piece := range ca.pieces {
		body = append(body, piece...)
	}
	return append(body, last...)
}

// fill reads len(p) bytes.
func (c *Conn) fill(p []byte) error {
	for len(p) > 0 {
		b, err := c.in.Peek(min(len(p), clientBuffer))
		n, _ := c.in.Discard(copy(p, b)) // they are buffered
		if p = p[n:]; errors.Is(err, os.ErrDeadlineExceeded) {
			err = c.renewDeadline()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// renewDeadline returns io.EOF instead if c has no requests, and is retired or has not been used
// since the last call.
func (c *Conn) renewDeadline() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.calls) == 0 && (c.retired || !c.used) {
		c.retired = true
		return io.EOF
	}
	c.used = false
	return c.out.socket.SetReadDeadline(time.Now().Add(clientIdle))
}
