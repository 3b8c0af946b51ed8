//go:build unix

package connpool

import (
	"errors"
	"net"
	"syscall"
	"time"
)

const canProbe = true

// isQuiet reports whether a read from socket would block. Otherwise the read consumes a byte,
// so the caller must close the socket.
func isQuiet(socket net.Conn) bool {
	system, ok := socket.(syscall.Conn)
	if !ok || socket.SetReadDeadline(time.Time{}) != nil { // that of the last request may have passed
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
