package ws

import (
	"errors"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/live"
)

// pollPatience is how long a subscription's poll may delay the connection's other messages before a
// new writer takes over. Up to twice this time may pass.
const pollPatience = 10 * time.Millisecond

// slowPolls keeps a slow poll from blocking a connection. conn.mu guards it.
//
// Most polls take microseconds, so the writer runs them itself; a goroutine for
// each would slow down delivery. But one may compute for seconds. If other messages
// wait meanwhile, a new writer takes over and the poll is "detached": the old
// writer only finishes it, and leaves the result in sub.polled. A subscription has
// at most one detached poll.
type slowPolls struct {
	current  *sub        // the subscription that the writer is polling, or nil
	pending  []byte      // the writer's unwritten frames, for a writer that replaces it
	number   uint64      // counts polls, to identify the current one
	timer    *time.Timer // runs checkPoll to detect a slow poll; nil if not pending
	detached int         // number of slow polls still running after their writer was replaced
	// memory is charged for large results of slow polls, until they are sent.
	memory map[*sub]*memory.Account
}

// errDetached makes a writer goroutine exit, because another one took over during its slow poll.
var errDetached = errors.New("ws: another writer has taken over")

// pollOrDetach returns a subscription's next messages, or errDetached if the poll was so slow that
// another writer took over. It returns no messages once the connection has ended.
func (c *conn) pollOrDetach(pending []byte, s *sub, source *live.Subscription) (
	msgs []live.Message, more bool, err error,
) {
	c.mu.Lock()
	if s.detached || s.polled != nil {
		defer c.mu.Unlock()
		msgs = c.takePolledLocked(s)
		return msgs, len(msgs) > 0, nil
	}
	c.polls.current, c.polls.pending = s, pending
	c.polls.number++
	c.watchPollLocked()
	c.mu.Unlock()

	if msgs, more, err = source.Poll(c.ctx, maxPollMessages); err != nil {
		msgs, more = nil, false // Poll fails only when c.ctx has ended; the reader cleans up
	}

	c.mu.Lock()
	if !s.detached {
		defer c.mu.Unlock()
		c.polls.current, c.polls.pending = nil, nil
		return msgs, more, nil
	}
	c.mu.Unlock()
	c.leavePolled(s, msgs)
	return nil, false, errDetached
}

// leavePolled stores the result of a slow poll in s, for the writer that has taken over.
func (c *conn) leavePolled(s *sub, msgs []live.Message) {
	msgs, account := c.chargePolled(msgs)
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.detached = false; len(msgs) > 0 {
		s.polled = msgs
	}
	if account != nil {
		if c.polls.memory == nil {
			c.polls.memory = make(map[*sub]*memory.Account)
		}
		c.polls.memory[s] = account
	}
	c.polls.detached--
	c.changed.Broadcast()
	c.wakeLocked(s)
}

// takePolledLocked returns the result of a slow poll, if there is one yet. If the client has
// unsubscribed, it returns the final message without waiting, since the client may reuse the id.
func (c *conn) takePolledLocked(s *sub) []live.Message {
	msgs := s.polled
	c.polls.memory[s].Close()
	delete(c.polls.memory, s)
	if s.polled = nil; c.subs[s.id] != s {
		return []live.Message{live.Ended{Reason: live.Unsubscribed}}
	}
	return msgs
}

// watchPollLocked starts the timer that detects a slow poll, if other output waits for that poll.
func (c *conn) watchPollLocked() {
	p := &c.polls
	if p.current == nil || p.timer != nil ||
		len(p.pending)+len(c.ready)+len(c.outbox) == 0 && c.finalFrame == nil {
		return
	}
	number := p.number
	p.timer = time.AfterFunc(pollPatience, func() { c.checkPoll(number) })
}

// stopTimer cancels the check for a slow poll when the writer exits, to avoid a useless wakeup.
func (p *slowPolls) stopTimer() {
	if p.timer != nil && p.timer.Stop() {
		p.timer = nil
	}
}

// checkPoll starts a new writer if the current one is still busy with the poll of the given number.
func (c *conn) checkPoll(number uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := &c.polls
	if p.timer = nil; p.current == nil || p.number != number {
		c.watchPollLocked()
		return
	}
	p.current.detached = true
	p.detached++
	c.goWrite(p.pending)
	p.current, p.pending = nil, nil
}
