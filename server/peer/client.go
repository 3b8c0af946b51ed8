package peer

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/internal/transport/nodenet"
	"github.com/kalamdb/kalamdb-go/server/internal/nodecalls"
)

// Times and sizes of connections to a node.
const (
	dialTime = time.Second // a node that is away is given up after it
	idleTime = time.Minute
	idleMost = 64 // connections to a node that are kept
)

// Of a connection that lasting calls share: how much of each may be on its way while nobody takes
// it, and how long it may be silent before and after a ping.
const (
	lastingBytes = 64 << 10
	lastingQuiet = 2 * time.Second
	lastingPing  = 3 * time.Second
)

// Clients sends requests to nodes. It is safe for concurrent use.
type Clients struct {
	credentials *cluster.Credentials
	network     nodenet.Network
	silence     time.Duration // after which a node that works for this one is given up
	shared      *nodecalls.Client

	mu    sync.Mutex
	nodes map[way]*http.Transport
}

// way is how requests go to a node: over a connection for each at a time, or, where they last,
// over one that they share.
type way struct {
	node    ident.NodeID
	lasting bool
}

// NewClients returns Clients that say who they are by the credentials.
func NewClients(c *cluster.Credentials) *Clients {
	return &Clients{
		credentials: c, silence: deadTime, shared: nodecalls.NewClient(c),
		network: nodenet.Of(c), nodes: make(map[way]*http.Transport),
	}
}

// to returns what sends requests to a node.
func (c *Clients) to(node ident.NodeID) *http.Transport { return c.by(way{node: node}) }

func (c *Clients) by(w way) *http.Transport {
	c.mu.Lock()
	defer c.mu.Unlock()
	t, ok := c.nodes[w]
	if !ok {
		t = &http.Transport{
			DialContext:         c.dial,
			TLSClientConfig:     c.credentials.Client(w.node),
			TLSHandshakeTimeout: dialTime, IdleConnTimeout: idleTime,
			MaxIdleConnsPerHost: idleMost, DisableCompression: true,
		}
		if w.lasting {
			t.ForceAttemptHTTP2 = true // a node of the former release answers without
			t.HTTP2 = &http.HTTP2Config{
				MaxReceiveBufferPerStream: lastingBytes,
				SendPingTimeout:           lastingQuiet, PingTimeout: lastingPing,
			}
		}
		c.nodes[w] = t
	}
	return t
}

func (c *Clients) dial(ctx context.Context, _, address string) (net.Conn, error) {
	socket, err := nodenet.Dial(ctx, c.network, address)
	if err != nil {
		return nil, err
	}
	return socket, nil
}

// Send sends a request to a node. The error is a *remote.Untouched when the node did not see
// anything of it.
func (c *Clients) Send(to ident.NodeID, r *http.Request) (*http.Response, error) {
	return c.send(way{node: to}, r)
}

func (c *Clients) send(w way, r *http.Request) (*http.Response, error) {
	var reached atomic.Bool
	ctx := httptrace.WithClientTrace(r.Context(), &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { reached.Store(true) },
	})
	res, err := c.by(w).RoundTrip(r.WithContext(ctx))
	if err != nil && !reached.Load() {
		err = &remote.Untouched{Err: err}
	}
	return res, err
}

// Close lets go of idle connections.
func (c *Clients) Close() {
	c.shared.Close()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range c.nodes {
		t.CloseIdleConnections()
	}
}

// Greet implements cluster.Greet.
func (c *Clients) Greet(ctx context.Context, to cluster.Node, mine cluster.Greeting) (
	cluster.Greeting, error,
) {
	none := cluster.Greeting{}
	body, err := json.Marshal(mine)
	if err != nil {
		return none, fault.Wrap(fault.Internal, err, "greet node %d", to.ID)
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+to.API+PathGreeting,
		bytes.NewReader(body))
	if err != nil {
		return none, fault.Wrap(fault.Internal, err, "greet node %d", to.ID)
	}
	res, err := c.to(to.ID).RoundTrip(r)
	if err != nil {
		c.to(to.ID).CloseIdleConnections() // they may be dead too, and each would cost a greeting
		return none, err
	}
	defer res.Body.Close()
	raw, err := io.ReadAll(io.LimitReader(res.Body, maxGreeting))
	if err != nil {
		return none, err
	}
	var a greetingAnswer
	err = json.Unmarshal(raw, &a)
	switch {
	case err == nil && a.Refused != nil:
		return none, &cluster.Refusal{Err: a.Refused.Fault()}
	case err != nil || a.Greeting == nil:
		return none, fault.New(fault.StorageUnavailable, "the node is still starting")
	}
	return *a.Greeting, nil
}
