package nodenet

import (
	"context"
	"net"
	"time"
)

// connectTimeout is short because TCP waits ever longer before it repeats a lost SYN, so a new
// attempt notices sooner that a partition has ended.
const connectTimeout = time.Second

// headStart is how long an address is tried before the name's next one joins in.
const headStart = 200 * time.Millisecond

// keepAlive gives an idle connection packets to acknowledge.
var keepAlive = net.KeepAliveConfig{
	Enable: true, Idle: time.Second, Interval: time.Second, Count: 3,
}

type tcp struct{}

// Listen implements Network.
func (tcp) Listen(ctx context.Context, address string) (net.Listener, error) {
	return new(net.ListenConfig).Listen(ctx, "tcp", address)
}

// Dial implements Network.
func (tcp) Dial(ctx context.Context, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	// The default resolver would join an earlier lookup, whose packets may have been lost.
	addresses, err := new(net.Resolver).LookupHost(ctx, host)
	if err != nil {
		return nil, err
	}
	if len(addresses) == 0 {
		return nil, &net.DNSError{Err: "no addresses", Name: host}
	}
	dialer := net.Dialer{Timeout: connectTimeout, KeepAliveConfig: keepAlive}
	return dialFirst(ctx, addresses, func(ctx context.Context, ip string) (net.Conn, error) {
		return dialer.DialContext(ctx, "tcp", net.JoinHostPort(ip, port))
	})
}

// dialFirst returns the first connection to any of the addresses. Each attempt starts when the one
// before has failed, or has had a head start. A net.Dialer would spend all its time on a dead one.
func dialFirst(
	ctx context.Context, addresses []string, dial func(context.Context, string) (net.Conn, error),
) (net.Conn, error) {
	if len(addresses) == 1 {
		return dial(ctx, addresses[0])
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var first net.Conn
	var firstErr error
	done := make(chan struct{})
	go func() {
		defer close(done)
		if first, firstErr = dial(ctx, addresses[0]); firstErr == nil {
			cancel()
		}
	}()
	select {
	case <-done:
		if firstErr == nil {
			return first, nil
		}
	case <-time.After(headStart):
	}
	other, err := dialFirst(ctx, addresses[1:], dial)
	if err != nil {
		<-done
		return first, firstErr
	}
	cancel()
	if <-done; firstErr == nil {
		first.Close()
	}
	return other, nil
}
