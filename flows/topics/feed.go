package topics

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/flows/internal/recent"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// Feed sends messages about the rows of a shard that this node leads. Its owner follows the journal
// of the shard, tells the Feed what has changed, and stores how far it has come.
//
// Each topic with something to send has a goroutine. They end with the context of the Feed. The
// owner closes the Feed and then waits for them.
//
// A partition takes a change for a duplicate once it has a later one of the same source. So a Feed
// must not use a new source before it has gone back to where that source begins. That is why it
// keeps its own copy of the definitions, which changes in the same step as the cursors.
type Feed struct {
	*Service
	ctx     context.Context
	shard   ident.ShardID
	workers *sync.WaitGroup
	opened  clock.Seq // seen, when the feed was opened

	mu     sync.Mutex // is taken before Service.mu
	closed bool
	seen   clock.Seq // up to there it is known which topics have something to send
	defs   map[int]*Topic
	tails  map[int]*tail
}

// tail is how far a topic has come in the shard. A topic without one has nothing to send.
type tail struct {
	read, target clock.Seq
	busy         bool  // a goroutine sends
	rewinds      int   // a page that was read before a rewind does not move the cursor
	owes         bool  // read is where the topic really stopped, not just a safe place to begin
	failure      error // of the last try
	// batch has set the target. Only the next try uses it, since its rows may be erased.
	batch *recent.Batch
}

// Open returns the feed of a shard, which is closed after use. seen is the last seq that Changed
// was given, and stored what Cursors returned, when the owner last stored them.
func (s *Service) Open(ctx context.Context, shard ident.ShardID, workers *sync.WaitGroup,
	seen clock.Seq, stored map[int]clock.Seq,
) *Feed {
	f := &Feed{Service: s, ctx: ctx, shard: shard, workers: workers, opened: seen, seen: seen,
		tails: make(map[int]*tail)}
	for id, at := range stored {
		f.tails[id] = &tail{read: at, target: seen, owes: true}
	}
	s.mu.Lock()
	s.feeds[f] = struct{}{}
	s.mu.Unlock()
	f.renew()
	return f
}

// Close makes sure that the feed starts no more goroutines.
func (f *Feed) Close() {
	f.mu.Lock()
	f.closed = true
	f.mu.Unlock()
	f.Service.mu.Lock()
	defer f.Service.mu.Unlock()
	delete(f.feeds, f)
}

// lateSource is how long the previous leader of a shard may have gone on without knowing of a new
// source.
const lateSource = 10 * time.Minute

// renew takes over the definitions of the service. Changes that came after a source was added, but
// before this node knew of it, are read again.
func (f *Feed) renew() {
	f.mu.Lock()
	defer f.mu.Unlock()
	before := f.defs
	f.defs = f.definitions()
	for id, t := range f.defs {
		for i := range t.Sources {
			src := &t.Sources[i]
			switch {
			case before[id] != nil && before[id].has(src.ID):
			case f.opened.Time().Sub(src.Begun.Time()) < lateSource:
				f.rewindLocked(id, src.Begun)
			default:
				f.rewindLocked(id, f.opened)
			}
		}
	}
	for id := range f.tails {
		f.serveLocked(id)
	}
}

// rewindLocked makes a topic read the changes after a seq again.
func (f *Feed) rewindLocked(id int, to clock.Seq) {
	if t := f.tails[id]; t != nil {
		t.read, t.target = min(t.read, to), f.seen
		t.rewinds++
	} else if to < f.seen {
		f.tails[id] = &tail{read: to, target: f.seen}
	}
}

// Changed says that rows of tables, called by namespace.table, have changed up to a seq.
func (f *Feed) Changed(tables map[string]bool, upTo clock.Seq) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.wakeLocked(upTo, nil, func(s Source) bool { return tables[s.table()] })
}

// Committed is Changed for the shard's next changes, which the service of flows has in memory. It
// reports whether they concern any topic.
func (f *Feed) Committed(b *recent.Batch) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.seen = b.From
	return f.wakeLocked(b.UpTo, b, func(s Source) bool {
		for _, t := range b.Tables {
			if slices.ContainsFunc(s.Ops, t.Has) && t.Name == s.table() {
				return true
			}
		}
		return false
	})
}

// wakeLocked makes the topics with a changed source read up to a seq. b may be nil.
func (f *Feed) wakeLocked(upTo clock.Seq, b *recent.Batch, changed func(Source) bool) (woken bool) {
	for id, t := range f.defs {
		if !slices.ContainsFunc(t.Sources, changed) {
			continue
		}
		if f.tails[id] == nil {
			f.tails[id] = &tail{read: f.seen}
		}
		f.tails[id].target, f.tails[id].batch, woken = upTo, b, true
		f.serveLocked(id)
	}
	f.seen = upTo
	return woken
}

// Cursors returns how far the topics have come that still have something to send. The others are
// at the seq of the last Changed.
func (f *Feed) Cursors() map[int]clock.Seq {
	f.mu.Lock()
	defer f.mu.Unlock()
	at := make(map[int]clock.Seq, len(f.tails))
	for id, t := range f.tails {
		at[id] = t.read
	}
	return at
}

// failure returns why a topic can't go on in the shard, nil if it can.
func (f *Feed) failure(id int) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if t := f.tails[id]; t != nil {
		return t.failure
	}
	return nil
}

// serveLocked starts the goroutine of a tail, unless it runs.
func (f *Feed) serveLocked(id int) {
	t := f.tails[id]
	if t.busy || f.closed {
		return
	}
	t.busy = true
	f.workers.Go(func() { f.follow(id, t) })
}

// sendBackoff is the delay after an error: the leader of a partition may be changing.
var sendBackoff = retry.Backoff{Min: 50 * time.Millisecond, Max: 5 * time.Second}

// tellAfter is how long errors must persist before they are logged.
const tellAfter = 30 * time.Second

// follow sends pages until the topic has caught up. It retries whatever fails.
func (f *Feed) follow(id int, t *tail) {
	failures, failing := 0, time.Time{}
	for {
		done, err := f.step(id, t)
		switch {
		case done || f.ctx.Err() != nil:
			return
		case err == nil:
			failures, failing = 0, time.Time{}
			continue
		case failing.IsZero():
			failing = time.Now()
		case time.Since(failing) > tellAfter:
			failing = time.Now()
			f.Logger.Warn("failed to copy changes to a topic; will retry",
				"topic", f.nameOf(id), "shard", f.shard, "error", err)
		}
		failures++
		if retry.Sleep(f.ctx, sendBackoff.Delay(failures)) != nil {
			return
		}
	}
}

// step sends one page, or removes the tail if there is nothing left to send.
func (f *Feed) step(id int, t *tail) (done bool, err error) {
	f.mu.Lock()
	was, topic := *t, f.defs[id]
	t.batch = nil
	done = was.read >= was.target || topic != nil && len(topic.Sources) == 0
	if done {
		delete(f.tails, id)
	}
	done = done || f.closed
	f.mu.Unlock()
	if done {
		return true, nil
	}
	var next clock.Seq
	if topic == nil { // it was dropped, or this node has not heard of it yet
		next, err = was.read, f.refresh(f.ctx)
		if err == nil && f.topic(id) == nil {
			next = was.target
		}
	} else if next, err = f.page(topic, was.batch, was.read); fault.Is(err, fault.CursorTooOld) {
		next, err = f.skip(topic, was.owes)
	} else {
		was.owes = true
		if next <= was.read { // the journal has nothing after it
			next = was.target
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	t.owes, t.failure = was.owes, err
	if err == nil && t.rewinds == was.rewinds {
		t.read = next
	}
	return false, err
}

// pageChanges is how many changes are read at once.
const pageChanges = 256

// page sends the messages of some changes after a cursor, and returns the next cursor.
func (f *Feed) page(t *Topic, b *recent.Batch, from clock.Seq) (next clock.Seq, err error) {
	page, shared := b.Page(from, func(of *ddl.Table, _ ident.UserID) bool { return t.follows(of) })
	if !shared {
		if page, err = f.Feed.Read(f.ctx, f.shard, from, pageChanges, t.follows); err != nil {
			return 0, err
		}
	}
	signatures := t.signatures()
	var current *Topic
	if len(page.Changes) > 0 {
		if current, err = f.currentTopic(f.ctx, t.Name); err != nil {
			return 0, err
		}
	}
	parts := make(map[int][]sent)
	for i := range page.Changes {
		list, err := f.messages(t, signatures, &page.Changes[i])
		if err != nil {
			return 0, err
		}
		for _, m := range list {
			if !current.has(m.From) { // the change may be later than the DROP SOURCE
				continue
			}
			at := t.partitionOf(&m.stored)
			parts[at] = append(parts[at], m)
		}
	}
	for _, at := range slices.Sorted(maps.Keys(parts)) {
		if err := f.send(t, at, parts[at]); err != nil {
			return 0, err
		}
	}
	return page.Next, nil
}

// skip returns where a topic goes on whose cursor is older than the journal. A shard that was idle
// for that long has such a cursor too, but has missed nothing; lost tells the two apart.
func (f *Feed) skip(t *Topic, lost bool) (clock.Seq, error) {
	next, err := f.oldest()
	if err != nil || !lost {
		return next, err
	}
	f.Logger.Error(
		"a topic has lost messages because it lagged by more than live.history_retention",
		"topic", t.Name, "shard", f.shard)
	return next, f.note(f.ctx, t, "changes before "+next.Time().Format(time.DateTime)+
		" are missing: the topic lagged by more than live.history_retention")
}

// oldest returns the oldest cursor that the journal of the shard accepts.
func (f *Feed) oldest() (clock.Seq, error) {
	j, err := f.Feed.Machine.Journal(f.shard)
	if err != nil {
		return 0, err
	}
	v := f.DB.View()
	defer v.Release()
	return j.Earliest(v)
}
