package raft

import (
	"crypto/tls"
	"errors"
	"net"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/transport/nodenet"
)

// Messages travel one way on a connection, so its sender needs heartbeats to learn that it is dead.
// These are not Raft's heartbeats. See docs/adr/0115-links-between-nodes.md.
//
// The sender always sends them. The receiver sends its own only while it receives bytes or is busy
// with earlier ones, so the loss of either direction is silence for the sender, which dials again.

// heartbeatProtocol is the ALPN name by which both ends agree on heartbeats.
const heartbeatProtocol = "kalamdb-raft/2"

func offerHeartbeats(config *tls.Config) *tls.Config {
	config = config.Clone()
	config.NextProtos = []string{heartbeatProtocol}
	return config
}

// hasHeartbeats reports whether the finished TLS handshake has agreed on heartbeatProtocol.
func hasHeartbeats(c net.Conn) bool {
	secure, ok := c.(*tls.Conn)
	return ok && secure.ConnectionState().NegotiatedProtocol == heartbeatProtocol
}

// sendHeartbeats calls send periodically, until it fails or ended is closed. The connection's
// reader reports failures.
func sendHeartbeats(ended <-chan struct{}, send func() error) {
	tick := time.NewTicker(nodenet.HeartbeatInterval)
	defer tick.Stop()
	for send() == nil {
		select {
		case <-tick.C:
		case <-ended:
			return
		}
	}
}

// isConnected reports whether the connection for messages to target is working.
func (t *transport) isConnected(target string) bool {
	t.mu.Lock()
	c := t.links[target]
	t.mu.Unlock()
	return c != nil && !c.broken() && !c.socket.Silent()
}

// report logs when a node becomes unreachable (err != nil) or reachable again (err == nil).
func (t *transport) report(target string, err error) {
	if errors.Is(err, net.ErrClosed) { // this node closed the connection
		return
	}
	if err == nil {
		if since, was := t.lostSince.LoadAndDelete(target); was {
			t.log.Info("replication reaches a node again", "address", target,
				"after", time.Since(since.(time.Time)).Round(time.Millisecond).String())
		}
	} else if _, was := t.lostSince.LoadOrStore(target, time.Now()); !was {
		t.log.Warn("replication can't reach a node; retrying", "address", target, "error", err)
	}
}
