//go:build linux && !race

package rawsocket

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"
)

// maxBytes bounds one raw call, during which the thread can't be preempted.
const maxBytes = 64 << 10

// Wrap returns a connection that behaves like c, and whose method NetConn returns c. If c is not a
// TCP connection, it returns c.
func Wrap(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c // its own methods report the error
	}
	w := &conn{Conn: c, raw: raw}
	w.reader.trap, w.writer.trap = syscall.SYS_READ, syscall.SYS_WRITE
	w.reader.attempt, w.writer.attempt = w.reader.call, w.writer.call
	return w
}

type conn struct {
	net.Conn
	raw            syscall.RawConn
	reader, writer operation
}

// operation has the arguments and results of a system call, which a closure would allocate.
type operation struct {
	trap    uintptr
	attempt func(fd uintptr) (done bool)

	mu    sync.Mutex // held while waiting for the socket, like the lock in package net
	data  []byte
	count int
	errno syscall.Errno
}

// call makes the system call, and reports false if the socket is not ready.
func (o *operation) call(fd uintptr) bool {
	for {
		n, _, errno := syscall.RawSyscall(o.trap, fd, uintptr(unsafe.Pointer(&o.data[0])),
			uintptr(min(len(o.data), maxBytes)))
		if o.count, o.errno = int(n), errno; errno != syscall.EINTR {
			return errno != syscall.EAGAIN
		}
	}
}

// NetConn returns the TCP connection.
func (c *conn) NetConn() net.Conn { return c.Conn }

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return c.Conn.Read(p)
	}
	o := &c.reader
	o.mu.Lock()
	defer o.mu.Unlock()
	o.data = p
	err := c.raw.Read(o.attempt)
	switch o.data = nil; {
	case err != nil || o.errno != 0:
		return 0, c.failure("read", err, o.errno)
	case o.count == 0:
		return 0, io.EOF
	}
	return o.count, nil
}

// Write implements net.Conn.
func (c *conn) Write(p []byte) (int, error) {
	o := &c.writer
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(p) == 0 || len(p) > maxBytes {
		return c.Conn.Write(p)
	}
	for written := 0; written < len(p); written += o.count {
		o.data = p[written:]
		err := c.raw.Write(o.attempt)
		if o.data = nil; err != nil || o.errno != 0 {
			return written, c.failure("write", err, o.errno)
		}
	}
	return len(p), nil
}

// failure returns the error that package net would, since net/http and others examine its Op.
func (c *conn) failure(op string, waiting error, errno syscall.Errno) error {
	cause := os.NewSyscallError(op, errno)
	if waiting != nil {
		cause = waiting
	}
	if e, ok := errors.AsType[*net.OpError](waiting); ok {
		cause = e.Err
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: cause}
}
