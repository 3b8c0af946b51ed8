package route

import (
	"context"
	"slices"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// Listener is told of a live query by the node that has it open. Its methods are for one
// goroutine.
type Listener interface {
	// Opened comes first. more asks that node for what comes only when it is asked for.
	Opened(i live.Info, s ident.ShardID, more More)
	// Told takes messages that have size bytes together. It blocks while those before wait.
	Told(size int, msgs ...live.Message)
	// Asked has the client give a sign of life.
	Asked()
}

// More asks the node that has a live query open for more of it; see live.Subscription.
type More interface {
	NextBatch() error
	LoadOlder(count int) error
}

// waitingBytes is how much may wait for who follows a live query of another node, beside one
// message of any size. All else waits at that node, by the rules that it has for it.
const maxQueueBytes = 64 << 10

// stream is a live query that another node has open. It is a live.Follower, and ends with Moved
// when that node tells no more.
type stream struct {
	f      *follower
	ctx    context.Context // of being told
	cancel context.CancelFunc
	opened chan struct{} // closed when it is open, or err is why it is not
	err    error
	shard  ident.ShardID
	more   More
	memory memory.Account // of the messages in queue, and of those that wait to enter it

	mu          sync.Mutex
	hasRoom     sync.Cond // there is room, or it has ended
	info        live.Info
	queue       []live.Message
	size        int // of what was in the queue since it was empty
	known       live.Known
	columns     []result.Column // of what was handed out
	loadedOlder bool            // a window has more rows than the query says
	ended       bool            // nothing comes behind the queue
}

// batchWithColumns is a batch in the queue of a stream, with the columns that the node sent for it.
// A stream that continues another gets no Ack, and a Schema only if the table's version changed.
type batchWithColumns struct {
	live.Batch
	columns []result.Column
}

var (
	_ live.Follower = (*stream)(nil)
	_ Listener      = (*stream)(nil)
)

// stream opens the live query at another node.
func (f *follower) stream(
	ctx context.Context, at cluster.Node, id session.Identity, sub exec.Subscription,
) (*stream, error) {
	life, cancel := context.WithCancel(f.lifetime())
	s := &stream{f: f, ctx: life, cancel: cancel, opened: make(chan struct{}), columns: f.Columns()}
	s.hasRoom.L = &s.mu
	s.memory.Open(f.r.opts.Memory, payerOf(id))
	context.AfterFunc(life, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.hasRoom.Broadcast()
	})
	if sub.Known != nil {
		s.known = *sub.Known
	}
	s.info = live.Info{Peer: sub.Peer, Owner: id.Caller, Query: sub.SQL, Policy: sub.Options.Policy}
	if err := f.r.spawn(func() { s.end(f.r.listen(life, at, id, &sub, s)) }); err != nil {
		cancel()
		return nil, err
	}
	select {
	case <-s.opened:
	case <-ctx.Done():
		cancel()
		s.memory.Close()
		return nil, fault.From(ctx.Err())
	}
	if s.err != nil {
		cancel()
		return nil, s.err
	}
	return s, nil
}

// Opened implements Listener.
func (s *stream) Opened(i live.Info, shard ident.ShardID, more More) {
	s.mu.Lock()
	s.info.ID, s.info.User, s.info.Table, s.info.Created = i.ID, i.User, i.Table, i.Created
	s.info.State = i.State
	s.mu.Unlock()
	s.shard, s.more = shard, more
	close(s.opened)
}

// Asked implements Listener.
func (s *stream) Asked() {
	if ask := s.f.sub.Ask; ask != nil {
		ask()
	}
}

// Told implements Listener.
func (s *stream) Told(size int, msgs ...live.Message) {
	if err := s.memory.Grow(int64(size)); err != nil {
		size, msgs = 0, endForMemory(err)
		defer s.cancel()
	}
	s.mu.Lock()
	for !s.ended && s.ctx.Err() == nil && len(s.queue) > 0 && s.size+size > maxQueueBytes {
		s.hasRoom.Wait()
	}
	if !s.ended && s.ctx.Err() == nil {
		s.size += size
		s.f.r.opts.Total.Add(size)
		s.queue = append(s.queue, msgs...)
		if e, ok := msgs[len(msgs)-1].(live.Ended); ok {
			s.ended = true
			if e.Reason == live.ShuttingDown { // that node only
				s.queue[len(s.queue)-1] = live.Ended{Reason: live.Moved, Cursor: e.Cursor}
			}
		}
	} else {
		s.memory.Shrink(int64(size))
	}
	s.mu.Unlock()
	s.f.notify()
}

// end is called when the node tells no more, err is why.
func (s *stream) end(err error) {
	defer s.cancel()
	select {
	case <-s.opened:
	default:
		if s.err = err; err == nil {
			s.err = errIncomplete
		}
		close(s.opened)
		return
	}
	s.mu.Lock()
	lost := !s.ended
	if lost {
		s.ended = true
		s.queue = append(s.queue, live.Ended{Reason: live.Moved})
	}
	s.mu.Unlock()
	if lost {
		s.f.r.opts.Logger.Debug("lost the stream of a live query from another node",
			"live", s.ID(), "error", err)
		s.f.notify()
	}
}

// Poll implements live.Follower. What has other columns than the messages before is returned by
// itself, so that Columns are those of all.
func (s *stream) Poll(ctx context.Context, most int) (msgs []live.Message, more bool, err error) {
	if err := ctx.Err(); err != nil {
		return nil, false, fault.From(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(msgs) < max(most, 1) && len(s.queue) > 0 {
		next, columns := s.queue[0], s.columns
		switch m := next.(type) {
		case batchWithColumns:
			next, columns = m.Batch, m.columns
		case live.Ack:
			columns = m.Columns
		case live.Schema:
			columns = m.Columns
		case live.Ended:
			m.Cursor = s.known.Cursor
			next = m
		}
		_, schema := next.(live.Schema)
		if len(msgs) > 0 && (schema || !slices.Equal(columns, s.columns)) {
			break
		}
		s.columns = columns
		s.known.Note(next)
		msgs, s.queue = append(msgs, next), s.queue[1:]
	}
	if len(s.queue) == 0 {
		s.clearQueueLocked()
	}
	return msgs, len(s.queue) > 0, nil
}

// emptied makes room behind a queue that was taken or dropped. REQUIRES: s.mu is held.
func (s *stream) clearQueueLocked() {
	s.f.r.opts.Total.Add(-s.size)
	s.memory.Shrink(int64(s.size))
	s.queue, s.size = nil, 0
	s.hasRoom.Broadcast()
}

// Close implements live.Follower.
func (s *stream) Close(why live.EndReason) {
	s.mu.Lock()
	first := !s.ended
	if first {
		s.clearQueueLocked()
		s.ended, s.queue = true, []live.Message{live.Ended{Reason: why}}
	} else if n := len(s.queue); n > 0 { // what goes before the end is not needed
		end := s.queue[n-1]
		s.clearQueueLocked()
		s.queue = []live.Message{end}
	}
	s.mu.Unlock()
	s.cancel()
	if first {
		s.f.notify()
	}
}

// Progress implements live.Follower. The node tells it as a message.
func (s *stream) Progress() (live.Progress, bool) { return live.Progress{}, false }

// NextBatch implements live.Follower. Where the node is not reached the stream ends, and the
// snapshot begins again.
func (s *stream) NextBatch() {
	err := s.f.r.spawn(func() {
		if err := s.more.NextBatch(); err != nil {
			s.cancel()
		}
	})
	if err != nil {
		s.cancel()
	}
}

// LoadOlder implements live.Follower.
func (s *stream) LoadOlder(count int) error {
	err := s.more.LoadOlder(count)
	if err == nil {
		s.mu.Lock()
		s.loadedOlder = true
		s.mu.Unlock()
	}
	return err
}

// ID implements live.Follower.
func (s *stream) ID() ident.LiveID { return s.Info().ID }

// Shard implements live.Follower.
func (s *stream) Shard() ident.ShardID { return s.shard }

// Info implements live.Follower.
func (s *stream) Info() live.Info {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := s.info
	i.Cursor = s.known.Cursor
	return i
}

// Known implements live.Follower.
func (s *stream) Known() live.Known {
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.known
	k.Part = k.Part || s.loadedOlder
	return k
}

// Columns implements live.Follower.
func (s *stream) Columns() []result.Column {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.columns
}
