package ws

import (
	"errors"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/live"
)

// A poll may compute a result for seconds. Most take microseconds, and a goroutine for each would
// slow down the delivery of changes. So the writer polls by itself, and is replaced if other
// messages have had to wait for one poll. It then finishes just that poll, and leaves the result
// for its successor. A subscription has at most one such goroutine.

// pollPatience is how long other messages wait for a poll, at least; at most it is twice that.
const pollPatience = 10 * time.Millisecond

// slowPolls is the state for that. conn.mu guards it.
type slowPolls struct {
	current  *sub        // that the writer is polling, or nil
	pending  []byte      // the writer's unwritten messages
	number   uint64      // of the last poll
	timer    *time.Timer // set while checkPoll is still to be called
	detached int         // polls whose writers were replaced
	// memory has the accounts of the large results that such polls have left.
	memory map[*sub]*memory.Account
}

// errDetached ends a writer that was replaced.
var errDetached = errors.New("ws: another writer has taken over")

// pollOrDetach returns the next messages of a subscription, or errDetached. There are none if the
// connection has ended.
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
		msgs, more = nil, false // the reader takes the connection down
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

// leavePolled leaves the result of a detached poll for the next writer.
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

// takePolledLocked returns the result of a detached poll, if there is one yet. An unsubscribe does
// not wait for it, because the client may use the id again.
func (c *conn) takePolledLocked(s *sub) []live.Message {
	msgs := s.polled
	c.polls.memory[s].Close()
	delete(c.polls.memory, s)
	if s.polled = nil; c.subs[s.id] != s {
		return []live.Message{live.Ended{Reason: live.Unsubscribed}}
	}
	return msgs
}

// watchPollLocked starts the timer for the current poll, if anything waits for it.
func (c *conn) watchPollLocked() {
	p := &c.polls
	if p.current == nil || p.timer != nil ||
		len(p.pending)+len(c.ready)+len(c.outbox) == 0 && c.finalFrame == nil {
		return
	}
	number := p.number
	p.timer = time.AfterFunc(pollPatience, func() { c.checkPoll(number) })
}

// stopTimer is called when the writer ends, so that the timer does not wake the process in vain.
func (p *slowPolls) stopTimer() {
	if p.timer != nil && p.timer.Stop() {
		p.timer = nil
	}
}

// checkPoll replaces the writer if it is still at the poll with the given number.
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
