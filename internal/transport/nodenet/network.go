// Package nodenet opens all sockets between the nodes of a cluster. It lies below TLS, and closes
// connections that go silent. It does not dial again; its callers do that when they next send.
//
// No goroutine outlives a call. Each [Conn] has a timer until it is closed.
package nodenet

import (
	"context"
	"net"
	"sync"
)

// Network is one node's access to the others. Addresses are host:port, as configured.
type Network interface {
	// Dial must return when ctx ends. The connection outlives ctx, and supports deadlines.
	Dial(ctx context.Context, address string) (net.Conn, error)
	// Listen returns a listener whose Accept fails with net.ErrClosed after Close.
	Listen(ctx context.Context, address string) (net.Listener, error)
}

type networkKey struct{}

// With replaces TCP for everything that runs under the returned context. A test starts a server
// with it.
func With(ctx context.Context, n Network) context.Context {
	return context.WithValue(ctx, networkKey{}, n)
}

// From returns the network that [With] has set, or else TCP.
func From(ctx context.Context) Network {
	if n, ok := ctx.Value(networkKey{}).(Network); ok {
		return n
	}
	return tcp{}
}

// Listen accepts connections from other nodes.
func Listen(ctx context.Context, address string) (net.Listener, error) {
	return From(ctx).Listen(ctx, address)
}

var bound sync.Map // of Network, by a node's *cluster.Credentials

// Bind records the network of ctx for a node until ctx ends. The engine and the clients are opened
// without a context, so they find it by the node's credentials; see [Of].
func Bind(ctx context.Context, credentials any) {
	bound.Store(credentials, From(ctx))
	context.AfterFunc(ctx, func() { bound.Delete(credentials) })
}

// Of returns the network that [Bind] has recorded, or else TCP.
func Of(credentials any) Network {
	if n, ok := bound.Load(credentials); ok {
		return n.(Network)
	}
	return tcp{}
}
