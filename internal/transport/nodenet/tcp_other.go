//go:build !linux

package nodenet

import "net"

// unacknowledged is not known on this system, which relies on heartbeats and keepalive probes.
func unacknowledged(*net.TCPConn) bool { return false }
