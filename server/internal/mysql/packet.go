package mysql

import (
	"bufio"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/memory"
)

const (
	headerSize = 4
	// maxFrame is the largest payload of one frame. A longer packet continues in further frames.
	maxFrame = 1<<24 - 1
	// readBufferSize is also the size of the largest packet that is read without being copied.
	readBufferSize = 4 << 10
	// flushSize is how much of a result is collected before it is sent.
	flushSize = 32 << 10
	// transferStep is how many bytes a client must send or receive within one timeout.
	transferStep = 512 << 10
)

var errOutOfOrder = fault.New(fault.MalformedRequest,
	"a packet has the wrong sequence number; connect with a MySQL client").
	WithMySQL(fault.MySQLPacketsOutOfOrder)

// stream reads and writes the packets of one connection. It is not safe for concurrent use.
type stream struct {
	net net.Conn
	in  *bufio.Reader
	out []byte // packets that were not sent yet
	seq byte   // of the next frame, in either direction

	// timeout is the time that the client has for each transferStep of a packet that has begun,
	// and of a response.
	timeout time.Duration
	// deadline, unless it is zero, replaces timeout. It bounds a whole login.
	deadline time.Time
	// memory is charged for the packet that was read last. The caller resets it.
	memory memory.Account
	// err is the first error of a write. Later output is discarded.
	err error
}

func (s *stream) attach(c net.Conn) { s.net, s.in = c, bufio.NewReaderSize(c, readBufferSize) }

func (s *stream) nextDeadline() time.Time {
	if !s.deadline.IsZero() {
		return s.deadline
	}
	return time.Now().Add(s.timeout)
}

// peek returns the next n bytes, where n is at most readBufferSize.
func (s *stream) peek(n int) ([]byte, error) {
	if s.in.Buffered() < n {
		if err := s.net.SetReadDeadline(s.nextDeadline()); err != nil {
			return nil, err
		}
	}
	return s.in.Peek(n)
}

// take consumes the next n bytes, which are valid until the next read.
func (s *stream) take(n int) ([]byte, error) {
	b, err := s.peek(n)
	if err == nil {
		_, err = s.in.Discard(n)
	}
	return b, err
}

// readHeader returns the size of the next frame.
func (s *stream) readHeader() (int, error) {
	h, err := s.take(headerSize)
	if err != nil {
		return 0, err
	}
	if h[3] != s.seq {
		return 0, errOutOfOrder
	}
	s.seq++
	return int(h[0]) | int(h[1])<<8 | int(h[2])<<16, nil
}

// read returns the next packet, which is valid until the next read. Memory is taken as bytes
// arrive, so a header alone reserves little. A *fault.Error should be sent to the client. After
// any error the position in the stream is lost, and the connection must be closed.
func (s *stream) read(limit int) (packet []byte, err error) {
	for {
		size, err := s.readHeader()
		switch {
		case err != nil:
			return nil, err
		case len(packet)+size > limit:
			return nil, fault.New(fault.PayloadTooLarge, "the packet is larger than %d bytes "+
				"(max_allowed_packet, set by limits.body_size); send less data at once", limit)
		case packet == nil && size <= readBufferSize:
			return s.take(size)
		}
		if packet, err = s.readFrame(packet, size); err != nil || size < maxFrame {
			return packet, err
		}
	}
}

// readFrame appends size bytes to packet.
func (s *stream) readFrame(packet []byte, size int) ([]byte, error) {
	for end := len(packet) + size; len(packet) < end; {
		at := len(packet)
		step := min(end-at, max(at, readBufferSize), transferStep)
		// The buffer has spare capacity, and the command makes a copy of its content.
		if err := s.memory.Grow(3 * int64(step)); err != nil {
			return nil, err
		}
		if err := s.net.SetReadDeadline(s.nextDeadline()); err != nil {
			return nil, err
		}
		packet = slices.Grow(packet, step)[:at+step]
		if _, err := io.ReadFull(s.in, packet[at:]); err != nil {
			return nil, err
		}
	}
	return packet, nil
}

// begin starts a packet. Append the payload to the result, and pass that to end.
func (s *stream) begin() []byte { return append(s.out, 0, 0, 0, 0) }

// end completes a packet, and sends the buffer if it is full.
func (s *stream) end(b []byte) {
	start := len(s.out)
	if payload := b[start+headerSize:]; len(payload) >= maxFrame {
		s.sendFrames(payload)
		return
	}
	binary.LittleEndian.PutUint32(b[start:], s.header(len(b)-start-headerSize))
	if s.out = b; len(b) >= flushSize {
		s.send(b)
		s.out = b[:0]
	}
}

func (s *stream) header(size int) uint32 {
	s.seq++
	return uint32(size) | uint32(s.seq-1)<<24
}

// sendFrames sends the buffer, and then a payload that needs several frames.
func (s *stream) sendFrames(payload []byte) {
	s.send(s.out)
	s.out = nil
	for size := maxFrame; size == maxFrame; payload = payload[size:] {
		size = min(len(payload), maxFrame)
		s.send(binary.LittleEndian.AppendUint32(nil, s.header(size)))
		s.send(payload[:size])
	}
}

func (s *stream) send(b []byte) {
	for len(b) > 0 && s.err == nil {
		n := min(len(b), transferStep)
		if s.err = s.net.SetWriteDeadline(s.nextDeadline()); s.err == nil {
			_, s.err = s.net.Write(b[:n])
		}
		b = b[n:]
	}
}

// flush ends a response. It returns the first error of any write.
func (s *stream) flush() error {
	s.send(s.out)
	if s.out = s.out[:0]; cap(s.out) > 2*flushSize {
		s.out = nil
	}
	return s.err
}

// appendLength appends a length-encoded integer.
func appendLength(b []byte, n uint64) []byte {
	switch {
	case n < nullValue:
		return append(b, byte(n))
	case n < 1<<16:
		return binary.LittleEndian.AppendUint16(append(b, 0xfc), uint16(n))
	case n < 1<<24:
		return append(b, 0xfd, byte(n), byte(n>>8), byte(n>>16))
	}
	return binary.LittleEndian.AppendUint64(append(b, 0xfe), n)
}

// appendString appends a length-encoded string.
func appendString[T ~string | ~[]byte](b []byte, s T) []byte {
	return append(appendLength(b, uint64(len(s))), s...)
}
