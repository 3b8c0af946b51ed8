// Package drill implements the setting server.drill. Code that connects to another service, or that
// changes a storage, asks it first. A drill applies to the whole process, so that no part of a
// server can be left out of it. The package has no goroutines.
package drill

import (
	"context"
	"net"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

var running atomic.Int32

// Begin starts a drill, which lasts until end is called.
func Begin() (end func()) {
	running.Add(1)
	return func() { running.Add(-1) }
}

// On reports whether a drill is running.
func On() bool { return running.Load() > 0 }

// Refuse returns the error for an action that a drill prevents, such as "call example.com".
func Refuse(action string) error {
	return fault.New(fault.PermissionDenied, "the server may not %s while server.drill is on", action)
}

// Guard returns d.DialContext, which during a drill fails before it looks up the host.
func Guard(d *net.Dialer) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if On() {
			return nil, Refuse("call " + address)
		}
		return d.DialContext(ctx, network, address)
	}
}
