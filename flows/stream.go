package flows

import (
	"container/heap"
	"context"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// Bounds of what a flow has in memory of one shard. At a bound it reads no further changes, which
// stay in the history meanwhile.
const (
	mostRuns    = 2000     // that are under way, or wait for their turn
	mostBytes   = 32 << 20 // of the rows that they are about
	mostWaiting = 250_000  // that wait for a time or a condition, which take some 150 bytes each
	pageRuns    = 256      // read at once, and written by one command
)

// stream is a flow in one shard. Its goroutine turns changes and due documents into runs, hands
// them to workers, and writes what has become of them.
type stream struct {
	*shard
	flowID int
	ctx    context.Context // ends when the flow is dropped, too
	cancel context.CancelFunc
	wake   chan struct{} // has a token when there is something to do
	served bool          // it has its goroutine; belongs to the shard's

	mu      sync.Mutex
	read    clock.Seq // up to here changes have become runs
	target  clock.Seq // up to here there is something to read
	runs    map[string]*run
	bytes   int // of runs
	lanes   map[string]*lane
	waiting alarms // runs that have a document and are not in memory
	settled []*run // runs that workers are done with, to be written
	keepAt  time.Time
	trouble error // why the last turn failed
}

func newStream(sh *shard, flow int) *stream {
	t := &stream{shard: sh, flowID: flow, wake: make(chan struct{}, 1), read: sh.seen,
		target: sh.seen, runs: make(map[string]*run), lanes: make(map[string]*lane)}
	t.ctx, t.cancel = context.WithCancel(sh.ctx)
	return t
}

// kick has the stream's goroutine take a turn.
func (t *stream) kick() {
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

// extend says that the flow has changes after from, up to upTo, and none between its last ones
// and from.
func (t *stream) extend(from, upTo clock.Seq) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.read >= t.target {
		t.read = max(t.read, from)
	}
	t.target = max(t.target, upTo)
}

// caughtUp reports whether the flow has read all changes that it was told of. A nil stream has.
func (t *stream) caughtUp() bool {
	if t == nil {
		return true
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.read >= t.target
}

// rewind has the flow read the changes after from again, up to upTo.
func (t *stream) rewind(from, upTo clock.Seq) {
	t.extend(upTo, upTo)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.read = min(t.read, from)
}

// expect has a run that has a document go on when it is due.
func (t *stream) expect(r *run) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.waiting.set(r)
}

// hurry has a waiting run look at what it waits for now.
func (t *stream) hurry(id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.runs[id]; r != nil {
		r.hurried = true
	} else if t.waiting.move(id, time.Time{}) {
		t.kick()
	}
}

// position returns up to where all changes are done with or have a document, and whether there
// are any after that.
func (t *stream) position() (at clock.Seq, behind bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	at, behind = t.read, t.read < t.target
	for _, r := range t.runs {
		if r.kept == 0 {
			at, behind = min(at, r.Event.Seq-1), true
		}
	}
	return at, behind
}

// full reports whether there is no room for further runs. REQUIRES: t.mu is held.
func (t *stream) full() bool { return len(t.runs) >= mostRuns || t.bytes >= mostBytes }

// serve takes turns until the flow is dropped or the lease ends.
func (t *stream) serve() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		more, trouble := t.turn()
		if err := t.keep(); err != nil {
			t.abort(err)
		}
		if t.ctx.Err() != nil {
			return
		}
		t.mu.Lock()
		first := t.trouble == nil
		t.trouble = trouble
		t.mu.Unlock()
		if trouble != nil && first {
			t.Logger.Warn("a flow is temporarily blocked; will retry",
				"flow", t.flowID, "shard", t.id,
				"error", trouble)
		}
		if more {
			continue
		}
		timer.Stop()
		if d, ok := t.nextTurn(); ok {
			timer.Reset(d)
		}
		select {
		case <-t.wake:
		case <-timer.C:
		case <-t.ctx.Done():
			return
		}
	}
}

// nextTurn returns how soon there is something to do that nobody will wake the stream for.
func (t *stream) nextTurn() (d time.Duration, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	d, ok = time.Second, t.trouble != nil // at most: the clock may be set
	if f := t.flow(t.flowID); !ok && f != nil && !f.Paused && !t.full() && t.waiting.Len() > 0 {
		d, ok = min(d, t.waiting.first().at.Sub(t.Now())), true
	}
	if len(t.settled) > 0 {
		d, ok = min(d, time.Until(t.keepAt)), true
	}
	return d, ok
}

// turn starts the runs that are due, and then those of new changes: what had begun before a crash
// goes first. more says that another turn would start further ones.
func (t *stream) turn() (more bool, err error) {
	f := t.flow(t.flowID)
	if f == nil || f.Paused {
		return false, nil
	}
	if err := t.checkSuspended(f); err != nil {
		return false, err
	}
	if more, err = t.due(f); more || err != nil || f.Stopped != "" {
		return more, err
	}
	return t.fill(f)
}

// due reads the documents of runs whose time has come, and queues the runs.
func (t *stream) due(f *Flow) (more bool, err error) {
	for range pageRuns {
		t.mu.Lock()
		if t.full() || t.waiting.Len() == 0 || t.waiting.first().at.After(t.Now()) {
			t.mu.Unlock()
			return false, nil
		}
		a := heap.Pop(&t.waiting).(*alarm)
		t.mu.Unlock()
		r := new(run)
		if r.kept, err = t.On(t.id).Get(catalog.KeptOpenRuns, a.run, r); err != nil {
			t.expect(&run{ID: a.run, Event: event{Seq: a.seq}})
			return false, err
		}
		if r.kept == 0 || r.State == Failed { // its owner was erased, or it has had its turn
			continue
		}
		if r.Version > f.Number {
			if f, err = t.latest(t.ctx, t.flowID); f == nil || err != nil {
				t.expect(r)
				return false, err
			}
		}
		r.unchanged = r.State == Waiting
		if r.of = f.version(r.Version); r.of == nil {
			r.fail(t.Now(), errForgotten)
		}
		t.add(r)
	}
	return true, nil
}

// fill turns the next page of changes into runs, if there is room.
func (t *stream) fill(f *Flow) (more bool, err error) {
	t.mu.Lock()
	from := t.read
	rests := from >= t.target || t.full() || t.waiting.Len() >= mostWaiting
	t.mu.Unlock()
	if rests {
		return false, nil
	}
	page, err := t.Feed.ReadOf(t.ctx, t.id, from, pageRuns, f.follows(from))
	if fault.Is(err, fault.CursorTooOld) {
		if page.Next, err = t.afterGap(f, from); page.Next == 0 {
			return false, err
		}
	}
	if err != nil {
		return false, err
	}
	if now, err := t.latest(t.ctx, t.flowID); now != f || err != nil {
		return err == nil, err // and read again, as it is defined now
	}
	events := events{stream: t, flow: f, conditions: make(map[*Version]*ddl.Table)}
	if err := events.start(page.Changes); err != nil {
		return false, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.read == from { // and was not rewound meanwhile
		t.read = max(page.Next, from)
	}
	return t.read != from && t.read < t.target, nil
}

// afterGap returns where a flow goes on whose cursor is older than the history. A replay begins
// with what there is. Any other flow would lose changes, so it is stopped, and the answer is 0.
func (t *stream) afterGap(f *Flow, from clock.Seq) (clock.Seq, error) {
	earliest, err := t.earliest(t.id)
	if err != nil {
		return 0, err
	}
	if next := max(earliest, f.Replayed); f.Replay > 0 && from <= f.Replayed && next > from {
		return next, nil
	}
	return 0, t.halt(t.ctx, f, "the flow was paused or too slow for longer than "+
		"live.history_retention; use REPLAY "+
		"FLOW "+f.FullName()+" FROM 'earliest' to continue with the remaining changes")
}

// streamIn returns a flow's part in a shard that this node leads, nil for none.
func (s *Service) streamIn(id ident.ShardID, flow int) *stream {
	s.mu.Lock()
	sh := s.shards[id]
	s.mu.Unlock()
	if sh == nil {
		return nil
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	return sh.streams[flow]
}
