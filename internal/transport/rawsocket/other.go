//go:build !linux || race

package rawsocket

import "net"

// Wrap returns c. The race detector relies on package net to order a write before its read.
func Wrap(c net.Conn) net.Conn { return c }
