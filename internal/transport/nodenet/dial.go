package nodenet

import (
	"context"
	"crypto/tls"
	"net"
	"time"
)

// dialTimeout includes the name lookup.
const dialTimeout = 2 * time.Second

// Dial connects to a node. The connection closes itself after SilenceLimit of silence.
func Dial(ctx context.Context, n Network, address string) (*Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	socket, err := n.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return Watch(socket, SilenceLimit), nil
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
