package raft

import (
	"time"

	"github.com/lni/dragonboat/v4/raftpb"
)

// On each tick, dragonboat sends the heartbeats of idle groups a few at a time.
// Each batch costs two system calls and wakes the receiver's workers, which often
// visit every group then. So heartbeats that no request waits for are held briefly
// and sent as one batch. Other messages may overtake them, which Raft allows.

const (
	holdsPerTick = 20   // idle heartbeats are delayed by Options.RTT / holdsPerTick, to batch them
	maxHeld      = 4096 // most heartbeats delayed per connection; further ones are sent at once
)

// canWait reports whether m is a heartbeat or its response, and serves neither a read nor a lease.
func canWait(m *raftpb.Message) bool {
	return (m.Type == raftpb.Heartbeat || m.Type == raftpb.HeartbeatResp) &&
		m.Hint == 0 && m.HintHigh == 0 && len(m.Entries) == 0
}

// hold delays a batch that has only idle heartbeats, for sendHeld, and reports whether it did.
func (c *connection) hold(batch raftpb.MessageBatch) bool {
	for i := range batch.Requests {
		if !canWait(&batch.Requests[i]) {
			return false
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil || len(c.held.Requests) >= maxHeld {
		return false
	}
	if len(c.held.Requests) == 0 {
		select {
		case c.holding <- struct{}{}:
		default:
		}
	}
	batch.Requests = append(c.held.Requests, batch.Requests...)
	c.held = batch
	return true
}

// sendHeld sends the idle heartbeats that hold has queued, in one batch after each delay.
func (c *connection) sendHeld(delay time.Duration) {
	var batch raftpb.MessageBatch
	for {
		select {
		case <-c.holding:
		case <-c.ended:
			return
		}
		<-time.After(delay)
		c.mu.Lock()
		batch, c.held.Requests = c.held, batch.Requests[:0]
		c.mu.Unlock()
		if c.send(wireMessages, &batch, batch.SizeUpperLimit()) != nil {
			return // the next SendMessageBatch returns the error
		}
	}
}
