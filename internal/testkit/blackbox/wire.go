package blackbox

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
)

// Wire is a kept HTTP connection to POST /v1/api/sql as one caller, for measuring: net/http
// would cost more than what is measured. It is for one goroutine.
type Wire struct {
	// Node is the X-Kalam-Node of the last answer, or 0 if it had none.
	Node int

	net  net.Conn
	r    *bufio.Reader
	host string
	head []byte // request line and headers up to the length
	buf  []byte
	body []byte
}

// DialWire connects to a server at host, host:port. A user that is not "" is whom the caller
// acts as.
func DialWire(host, authorization, user string) (*Wire, error) {
	c, err := net.Dial("tcp", host)
	if err != nil {
		return nil, err
	}
	w := &Wire{net: c, r: bufio.NewReaderSize(c, 16<<10), host: host}
	w.As(authorization, user)
	return w, nil
}

// As has the next requests come from another caller.
func (w *Wire) As(authorization, user string) {
	head := "POST /v1/api/sql HTTP/1.1\r\nHost: " + w.host +
		"\r\nContent-Type: application/json\r\nAuthorization: " + authorization + "\r\n"
	if user != "" {
		head += "X-USER-ID: " + user + "\r\n"
	}
	w.head = []byte(head + "Content-Length: ")
}

// Ask is Do for an answer that must say that it is about a number of rows.
func (w *Wire) Ask(body, count []byte) error {
	answer, err := w.Do(body)
	if err == nil && !bytes.Contains(answer, count) {
		err = fmt.Errorf("an answer without %s: %s", count, answer)
	}
	return err
}

// RowCount is how an answer says that it is about n rows.
func RowCount(n int) []byte { return fmt.Appendf(nil, `],"row_count":%d,`, n) }

// Do sends a JSON body and returns the answer's, valid until the next call. An
// answer other than 200 is an error.
func (w *Wire) Do(body []byte) ([]byte, error) {
	w.buf = append(w.buf[:0], w.head...)
	w.buf = strconv.AppendInt(w.buf, int64(len(body)), 10)
	w.buf = append(w.buf, "\r\n\r\n"...)
	w.buf = append(w.buf, body...)
	if _, err := w.net.Write(w.buf); err != nil {
		return nil, err
	}
	return w.read()
}

func (w *Wire) read() ([]byte, error) {
	status, err := w.line()
	if err != nil {
		return nil, err
	}
	ok := bytes.HasPrefix(status, []byte("HTTP/1.1 200"))
	length, chunked := -1, false
	w.Node = 0
	for {
		line, err := w.line()
		if err != nil {
			return nil, err
		}
		if len(line) == 0 {
			break
		}
		key, value, _ := bytes.Cut(line, []byte(": "))
		switch {
		case bytes.EqualFold(key, []byte("Content-Length")):
			if length, err = strconv.Atoi(string(value)); err != nil {
				return nil, err
			}
		case bytes.EqualFold(key, []byte("X-Kalam-Node")):
			if w.Node, err = strconv.Atoi(string(value)); err != nil {
				return nil, err
			}
		case bytes.EqualFold(key, []byte("Transfer-Encoding")):
			chunked = string(value) == "chunked"
		}
	}
	if err := w.readBody(length, chunked); err != nil {
		return nil, err
	}
	if !ok {
		return nil, fmt.Errorf("answer: %s", w.body)
	}
	return w.body, nil
}

func (w *Wire) readBody(length int, chunked bool) error {
	w.body = w.body[:0]
	if !chunked {
		if length < 0 {
			return errors.New("an answer without a length")
		}
		return w.take(length)
	}
	for {
		line, err := w.line()
		if err != nil {
			return err
		}
		n, err := strconv.ParseUint(string(line), 16, 31)
		if err != nil {
			return err
		}
		if err := w.take(int(n)); err != nil {
			return err
		}
		if _, err := w.line(); err != nil || n == 0 {
			return err
		}
	}
}

// take appends n bytes to the body.
func (w *Wire) take(n int) error {
	from := len(w.body)
	w.body = slices.Grow(w.body, n)[:from+n]
	_, err := io.ReadFull(w.r, w.body[from:])
	return err
}

func (w *Wire) line() ([]byte, error) {
	line, err := w.r.ReadSlice('\n')
	return bytes.TrimRight(line, "\r\n"), err
}

// Close lets go of the connection. A call under way fails.
func (w *Wire) Close() { w.net.Close() }
