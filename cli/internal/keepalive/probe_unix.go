//go:build unix

package keepalive

import (
	"errors"
	"net"
	"syscall"
)

const canProbe = true

// isQuiet reports whether a read from socket would block. Otherwise the read consumes a byte,
// so the caller must close the socket.
func isQuiet(socket net.Conn) bool {
	system, ok := socket.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := system.SyscallConn()
	if err != nil {
		return false
	}
	var readErr error
	err = raw.Read(func(fd uintptr) bool {
		_, readErr = syscall.Read(int(fd), make([]byte, 1))
		return true
	})
	return err == nil && errors.Is(readErr, syscall.EAGAIN)
}
