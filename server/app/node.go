package app

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/internal/transport/nodenet"
	"github.com/kalamdb/kalamdb-go/server/config"
	"github.com/kalamdb/kalamdb-go/server/internal/nodecalls"
	"github.com/kalamdb/kalamdb-go/server/peer"
)

// node is what a server has beside the rest when it is one of several: the listener
// for the others, and the connections to them. Methods do nothing on nil.
type node struct {
	self        cluster.Node
	nodes       []cluster.Node
	credentials *cluster.Credentials
	sealer      *cluster.Sealer
	clients     *peer.Clients
	atOnce      int // requests of others
	listener    net.Listener
	http        *http.Server
	calls       *nodecalls.Server
	member      atomic.Pointer[cluster.Member] // nil until the data directory is open
	db          atomic.Pointer[engine.Engine]  // nil until it is open
	served      chan error
}

// openNode takes the address for other nodes and serves them; nil for a server alone.
// Requests wait for nothing: until the engine is open, they are told that it starts.
func openNode(
	ctx context.Context, c *config.Config, requests context.Context, log *slog.Logger,
) (*node, error) {
	if !c.Cluster.On() {
		return nil, nil
	}
	n := &node{
		served: make(chan error, 1), atOnce: c.Limits.RequestsInFlight,
	}
	if err := n.identify(&c.Cluster); err != nil {
		return nil, err
	}
	addr := c.Cluster.API
	if addr == "" {
		addr = n.self.API
	}
	l, err := nodenet.Listen(ctx, addr)
	if err != nil {
		return nil, fault.Wrap(fault.InUse, err, "can't listen on %s for other nodes; free the "+
			"port or change cluster.api: %v", addr, err)
	}
	secure := n.credentials.Server()
	secure.NextProtos = []string{"h2", "http/1.1"} // the first for calls that last
	n.listener = tls.NewListener(l, secure)
	nodenet.Bind(requests, n.credentials)
	n.clients = peer.NewClients(n.credentials)
	n.calls = nodecalls.NewServer(requests, n.answer, log)
	n.http = &http.Server{
		Handler:           n.handler(),
		ReadHeaderTimeout: readHeaderTimeout,
		IdleTimeout:       2 * time.Minute,
		BaseContext:       func(net.Listener) context.Context { return requests },
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
	go func() { n.served <- n.http.Serve(n.listener) }() // ended by stop
	return n, nil
}

// identify finds out who this node is, and by what the others know it.
func (n *node) identify(c *config.Cluster) (err error) {
	if n.nodes, err = cluster.ParseNodes(c.Nodes); err != nil {
		return err
	}
	id := ident.NodeID(c.Node)
	n.self, _ = cluster.Find(n.nodes, id) // checked by package config
	if c.Secret != "" {
		if n.sealer, err = cluster.NewSealer(c.Secret, c.FormerSecrets...); err != nil {
			return err
		}
	}
	if c.CertFile != "" {
		n.credentials, err = cluster.FromFiles(c.CAFile, c.CertFile, c.KeyFile, id)
		return err
	}
	host, _, err := net.SplitHostPort(n.self.Raft)
	if err != nil {
		return err
	}
	n.credentials, err = cluster.FromSecret(c.Secret, id, host, time.Now(), c.FormerSecrets...)
	return err
}

// handler serves what other nodes send: greetings at any time, all else once the data
// directory is open.
func (n *node) handler() http.Handler {
	live := peer.WithLive(n.lister, peer.WithGreetings(n.answerer, http.NotFoundHandler()))
	return n.calls.Handler(peer.WithCalls(n.answers, peer.WithFiles(n.holder, live)))
}

// answer is a remote.Handler for the calls of all functions.
func (n *node) answer(ctx context.Context, c *remote.Call, send func(*remote.Step) error) error {
	db := n.db.Load()
	if db == nil {
		return fault.New(fault.StorageUnavailable, "the node is opening its data directory")
	}
	return db.Answer(ctx, c, send)
}

func (n *node) answers() peer.Answerer {
	if db := n.db.Load(); db != nil {
		return db
	}
	return nil
}

func (n *node) answerer() peer.Member {
	if m := n.member.Load(); m != nil {
		return m
	}
	return nil
}

func (n *node) holder() peer.Files {
	if db := n.db.Load(); db != nil {
		return db
	}
	return nil
}

func (n *node) lister() peer.LiveQueries {
	if db := n.db.Load(); db != nil {
		return db
	}
	return nil
}

// opened has the others get and send files, ask for live queries and call functions.
func (n *node) opened(db *engine.Engine) {
	if n != nil {
		n.db.Store(db)
	}
}

// engine returns what the engine is told of the cluster.
func (n *node) engine(c *config.Cluster, release string, stop <-chan struct{}) *engine.Cluster {
	if n == nil {
		return nil
	}
	return &engine.Cluster{
		Node: n.self.ID, Nodes: n.nodes, Join: c.Join, Listen: c.Listen,
		Credentials: n.credentials, Sealer: n.sealer, Release: release,
		Replicas: c.Replicas, Zone: c.Zone, ReplaceAfter: c.ReplaceAfter, NoReadLeases: !c.ReadLeases,
		MaxClockOffset: c.MaxClockOffset, QuorumTimeout: c.QuorumTimeout,
		StartTimeout: c.StartTimeout, Stop: stop, AdvertiseURL: c.AdvertiseURL,
		Files: n.clients, LiveQueries: n.clients.LiveQueries, Calls: n.clients,
		ForwardTimeout: c.ForwardTimeout,
		RequestsAtOnce: n.atOnce,
		Greet:          n.clients.Greet, Met: func(m *cluster.Member) { n.member.Store(m) },
	}
}

// reload reads the certificate of the node again.
func (n *node) reload() error {
	if n == nil {
		return nil
	}
	return n.credentials.Reload()
}

// stop takes no more requests of other nodes and waits for those that run until ctx
// ends.
func (n *node) stop(ctx context.Context) error {
	if n == nil {
		return nil
	}
	if db := n.db.Load(); db != nil {
		db.Leave()
	}
	var calls sync.WaitGroup
	calls.Go(func() { n.calls.Shutdown(ctx) })
	err := n.http.Shutdown(ctx)
	if err != nil {
		err = n.http.Close()
	}
	calls.Wait()
	n.clients.Close()
	return errors.Join(err, ignoreClosed(<-n.served))
}

// clusterHealth tells how the node sees its cluster.
func clusterHealth(ctx context.Context, db *engine.Engine) wire.ClusterHealth {
	h := wire.ClusterHealth{
		Status: wire.Healthy, Cluster: db.ClusterID(), Node: uint16(db.NodeID()),
	}
	leads := make(map[ident.NodeID]int)
	for s := ident.SystemShard; s <= db.LastShard(); s++ {
		leader, term := db.Leader(s)
		if leader == 0 && (db.Holds(s) || term > 0) { // else no replica has reported yet
			h.Status = wire.Degraded
		}
		leads[leader]++
		h.Shards = append(h.Shards, wire.ClusterShard{
			Shard: uint16(s), Leader: uint16(leader), Term: term, Held: db.Holds(s),
		})
	}
	nodes := db.Holders(ident.SystemShard)
	slices.SortFunc(nodes, func(a, b cluster.Node) int { return cmp.Compare(a.ID, b.ID) })
	for _, n := range nodes {
		answers := db.Answers(n.ID) && !db.Stalled(n.ID, ident.SystemShard)
		if !answers {
			h.Status = wire.Degraded
		}
		h.Nodes = append(h.Nodes, wire.ClusterNode{
			Node: uint16(n.ID), Answers: answers, Leads: leads[n.ID],
		})
	}
	if db.MissingFiles() > 0 || db.Faults().Any() {
		h.Status = wire.Degraded
	}
	if h.Status == wire.Healthy && !db.CaughtUp(ctx) { // it waits for a second
		h.Status = wire.Degraded
	}
	return h
}
