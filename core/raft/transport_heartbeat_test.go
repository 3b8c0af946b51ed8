package raft_test

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"

	certs "github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/raft"
	"github.com/kalamdb/kalamdb-go/internal/transport/nodenet"
)

// relay is a network in memory with one listener, which carries 2 KiB a second.
type relay struct {
	net.Listener
	accepted chan net.Conn
	stalled  *[2]atomic.Bool // the directions of the latest connection
}

func (r *relay) Listen(context.Context, string) (net.Listener, error) { return r, nil }

func (r *relay) Close() error { close(r.accepted); return nil }

func (r *relay) Accept() (net.Conn, error) {
	if c, ok := <-r.accepted; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (r *relay) Dial(context.Context, string) (net.Conn, error) {
	client, near := net.Pipe()
	far, server := net.Pipe()
	r.stalled = new([2]atomic.Bool)
	forward := func(to, from net.Conn, stalled *atomic.Bool) {
		defer to.Close()
		defer from.Close()
		for buf := make([]byte, 512); ; {
			n, err := from.Read(buf)
			for <-time.After(time.Duration(n) * time.Second / 2048); stalled.Load(); {
				<-time.After(100 * time.Millisecond)
			}
			if _, failed := to.Write(buf[:n]); err != nil || failed != nil {
				return
			}
		}
	}
	go forward(far, near, &r.stalled[0])
	go forward(near, far, &r.stalled[1])
	r.accepted <- server
	return client, nil
}

// relayedNode has a connection of each kind to itself.
type relayedNode struct {
	*received
	messages                         raftio.IConnection
	snapshot                         raftio.ISnapshotConnection
	messagesStalled, snapshotStalled *[2]atomic.Bool
}

func runRelayed(t *testing.T, name string, heartbeats bool, f func(*testing.T, relayedNode)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			<-time.After(30 * 365 * 24 * time.Hour) // certificates are valid from 2020
			one, err := certs.FromSecret("a secret of all nodes", 1, "node", time.Now())
			check(t, err)
			two, err := certs.FromSecret("a secret of all nodes", 2, "node", time.Now())
			check(t, err)
			secure := raft.TLS{Server: two.Server(), Client: one.ClientAt}
			secure.Server.CurvePreferences = []tls.CurveID{tls.X25519} // a short handshake
			if !heartbeats {
				previous := secure.Server.Clone()
				secure.Server.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
					return previous, nil
				}
			}
			network := &relay{accepted: make(chan net.Conn)}
			defer func() { <-time.After(time.Minute) }() // for the relay to drain
			n := relayedNode{received: startReceiver(nodenet.With(t.Context(), network), t, "node:1", secure)}
			n.messages, err = n.GetConnection(t.Context(), "node:1")
			check(t, err)
			defer n.messages.Close()
			n.messagesStalled = network.stalled
			check(t, n.messages.SendMessageBatch(batchOf(1))) // at once, as dragonboat does
			n.snapshot, err = n.GetSnapshotConnection(t.Context(), "node:1")
			check(t, err)
			defer n.snapshot.Close()
			n.snapshotStalled = network.stalled
			<-time.After(time.Second)
			f(t, n)
		})
	})
}

func stall(d time.Duration, directions ...*atomic.Bool) {
	for _, stalled := range directions {
		stalled.Store(true)
		defer stalled.Store(false)
	}
	<-time.After(d)
}

func TestTransport_heartbeats(t *testing.T) {
	t.Parallel()
	const noticed = 4500 * time.Millisecond
	for i, direction := range []string{"forward", "return"} {
		runRelayed(t, "the "+direction+" direction is lost", true, func(t *testing.T, n relayedNode) {
			stall(noticed, &n.snapshotStalled[i])
			if err := n.snapshot.SendChunk(raftpb.Chunk{}); !errors.Is(err, nodenet.ErrSilent) {
				t.Errorf("the snapshot got %v", err)
			}
			stall(noticed, &n.messagesStalled[i])
			if err := n.messages.SendMessageBatch(batchOf(1)); !errors.Is(err, nodenet.ErrSilent) {
				t.Errorf("the messages got %v", err)
			}
			again, err := n.GetConnection(t.Context(), "node:1")
			check(t, err)
			defer again.Close()
			check(t, again.SendMessageBatch(batchOf(1)))
		})
	}
	runRelayed(t, "a snapshot outlasts a pause", true, func(t *testing.T, n relayedNode) {
		stall(40*time.Second, &n.messagesStalled[1], &n.snapshotStalled[0], &n.snapshotStalled[1])
		check(t, n.snapshot.SendChunk(raftpb.Chunk{}))
		<-n.chunks
	})
	runRelayed(t, "a slow link is alive", true, func(t *testing.T, n relayedNode) {
		check(t, n.snapshot.SendChunk(raftpb.Chunk{Data: make([]byte, 512<<10)}))
		<-n.chunks
	})
	runRelayed(t, "a slow disk is alive", true, func(t *testing.T, n relayedNode) {
		time.AfterFunc(2*time.Minute, func() {
			for range 20 {
				<-n.chunks
			}
		})
		for range 20 {
			check(t, n.snapshot.SendChunk(raftpb.Chunk{Data: make([]byte, 4<<10)}))
		}
	})
	runRelayed(t, "a peer without heartbeats may be silent", false, func(t *testing.T, n relayedNode) {
		<-time.After(2 * time.Minute)
		check(t, n.messages.SendMessageBatch(batchOf(1)))
	})
}

func TestTransport_idleGroups(t *testing.T) {
	t.Parallel()
	runRelayed(t, "they share a batch, which a read overtakes", true, func(t *testing.T, n relayedNode) {
		<-n.batches
		for _, read := range []uint64{0, 0, 0, 7} {
			check(t, n.messages.SendMessageBatch(raftpb.MessageBatch{
				Requests: []raftpb.Message{{Type: raftpb.Heartbeat, Hint: read}},
			}))
		}
		if first, second := <-n.batches, <-n.batches; first.Requests[0].Hint != 7 || len(second.Requests) != 3 {
			t.Errorf("got %v, then %v", first, second)
		}
	})
}
