package ws

import (
	"net"
	"syscall"
)

// unsentBytes limits the data that the kernel buffers beyond what it can send at
// once. Without it, a client that does not read would pin megabytes of socket
// buffer. It does not slow down a client that reads.
const unsentBytes = 16 << 10

// tcpNotSentLowat is TCP_NOTSENT_LOWAT, which package syscall does not define.
const tcpNotSentLowat = 25

// boundUnsent applies unsentBytes to a TCP connection. A failure only costs memory.
func boundUnsent(c net.Conn) error {
	for {
		wrapped, ok := c.(interface{ NetConn() net.Conn })
		if !ok {
			break
		}
		c = wrapped.NetConn()
	}
	t, ok := c.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := t.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = raw.Control(func(fd uintptr) {
		failed = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpNotSentLowat, unsentBytes)
	})
	if err == nil {
		err = failed
	}
	return err
}
