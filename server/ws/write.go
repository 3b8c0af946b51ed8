package ws

import (
	"encoding/binary"
	"errors"
	"os"
	"sync"
	"time"

	"github.com/gobwas/ws"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/live"
)

// Sizes of writing, in bytes and messages, and how long one subscription's news
// may wait for those of another.
const (
	writePiece      = 64 << 10 // that must be taken within the write timeout
	maxPooled       = 16 << 10 // of a buffer that is kept
	maxPollMessages = 32       // messages of one subscription before the next one's turn
	coalesceBytes   = 8 << 10  // of what subscriptions tell that is written together
	coalesceTime    = time.Millisecond
	sharedBody      = coalesceBytes // of a change that is written from where all have it
)

var buffers = sync.Pool{New: func() any { return new([]byte) }}

func getBuffer() []byte { return (*buffers.Get().(*[]byte))[:0] }

func putBuffer(b []byte) {
	if cap(b) > 0 && cap(b) <= maxPooled {
		pooled := b // allocated only here, unlike a parameter whose address is taken
		buffers.Put(&pooled)
	}
}

// appendFrame appends a complete frame.
func appendFrame(dst []byte, op ws.OpCode, payload []byte) []byte {
	return append(appendHeader(dst, op, len(payload)), payload...)
}

// appendHeader appends the header of an unfragmented, unmasked frame.
func appendHeader(dst []byte, op ws.OpCode, length int) []byte {
	const fin, len16, len64 = 0x80, 126, 127
	dst = append(dst, fin|byte(op))
	switch {
	case length < len16:
		return append(dst, byte(length))
	case length <= 1<<16-1:
		return binary.BigEndian.AppendUint16(append(dst, len16), uint16(length))
	}
	return binary.BigEndian.AppendUint64(append(dst, len64), uint64(length))
}

// frameEnd returns where the frame ends that byte n of frames is in or at the
// start of: n itself between two frames.
func frameEnd(frames []byte, n int) int {
	end := 0
	for end < n {
		switch length := frames[end+1]; length {
		case 126:
			end += 4 + int(binary.BigEndian.Uint16(frames[end+2:]))
		case 127:
			end += 10 + int(binary.BigEndian.Uint64(frames[end+2:]))
		default:
			end += 2 + int(length)
		}
	}
	return end
}

// job is the next thing that the writer does; one field is set.
type job struct {
	frames   []byte            // to write
	memory   []*memory.Account // of frames
	poll     *sub
	source   *live.Subscription // poll's
	progress []openSub
	last     bool // frames are the farewell
}

// followed is a subscription as it is open when a job is made.
type openSub struct {
	id      string
	dialect liveDialect
	source  *live.Subscription
}

// write does what there is to do and ends. What one subscription after the
// other has to tell is written together: a socket with many of them, and a
// client that opens many, would else cost a system call for each.
// told is what they have told and an earlier writer has not written.
func (c *conn) write(pending []byte) {
	var began time.Time
	for {
		j, ok := c.nextJob(len(pending) == 0)
		if !ok && len(pending) == 0 {
			putBuffer(pending)
			return
		}
		if len(pending) > 0 && j.frames != nil && !j.last && len(j.frames) < coalesceBytes {
			pending = append(pending, j.frames...)
			c.releaseOutbox(j)
			putBuffer(j.frames)
			ok = false // writing told completes the job
		}
		var err error
		if j.poll == nil || len(pending) >= coalesceBytes ||
			len(pending) > 0 && time.Since(began) > coalesceTime {
			pending, err = c.writePending(pending)
		}
		if len(pending) == 0 {
			began = time.Now()
		}
		if ok {
			pending, err = c.runJob(pending, j, err)
		}
		if errors.Is(err, errDetached) {
			return
		}
		if err != nil || j.last {
			c.endWriting(err)
			return
		}
	}
}

// writeTold writes what subscriptions told, and returns what is left of it.
func (c *conn) writePending(pending []byte) ([]byte, error) {
	if len(pending) == 0 {
		return pending, nil
	}
	err := c.writeCounted(pending)
	if err == nil { // else it is still needed
		putBuffer(pending)
	}
	return nil, err
}

// nextJob returns the next job. When there is none and the writer is done, it
// counts as ended.
func (c *conn) nextJob(done bool) (job, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.writesEnded:
	case len(c.outbox) > 0:
		j := job{frames: c.outbox, memory: c.outboxMemory}
		c.outbox, c.outboxMemory = nil, nil
		c.changed.Broadcast()
		return j, true
	case c.finalFrame != nil:
		return job{frames: c.finalFrame, last: true}, true
	case len(c.ready) > 0:
		s := c.ready[0]
		c.ready[0] = nil
		if c.ready = c.ready[1:]; len(c.ready) == 0 {
			c.ready = nil
		}
		s.queued = false
		if s.live == nil { // its client was told that it has ended
			return job{}, true
		}
		return job{poll: s, source: s.live}, true
	case c.progress:
		c.progress = false
		j := job{}
		for _, s := range c.subs {
			if s.live != nil && !s.detached && s.polled == nil {
				j.progress = append(j.progress, openSub{s.id, s.dialect, s.live})
			}
		}
		return j, true
	}
	if done {
		c.writing = false
		c.polls.stopTimer()
		c.changed.Broadcast()
	}
	return job{}, false
}

// do does a job, unless writing has failed already. What a subscription tells is
// appended to told.
func (c *conn) runJob(pending []byte, j job, failed error) ([]byte, error) {
	if j.frames != nil && !j.last {
		defer c.releaseOutbox(j)
	}
	switch {
	case failed != nil:
		return nil, failed
	case j.last:
		return nil, c.writeFrames(j.frames)
	case j.frames != nil:
		err := c.writeFrames(j.frames)
		if err == nil { // else they are still needed
			putBuffer(j.frames)
		}
		return nil, err
	case j.poll != nil:
		return c.poll(pending, j.poll, j.source)
	}
	return nil, c.writeProgress(j.progress)
}

// releaseOutbox stops counting the memory of a job's frames, which came from the outbox.
func (c *conn) releaseOutbox(j job) {
	closeAccounts(j.memory)
	c.srv.opts.Total.Add(-len(j.frames))
}

// endWriting ends the writer after the farewell or an error. After a farewell
// the reader goes on for a moment to see the client's close frame.
func (c *conn) endWriting(err error) {
	var slow *slowError
	switch {
	case err == nil:
		if err := c.net.SetReadDeadline(time.Now().Add(lingerTime)); err != nil {
			c.abort()
		}
	case errors.As(err, &slow):
		c.closeSlowClient(slow.rest)
	default:
		c.abort()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writing, c.writesEnded = false, true
	c.changed.Broadcast()
}

// slowError means that the socket took nothing for the write timeout. rest is
// what is missing of the frame that was begun.
type slowError struct{ rest []byte }

// Error implements error.
func (e *slowError) Error() string { return "ws: the client is not reading" }

// writeFrames writes complete frames.
func (c *conn) writeFrames(frames []byte) error {
	at, err := c.writeBytes(frames)
	if errors.Is(err, errSlow) {
		return &slowError{frames[at:frameEnd(frames, at)]}
	}
	return err
}

// writeChange writes frames, the last of which ends with body, the shared part of e.
func (c *conn) writeChange(frames, body []byte, e *live.Event) error {
	total := c.srv.opts.Total
	total.Add(len(frames))
	defer total.Add(-len(frames))
	e.Hold(total)
	defer e.Release(total)
	at, err := c.writeBytes(frames)
	if errors.Is(err, errSlow) {
		end := frameEnd(frames, at)
		rest := append([]byte(nil), frames[at:min(end, len(frames))]...)
		return &slowError{append(rest, body[:max(end-len(frames), 0)]...)}
	}
	if err != nil {
		return err
	}
	if at, err = c.writeBytes(body); errors.Is(err, errSlow) {
		return &slowError{body[at:]}
	}
	return err
}

// errSlow means that the socket took nothing for the write timeout.
var errSlow = errors.New("ws: write timed out")

func (c *conn) limitWrite() error {
	return c.net.SetWriteDeadline(time.Now().Add(c.srv.opts.WriteTimeout))
}

// writeBytes writes a piece at a time, each within the write timeout, and
// returns how much was written.
func (c *conn) writeBytes(frames []byte) (at int, err error) {
	for late := false; late || at < len(frames); { // late: TLS has taken what is not sent yet
		end := min(at+writePiece, len(frames))
		if err := c.limitWrite(); err != nil {
			return at, err
		}
		c.writeBegan.Store(time.Now().UnixNano())
		n, err := c.net.Write(frames[at:end])
		c.writeBegan.Store(0)
		at += n
		late = errors.Is(err, os.ErrDeadlineExceeded)
		switch {
		case late && n == 0:
			return at, errSlow
		case late: // slow, but it takes something
		case err != nil:
			return at, err
		}
	}
	return at, nil
}

// goodbyeTime bounds how long a client that did not read may take to do so
// after all.
const slowCloseTimeout = 10 * time.Second

// dismiss gives a client that did not read a last while to take the rest of its
// frame and to learn why it is cut off.
func (c *conn) closeSlowClient(rest []byte) {
	err := fault.New(fault.SlowConsumer, "the client is reading too slowly; resume from the cursor")
	c.srv.opts.Logger.Info("closed a websocket whose client was reading too slowly",
		"peer", c.net.RemoteAddr())
	tail := append([]byte(nil), rest...)
	tail = appendFrame(tail, ws.OpText, c.currentDialect().appendError(nil, "", err))
	c.close(err)
	c.mu.Lock()
	tail = append(tail, c.finalFrame...)
	c.mu.Unlock()
	patience := min(c.srv.opts.WriteTimeout, slowCloseTimeout)
	if err := c.net.SetWriteDeadline(time.Now().Add(patience)); err == nil {
		if _, err = c.net.Write(tail); err == nil {
			err = c.net.SetReadDeadline(time.Now().Add(lingerTime))
		}
		if err == nil {
			return
		}
	}
	c.abort()
}

// poll appends what a subscription has to tell to buf, up to pollMost messages.
func (c *conn) poll(buf []byte, s *sub, source *live.Subscription) ([]byte, error) {
	msgs, more, err := c.pollOrDetach(buf, s, source)
	if err != nil || len(msgs) == 0 && !more {
		return buf, err
	}
	if buf == nil {
		buf = getBuffer()
	}
	for _, m := range msgs {
		account, refused := c.chargeLive(s, source, m)
		if refused != nil {
			m = live.Ended{Reason: live.Failed, Err: refused}
		}
		if e, ok := m.(live.Ended); ok {
			more = false
			c.freeID(s)
			if e.Err != nil {
				c.srv.opts.Logger.Debug("live query ended", "error", e.Err)
			}
		}
		if m = s.dialect.translate(m); m == nil {
			account.Close()
			continue
		}
		buf, err = c.appendMessage(buf, s, source, m)
		account.Close()
		if err != nil {
			return buf, err
		}
		if _, ended := m.(live.Ended); ended {
			c.abandon(s, source)
			return buf, nil
		}
	}
	if more {
		c.wake(s)
	}
	return buf, nil
}

// tell appends a message to buf, and writes buf when it is long or what all
// have of a change is.
func (c *conn) appendMessage(
	buf []byte, s *sub, source *live.Subscription, m live.Message,
) ([]byte, error) {
	if buf, ok := s.appends.shorten(buf, s.id, m); ok {
		return buf, nil
	}
	if e, ok := m.(live.Changed); ok {
		if body := e.Encoded(s.dialect.encode()); len(body) >= sharedBody {
			buf = appendChangeHead(buf, s.id, len(body))
			return buf[:0], c.writeChange(buf, body, e.Event)
		}
	}
	var warnings []string
	if isReply(m) {
		c.mu.Lock()
		warnings, s.warnings = s.warnings, nil
		c.mu.Unlock()
	}
	buf = s.dialect.appendLive(buf, s.id, source.Columns(), m, warnings...)
	if len(buf) < writePiece {
		return buf, nil
	}
	return getBuffer(), c.writeCounted(buf) // a large buffer is not kept
}

// writeCounted writes frames that are part of what waits for all connections
// until they are taken.
func (c *conn) writeCounted(frames []byte) error {
	c.srv.opts.Total.Add(len(frames))
	defer c.srv.opts.Total.Add(-len(frames))
	return c.writeFrames(frames)
}

// tellProgress moves the cursors of subscriptions that have nothing to tell.
func (c *conn) writeProgress(subs []openSub) error {
	buf := getBuffer()
	defer func() { putBuffer(buf) }()
	for _, s := range subs {
		if p, ok := s.source.Progress(); ok {
			if m := s.dialect.translate(p); m != nil {
				buf = s.dialect.appendLive(buf, s.id, nil, m)
			}
		}
	}
	return c.writeFrames(buf)
}

// abandon ends a subscription whose client was told that it has ended.
func (c *conn) abandon(s *sub, source *live.Subscription) {
	c.freeID(s)
	c.mu.Lock()
	if s.live == source {
		s.live = nil
	}
	c.mu.Unlock()
	source.Close(live.Unsubscribed)
}

// forget frees the id of a subscription that has ended.
func (c *conn) freeID(s *sub) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.subs[s.id] == s {
		delete(c.subs, s.id)
	}
}
