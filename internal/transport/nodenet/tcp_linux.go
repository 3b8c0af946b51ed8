package nodenet

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// unacknowledged reports whether the other machine owes an acknowledgement, and has sent none since
// the last check. TCP_USER_TIMEOUT would also end a connection whose receiver is only slow to read.
func unacknowledged(socket *net.TCPConn) (overdue bool) {
	raw, err := socket.SyscallConn()
	if err != nil {
		return false
	}
	_ = raw.Control(func(fd uintptr) { // fails only if it is closed
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		if err != nil {
			return // TCP's own timeouts remain
		}
		// The times are milliseconds ago. A single probe may just have been lost.
		owed := info.Unacked > 0 && info.Last_data_sent < info.Last_ack_recv || info.Probes > 1
		overdue = owed && time.Duration(info.Last_ack_recv)*time.Millisecond >= checkInterval
	})
	return overdue
}
