package nodenet

import (
	"context"
	"crypto/tls"
	"net"
	"time"
)

const dialTimeout = time.Second

// Dial connects to a node.
func Dial(ctx context.Context, n Network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return n.Dial(ctx, address)
}

// DialTLS is [Dial] with a handshake, which may take as long as timeout.
func DialTLS(
	ctx context.Context, n Network, address string, config *tls.Config, timeout time.Duration,
) (net.Conn, error) {
	socket, err := Dial(ctx, n, address)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	secure := tls.Client(socket, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		socket.Close()
		return nil, err
	}
	return secure, nil
}
