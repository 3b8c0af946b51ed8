//go:build !race

package mysql

import (
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"
)

// directSocket is a TCP connection whose reads and writes don't notify Go's scheduler. They never
// block, because the socket is non-blocking and Go's poller does the waiting. But package net
// treats them as calls that might, which wakes the runtime's monitor thread after each idle moment
// and lets it hand the connection's processor to another thread.
//
// One read and one write may run at a time. The race detector needs package syscall's annotations,
// so it gets the plain connection.
type directSocket struct {
	net.Conn
	raw     syscall.RawConn
	in, out transfer
}

// transfer is the state of one direction. It is a field so that a call allocates nothing.
type transfer struct {
	trap    uintptr
	buffer  []byte
	n       int
	errno   syscall.Errno
	attempt func(fd uintptr) (done bool) // try, bound once
}

// newDirectSocket returns a directSocket for c, or c itself if it is not an open TCP connection.
func newDirectSocket(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	s := &directSocket{Conn: c, raw: raw}
	s.in.trap, s.in.attempt = syscall.SYS_READ, s.in.try
	s.out.trap, s.out.attempt = syscall.SYS_WRITE, s.out.try
	return s
}

// try makes the system call, and returns false if the socket is not ready.
func (t *transfer) try(fd uintptr) (done bool) {
	for {
		n, _, errno := syscall.RawSyscall(t.trap, fd, uintptr(unsafe.Pointer(&t.buffer[0])),
			uintptr(len(t.buffer)))
		if t.n, t.errno = int(n), errno; errno != syscall.EINTR {
			return errno != syscall.EAGAIN
		}
	}
}

// result returns the outcome of the last attempt, given the poller's error.
func (t *transfer) result(call string, err error) (int, error) {
	switch t.buffer = nil; {
	case err != nil:
		return 0, err
	case t.errno != 0:
		return 0, os.NewSyscallError(call, t.errno)
	}
	return t.n, nil
}

// Read implements net.Conn.
func (s *directSocket) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	s.in.buffer = b
	n, err := s.in.result("read", s.raw.Read(s.in.attempt))
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

// Write implements net.Conn.
func (s *directSocket) Write(b []byte) (written int, err error) {
	for written < len(b) && err == nil {
		var n int
		s.out.buffer = b[written:]
		n, err = s.out.result("write", s.raw.Write(s.out.attempt))
		written += n
	}
	return written, err
}
