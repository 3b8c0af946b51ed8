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

// Listener receives a live query's messages from the node that serves it. Its
// methods are called from one goroutine.
type Listener interface {
	// Opened is called first, once the query is open. more requests further rows of it.
	Opened(i live.Info, s ident.ShardID, more More)
	// Told delivers messages of size bytes in total. It blocks while the queue is full.
	Told(size int, msgs ...live.Message)
	// Asked passes on a request to check that the client is still connected.
	Asked()
}

// More requests more rows of a live query from the node that serves it: the next batch of the
// snapshot, or count further rows of an ORDER BY ... LIMIT window.
type More interface {
	NextBatch() error
	LoadOlder(count int) error
}

// maxQueueBytes bounds the messages queued for a remote live query; an empty queue takes any size.
// Further messages wait on the serving node, whose policy for slow subscribers applies.
const maxQueueBytes = 64 << 10

// stream is the local end of a live query that another node serves. If the connection breaks, it
// ends with the reason Moved, which makes its owner f reopen the query.
type stream struct {
	f      *follower
	ctx    context.Context // context of the call to the serving node
	cancel context.CancelFunc
	opened chan struct{} // closed once the query is open, or err is set
	err    error
	shard  ident.ShardID
	more   More
	memory memory.Account // charged for messages in queue, or waiting to enter it

	mu          sync.Mutex
	hasRoom     sync.Cond // signalled when queue is cleared or ctx ends
	info        live.Info
	queue       []live.Message
	size        int // bytes added to queue since it was last empty
	known       live.Known
	columns     []result.Column // describes the rows that Poll returned last
	loadedOlder bool            // LoadOlder added rows, so resuming needs a new snapshot
	ended       bool            // the Ended message has been queued
}

// batchWithColumns is a queued snapshot batch with its columns. They can't be taken from an earlier
// message: a resumed query gets no Ack, and a Schema only if the table's version changed.
type batchWithColumns struct {
	live.Batch
	columns []result.Column
}

var (
	_ live.Follower = (*stream)(nil)
	_ Listener      = (*stream)(nil)
)

// stream opens the live query on the node at, and waits until it is open.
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

func (s *stream) Opened(i live.Info, shard ident.ShardID, more More) {
	s.mu.Lock()
	s.info.ID, s.info.User, s.info.Table, s.info.Created = i.ID, i.User, i.Table, i.Created
	s.info.State = i.State
	s.mu.Unlock()
	s.shard, s.more = shard, more
	close(s.opened)
}

func (s *stream) Asked() {
	if ask := s.f.sub.Ask; ask != nil {
		ask()
	}
}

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
			if e.Reason == live.ShuttingDown {
				// Only the serving node is stopping. Report Moved, so that the query is reopened.
				s.queue[len(s.queue)-1] = live.Ended{Reason: live.Moved, Cursor: e.Cursor}
			}
		}
	} else {
		s.memory.Shrink(int64(size))
	}
	s.mu.Unlock()
	s.f.notify()
}

// end is called when the call to the serving node returns err. If the query had not opened, opening
// fails. If it had not ended, end queues an Ended with the reason Moved, so that it is reopened.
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

// Poll returns queued messages. It stops before a change of columns, so that
// Columns is valid for all messages of one call.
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

func (s *stream) clearQueueLocked() {
	s.f.r.opts.Total.Add(-s.size)
	s.memory.Shrink(int64(s.size))
	s.queue, s.size = nil, 0
	s.hasRoom.Broadcast()
}

func (s *stream) Close(why live.EndReason) {
	s.mu.Lock()
	first := !s.ended
	if first {
		s.clearQueueLocked()
		s.ended, s.queue = true, []live.Message{live.Ended{Reason: why}}
	} else if n := len(s.queue); n > 0 { // already ended: drop all but the final Ended message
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

// Progress returns false, because the serving node sends progress as messages.
func (s *stream) Progress() (live.Progress, bool) { return live.Progress{}, false }

// NextBatch requests a batch in the background. If that fails, the stream ends and
// the snapshot restarts.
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

func (s *stream) LoadOlder(count int) error {
	err := s.more.LoadOlder(count)
	if err == nil {
		s.mu.Lock()
		s.loadedOlder = true
		s.mu.Unlock()
	}
	return err
}

func (s *stream) ID() ident.LiveID { return s.Info().ID }

func (s *stream) Shard() ident.ShardID { return s.shard }

func (s *stream) Info() live.Info {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := s.info
	i.Cursor = s.known.Cursor
	return i
}

func (s *stream) Known() live.Known {
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.known
	k.Part = k.Part || s.loadedOlder
	return k
}

func (s *stream) Columns() []result.Column {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.columns
}
