package front

import (
	"bytes"
	"errors"
	"net"
	"net/http"
	"sync/atomic"
)

// net/http limits the size of one head, but not of all together. Each short line takes some twenty
// times its size once it is parsed, so a few thousand connections that never finish their heads
// would exhaust the memory, before any of them has logged in.
//
// So what net/http reads for an HTTP/1 head is charged until the handler returns. An ordinary head
// is free. Larger ones share a budget, and a connection that would exceed it is closed.

const (
	freeHeadBytes  = 12 << 10
	largeHeadBytes = 32 << 20 // for all connections
	lineBytes      = 128      // the memory of a parsed line, apart from its text
	// readAhead is the size of net/http's buffer, in which the next head may wait behind a request.
	readAhead = 4 << 10
)

// errLargeHeads makes net/http close the connection without an answer.
var errLargeHeads = &net.OpError{Op: "read", Net: "tcp",
	Err: errors.New("too many large requests are being read")}

// headCharge is the memory of one connection's current head. net/http orders the calls of its
// methods.
type headCharge struct {
	total   *atomic.Int64 // the charges of all connections
	reading bool          // net/http is reading a head
	refused bool
	size    int64
	ahead   int64 // the size of the last read of a body, if it were the beginning of a head
	charged int64
}

// parsedSize returns the most memory that b takes as a part of a head.
func parsedSize(b []byte) int64 {
	lines := min(bytes.Count(b, []byte{'\n'}), bytes.Count(b, []byte{':'}))
	return int64(len(b) + lines*lineBytes)
}

// add counts bytes that net/http is about to get.
func (h *headCharge) add(b []byte) error {
	if len(b) > 1 { // a single byte may only check whether the client is still there
		h.ahead = parsedSize(b[max(len(b)-readAhead, 0):])
	}
	if !h.reading {
		return nil
	}
	h.size += parsedSize(b)
	if more := h.size - freeHeadBytes - h.charged; more > 0 {
		h.charged += more
		h.refused = h.total.Add(more) > largeHeadBytes || h.refused
	}
	if h.refused { // for good, since net/http reads on after an error in the middle of a line
		return errLargeHeads
	}
	return nil
}

func (h *headCharge) release() {
	if h.charged > 0 {
		h.total.Add(-h.charged)
	}
	h.charged = 0
}

// noteState follows a connection that is with net/http.
func noteState(c net.Conn, state http.ConnState) {
	b, ok := asBegun(c)
	if !ok {
		return
	}
	switch h := &b.head; state {
	case http.StateActive:
		h.reading = false
	case http.StateIdle:
		h.release()
		h.reading, h.size = true, h.ahead
	case http.StateClosed:
		h.release()
	}
}
