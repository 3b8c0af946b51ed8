package ws

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/gobwas/ws"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
)

// maxAnonymousBytes is the largest message accepted before login.
const maxAnonymousBytes = 64 << 10

// readStep is the first size of a payload's buffer. The buffer doubles as data
// arrives, so a header that claims a huge length costs little.
const readStep = 4 << 10

// protocolError closes a connection with a specific WebSocket status code.
type protocolError struct {
	status    int
	code      fault.Code
	reconnect bool
	message   string
}

func (e *protocolError) Error() string { return fmt.Sprintf("ws: %d %s", e.status, e.message) }

func (e *protocolError) reason() string {
	return wire.CloseReason{Code: e.code, Reconnect: e.reconnect, Message: e.message}.String()
}

func protocolFault(status ws.StatusCode, code fault.Code, format string, args ...any) error {
	return &protocolError{status: int(status), code: code, message: fmt.Sprintf(format, args...)}
}

// errBroken means that the connection can't be read any more.
var errBroken = errors.New("ws: connection lost")

// readMessages moves messages into the inbox until the read buffer is empty. It
// returns errClosed, errBroken, or a *protocolError for invalid input.
func (c *conn) readMessages() error {
	for {
		msg, err := c.readMessage()
		if err == nil {
			c.receive(msg)
		}
		c.incoming.Close()
		if c.incoming = nil; err != nil {
			return err
		}
		if c.in.Buffered() == 0 {
			return nil
		}
	}
}

var errClosed = errors.New("ws: closed by the client")

// readMessage returns the next text message, with its fragments joined. It handles
// any control frames before and between them.
func (c *conn) readMessage() ([]byte, error) {
	var msg []byte
	state := ws.StateServerSide
	for {
		h, err := ws.ReadHeader(c.in)
		if err != nil {
			return nil, headerError(err)
		}
		if err := ws.CheckHeader(h, state); err != nil {
			return nil, protocolFault(ws.StatusProtocolError, fault.MalformedRequest, "%v", err)
		}
		if h.OpCode.IsControl() {
			if err := c.control(h); err != nil {
				return nil, err
			}
			continue
		}
		if h.OpCode == ws.OpBinary {
			return nil, protocolFault(ws.StatusUnsupportedData, fault.Unsupported,
				"binary messages are not supported; send JSON as text")
		}
		if msg, err = c.readPayload(msg, h); err != nil {
			return nil, err
		}
		if h.Fin {
			if !utf8.Valid(msg) {
				return nil, protocolFault(ws.StatusInvalidFramePayloadData,
					fault.MalformedRequest, "a text message is not valid UTF-8")
			}
			return msg, nil
		}
		state = state.Set(ws.StateFragmented)
	}
}

func headerError(err error) error {
	if errors.Is(err, ws.ErrHeaderLengthMSB) || errors.Is(err, ws.ErrHeaderLengthUnexpected) {
		return protocolFault(ws.StatusProtocolError, fault.MalformedRequest, "%v", err)
	}
	return errors.Join(errBroken, err)
}

func (c *conn) readPayload(msg []byte, h ws.Header) ([]byte, error) {
	limit, name := int64(c.srv.opts.MaxMessageBytes), "limits.frame_size"
	if _, err := c.identity(); err != nil && limit > maxAnonymousBytes {
		limit, name = maxAnonymousBytes, "the limit before authentication"
	}
	if int64(len(msg))+h.Length > limit {
		return nil, protocolFault(ws.StatusMessageTooBig, fault.PayloadTooLarge,
			"a message is larger than %d bytes (%s)", limit, name)
	}
	start, left := len(msg), int(h.Length)
	for left > 0 {
		step := min(left, max(readStep, len(msg)-start))
		if err := c.chargeIncoming(len(msg) + step); err != nil {
			return nil, err
		}
		msg = slices.Grow(msg, step)
		n, err := io.ReadFull(c.in, msg[len(msg):len(msg)+step])
		if err != nil {
			return nil, errors.Join(errBroken, err)
		}
		msg = msg[:len(msg)+n]
		left -= n
	}
	ws.Cipher(msg[start:], h.Mask, 0)
	c.lastRead.Store(ticksOf(time.Now()))
	return msg, nil
}

// control handles a control frame: it answers a ping, and returns errClosed for a close.
func (c *conn) control(h ws.Header) error {
	var buf [ws.MaxControlFramePayloadSize]byte
	payload := buf[:h.Length]
	if _, err := io.ReadFull(c.in, payload); err != nil {
		return errors.Join(errBroken, err)
	}
	ws.Cipher(payload, h.Mask, 0)
	c.lastRead.Store(ticksOf(time.Now()))
	switch h.OpCode {
	case ws.OpPing:
		c.sendFrame(ws.OpPong, payload)
	case ws.OpClose:
		return checkClose(payload)
	}
	return nil
}

func checkClose(payload []byte) error {
	if len(payload) > 0 {
		code, reason := ws.ParseCloseFrameData(payload)
		if err := ws.CheckCloseFrameData(code, reason); err != nil {
			return protocolFault(ws.StatusProtocolError, fault.MalformedRequest, "%v", err)
		}
	}
	return errClosed
}
