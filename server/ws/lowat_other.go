//go:build !linux

package ws

import "net"

// boundUnsent does nothing here: only on Linux is unsent socket data limited.
func boundUnsent(net.Conn) error { return nil }
