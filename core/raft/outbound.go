package raft

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// outboundFilter adds the lease protocol to outgoing messages and drops duplicate acknowledgements.
type outboundFilter struct {
	raftio.ITransport
	r *Log
}

func (f outboundFilter) GetConnection(ctx context.Context, target string) (
	raftio.IConnection, error,
) {
	connect := func() (raftio.IConnection, error) { return f.ITransport.GetConnection(ctx, target) }
	c, err := connect()
	if err != nil {
		return nil, err
	}
	return &filteredConnection{c, f.r, connect}, nil
}

type filteredConnection struct {
	raftio.IConnection
	r       *Log
	connect func() (raftio.IConnection, error)
}

// replaceBroken reconnects if the connection has failed. Otherwise each of dragonboat's
// streams would lose a batch before it noticed, and a lost vote costs an election. A
// batch whose write failed is never sent again, because it may have arrived.
func (c *filteredConnection) replaceBroken() error {
	if s, ok := c.IConnection.(stream); !ok || !s.c.broken() {
		return nil
	}
	fresh, err := c.connect()
	if err == nil {
		c.Close()
		c.IConnection = fresh
	}
	return err
}

func (c *filteredConnection) SendMessageBatch(batch raftpb.MessageBatch) error {
	if err := c.replaceBroken(); err != nil {
		return err
	}
	var heartbeats []raftpb.Message
	batch.Requests = keepMessages(batch.Requests, func(m *raftpb.Message) bool {
		g := c.r.group(ident.ShardID(m.ShardID - 1))
		if g == nil {
			return true
		}
		// While any read is pending, dragonboat sends no heartbeats to non-voting
		// replicas, so add one. Otherwise a replica that reads constantly would get
		// no lease, and after a lost message no entries either.
		if m.Type == raftpb.ReadIndexResp && g.leases.lacksHeartbeat(m.To) {
			beat := raftpb.Message{
				Type: raftpb.Heartbeat, ShardID: m.ShardID, From: m.From, To: m.To, Term: m.Term,
			}
			g.leases.send(&beat)
			heartbeats = append(heartbeats, beat)
		}
		return g.leases.send(m) && !g.lastAck.repeats(m, c.r.opts.RTT)
	})
	batch.Requests = append(slices.Clip(batch.Requests), heartbeats...)
	if len(batch.Requests) == 0 {
		return nil
	}
	err := c.IConnection.SendMessageBatch(batch)
	// Count the write as contact with the leader only if the peer's heartbeats still arrive: a dead
	// socket accepts writes for seconds before it is closed.
	if s, ok := c.IConnection.(stream); err == nil && (!ok || !s.c.socket.Silent()) {
		c.r.noteResponses(batch.Requests)
	}
	return err
}

// keepMessages filters a list in place. Unlike slices.DeleteFunc, it lets keep change a message,
// and copies none of these large values unless one is dropped.
func keepMessages(list []raftpb.Message, keep func(*raftpb.Message) bool) []raftpb.Message {
	kept := 0
	for i := range list {
		if !keep(&list[i]) {
			continue
		}
		if kept < i {
			list[kept] = list[i]
		}
		kept++
	}
	return list[:kept]
}

// lastAck is a follower's latest acknowledgement, saved to drop a duplicate.
// dragonboat acknowledges each entry again when it learns of the commit, which
// accounts for a quarter of a write's messages.
type lastAck struct {
	mu          sync.Mutex
	term, index uint64
	sent        time.Time // when the acknowledgement was sent; zero once a duplicate was dropped
}

// repeats reports whether m is the first repetition of a recent acknowledgement. Later ones are
// sent, so that the leader recovers if the original was lost.
func (a *lastAck) repeats(m *raftpb.Message, recent time.Duration) bool {
	if m.Type != raftpb.ReplicateResp || m.Reject {
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if m.Term != a.term || m.LogIndex != a.index {
		a.term, a.index, a.sent = m.Term, m.LogIndex, time.Now()
		return false
	}
	sent := a.sent
	a.sent = time.Time{}
	return time.Since(sent) < recent
}
