//go:build !unix

package keepalive

import "net"

const canProbe = false

func isQuiet(net.Conn) bool { return false }
