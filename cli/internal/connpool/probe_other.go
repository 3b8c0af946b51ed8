//go:build !unix

package connpool

import "net"

const canProbe = false

func isQuiet(net.Conn) bool { return false }
