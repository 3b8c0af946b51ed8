//go:build !linux || race

package mysql

import "net"

// newDirectSocket returns c; see socket_linux.go.
func newDirectSocket(c net.Conn) net.Conn { return c }
