package nodecalls

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/internal/transport/mux"
	"github.com/kalamdb/kalamdb-go/internal/transport/nodenet"
)

const (
	// dialStepTimeout bounds opening a connection, once each for TCP, TLS and the upgrade.
	dialStepTimeout = time.Second
	// upgradeRetry is how long a node is not asked again after it has refused the upgrade.
	upgradeRetry = 10 * time.Second
)

// ErrNotCarried means that nothing was done, and the call should be sent as an HTTP request: it is
// too large, the connection takes no more calls, or the node runs release 0.3.
var ErrNotCarried = errors.New("nodecalls: the call needs a request of its own")

var errDialTimeout = errors.New("the node did not accept a connection in time")

// Client sends calls to other nodes. It is safe for concurrent use.
type Client struct {
	credentials *cluster.Credentials
	network     nodenet.Network
	dials       sync.WaitGroup

	mu     sync.Mutex
	nodes  map[ident.NodeID]*connection
	closed bool
}

// connection is one attempt to connect to a node, which all calls meanwhile share.
type connection struct {
	address string
	cancel  context.CancelFunc
	dialed  chan struct{} // closed when the fields below are set

	conn    *mux.StreamConn
	err     error
	retryAt time.Time // after an error
}

// NewClient returns a Client that identifies itself with the credentials. Call [Client.Close] to
// release it.
func NewClient(c *cluster.Credentials) *Client {
	return &Client{
		credentials: c, network: nodenet.Of(c), nodes: make(map[ident.NodeID]*connection),
	}
}

// Call is remote.Wire's, except that it may return ErrNotCarried.
func (c *Client) Call(
	ctx context.Context, to cluster.Node, call *remote.Call, take func(*remote.Step) error,
) error {
	if len(call.Args)+len(call.Data) > mux.MaxStreamRequest {
		return ErrNotCarried
	}
	request, err := encodeCall(call)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "call node %d", to.ID)
	}
	conn, err := c.connect(ctx, to)
	if err != nil {
		return err
	}
	err = conn.Call(ctx, request, call.Lasting, func(message []byte) error {
		m, err := decodeStep(message)
		switch {
		case err != nil:
			return err
		case m.refused:
			return &remote.Untouched{Err: m.Error.Fault()}
		}
		return take(&m.Step)
	})
	switch {
	case err == nil:
		return nil
	case errors.Is(err, mux.ErrRefused):
		return ErrNotCarried
	case errors.Is(err, mux.ErrNotSent):
		return &remote.Untouched{Err: err}
	}
	return err
}

func (c *Client) connect(ctx context.Context, to cluster.Node) (*mux.StreamConn, error) {
	n := c.connectionTo(ctx, to)
	if n == nil {
		return nil, ErrNotCarried
	}
	if !n.isDialed() {
		select {
		case <-n.dialed:
		case <-ctx.Done():
			return nil, &remote.Untouched{Err: context.Cause(ctx)}
		}
	}
	switch {
	case errors.Is(n.err, mux.ErrNoUpgrade):
		return nil, ErrNotCarried
	case n.err != nil:
		return nil, &remote.Untouched{Err: n.err}
	}
	return n.conn, nil
}

// connectionTo returns a node's connection, and starts a new one if necessary. It returns nil after
// Close.
func (c *Client) connectionTo(ctx context.Context, to cluster.Node) *connection {
	c.mu.Lock()
	defer c.mu.Unlock()
	old := c.nodes[to.ID]
	if c.closed || old != nil && old.address == to.API && old.isCurrent() {
		return old
	}
	n := &connection{address: to.API, dialed: make(chan struct{})}
	c.nodes[to.ID] = n
	// Other calls wait for it, so it outlives this one.
	dialing, cancel := context.WithTimeoutCause(context.WithoutCancel(ctx), 3*dialStepTimeout,
		errDialTimeout)
	n.cancel = cancel
	c.dials.Go(func() {
		n.conn, n.err = mux.DialStreams(dialing, "https://"+to.API+path,
			func(ctx context.Context) (net.Conn, error) {
				return nodenet.DialTLS(ctx, c.network, to.API, c.credentials.Client(to.ID), dialStepTimeout)
			})
		cancel()
		if errors.Is(n.err, mux.ErrNoUpgrade) {
			n.retryAt = time.Now().Add(upgradeRetry)
		}
		close(n.dialed)
		if old != nil {
			old.close()
		}
	})
	return n
}

// Close closes each connection after its last call. Further calls are not carried.
func (c *Client) Close() {
	c.mu.Lock()
	nodes := c.nodes
	c.nodes, c.closed = nil, true
	c.mu.Unlock()
	for _, n := range nodes {
		n.close()
	}
	c.dials.Wait()
}

func (n *connection) isDialed() bool {
	select {
	case <-n.dialed:
		return true
	default:
		return false
	}
}

// isCurrent is false if the next call should dial again.
func (n *connection) isCurrent() bool {
	switch {
	case !n.isDialed():
		return true
	case n.err != nil:
		return time.Now().Before(n.retryAt)
	}
	return n.conn.Usable()
}

func (n *connection) close() {
	n.cancel()
	if <-n.dialed; n.conn != nil {
		n.conn.Close()
	}
}
