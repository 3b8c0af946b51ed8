package simulated_test

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/tests/system/outage"
)

// Like TCP on Linux, the network doubles the pause after each lost attempt. That is why a connection
// stays silent long after its link has healed.
const (
	firstDialPause   = time.Second
	firstResendPause = 200 * time.Millisecond
	longestPause     = 2 * time.Minute
)

const (
	clients      = 0    // the number of the test's own host
	queuedWrites = 4096 // in each direction of a connection; further writes block
)

// network connects hosts in memory.
type network struct {
	life context.Context // ends all connections
	wg   sync.WaitGroup

	mu        sync.Mutex
	listeners map[netip.AddrPort]*listener
	cut       outage.Links
	opened    int // the number of the latest connection
	forgotten int // connections between nodes up to this number are dead
}

func addressOf(id, port int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 1, byte(id)}), uint16(port))
}

func (w *network) Cut(links outage.Links) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cut = links
}

func (w *network) Forget() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.forgotten = w.opened
}

// route is the way of one connection.
type route struct {
	outage.Link
	number int
}

// loses reports whether a packet or its acknowledgement would be lost.
func (w *network) loses(r route) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.cut.Has(r.From, r.To, r.Port) || w.cut.Has(r.To, r.From, 0) ||
		r.From != clients && r.number <= w.forgotten
}

// await waits until an attempt gets through.
func (w *network) await(ctx context.Context, r route, pause time.Duration) error {
	for ; w.loses(r); pause = min(2*pause, longestPause) {
		if err := retry.Sleep(ctx, pause); err != nil {
			return err
		}
	}
	return nil
}

// carry copies one direction of a connection, and then its end.
func (w *network) carry(r route, from, to net.Conn) {
	queue := make(chan []byte, queuedWrites)
	stop := context.AfterFunc(w.life, func() { from.Close() })
	w.wg.Go(func() {
		defer close(queue)
		defer stop()
		for buffer := make([]byte, 16<<10); ; {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			queue <- bytes.Clone(buffer[:n])
		}
	})
	w.wg.Go(func() {
		for data := range queue {
			if w.await(w.life, r, firstResendPause) == nil {
				_, _ = to.Write(data) // if the receiver has closed, the other direction reports it
			}
		}
		_ = w.await(w.life, r, firstResendPause)
		to.Close()
	})
}

// host is one machine's nodenet.Network.
type host struct {
	*network
	id int
}

func (h host) Dial(ctx context.Context, address string) (net.Conn, error) {
	to := netip.MustParseAddrPort(address)
	h.mu.Lock()
	h.opened++
	r := route{outage.Link{From: h.id, To: int(to.Addr().As4()[3]), Port: int(to.Port())}, h.opened}
	l := h.listeners[to]
	h.mu.Unlock()
	if err := h.await(ctx, r, firstDialPause); err != nil {
		return nil, &net.OpError{Op: "dial", Err: err}
	}
	refused := &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	if l == nil {
		return nil, refused
	}
	dialled, near := net.Pipe()
	accepted, far := net.Pipe()
	from := addressOf(h.id, r.number)
	select {
	case l.backlog <- conn{accepted, to, from, h.network, r}:
	case <-l.closed:
		return nil, refused
	case <-ctx.Done():
		return nil, &net.OpError{Op: "dial", Err: ctx.Err()}
	}
	h.carry(r, near, far)
	h.carry(r, far, near)
	return conn{dialled, from, to, h.network, r}, nil
}

func (h host) Listen(_ context.Context, address string) (net.Listener, error) {
	l := &listener{address: netip.MustParseAddrPort(address), backlog: make(chan net.Conn),
		closed: make(chan struct{})}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.listeners[l.address] = l
	return l, nil
}

type conn struct {
	net.Conn
	local, remote netip.AddrPort
	network       *network
	route         route
}

// Unacknowledged tells nodenet what the kernel would, from its data and keep-alive probes.
func (c conn) Unacknowledged() bool { return c.network.loses(c.route) }

func (c conn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.local) }
func (c conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.remote) }

type listener struct {
	address netip.AddrPort
	backlog chan net.Conn
	closed  chan struct{}
	once    sync.Once
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.address) }

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.backlog:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}
