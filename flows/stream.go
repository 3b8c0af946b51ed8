package flows

import (
	"cmp"
	"container/heap"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/feed"
	"github.com/kalamdb/kalamdb-go/flows/internal/recent"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

const (
	pageRuns = 256 // read at once, and written by one command
	// budgetPoll is how often a stream checks whether its user's other flows have made room.
	budgetPoll = 100 * time.Millisecond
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
	unpaid atomic.Int64  // requests that the flow's next step has to pay for
	// batch has woken the stream last. Only the next turn uses it, since its rows may be erased.
	batch atomic.Pointer[recent.Batch]
	// delayed is set once the flow is known to have left changes unread; see afterGap. It belongs
	// to the stream's goroutine.
	delayed bool
	working sync.WaitGroup // the stream's goroutine and its workers

	mu       sync.Mutex
	read     clock.Seq // up to here changes have become runs
	target   clock.Seq // up to here there is something to read
	runs     map[string]*run
	used     usage
	budget   *userBudget // that used is counted in
	shares   map[flowrun.OwnerKey]*share
	lagging  map[flowrun.OwnerKey]*share // those with unread changes or due runs
	lanes    map[string]*lane
	waiting  alarms // runs that have a document and are not in memory
	settled  []*run // runs that workers are done with, to be written
	keepAt   time.Time
	toCancel []string // ids of runs; see requestCancel
	trouble  error    // why the last turn failed
}

func newStream(sh *shard, flow int) *stream {
	t := &stream{shard: sh, flowID: flow, wake: make(chan struct{}, 1), read: sh.seen,
		target: sh.seen, runs: make(map[string]*run), lanes: make(map[string]*lane),
		shares: make(map[flowrun.OwnerKey]*share), lagging: make(map[flowrun.OwnerKey]*share)}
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
	// While nobody watched, its call may have been decided or have ended, or its row was stopped.
	r.hurried = r.Approval.Pending() || r.Child != ""
	t.setAlarm(alarmOf(r))
}

// setAlarm adds an alarm, or moves the one that its run has. REQUIRES: t.mu is held.
func (t *stream) setAlarm(a *alarm) {
	if !t.waiting.move(a.run, a.at) {
		heap.Push(&t.waiting, a)
		t.count(t.shareOf(a.owner), a.usage(), 1)
	}
	t.waiting.notePlanned(t.waiting.byRun[a.run], a.planned)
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

// serve takes turns until the flow is dropped or the lease ends.
func (t *stream) serve() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	defer t.useBudget(nil)
	for {
		if err := t.cancelRequested(); err != nil {
			t.abort(err)
		}
		more, trouble := t.turn()
		if err := t.keep(); err != nil {
			t.abort(err)
		}
		if t.ctx.Err() != nil {
			return
		}
		t.delayed = t.delayed || trouble != nil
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
	if t.budget != nil && len(t.lagging) > 0 {
		d, ok = min(d, budgetPoll), true
	}
	if len(t.settled) > 0 {
		d, ok = min(d, time.Until(t.keepAt)), true
	}
	return d, ok
}

// turn starts the runs that are due, and then those of new changes: what had begun before a crash
// goes first. more says that another turn would start further ones.
func (t *stream) turn() (more bool, err error) {
	defs, batch := t.defs.Load(), t.batch.Swap(nil)
	f, budget := defs.flow(t.flowID), defs.budgetOf(t.flowID)
	if t.useBudget(budget); f == nil || f.Paused {
		t.delayed = true
		return false, nil
	}
	if err := t.checkSuspended(f); err != nil {
		return false, err
	}
	if budget != nil {
		select {
		case budget.reading <- struct{}{}:
			defer func() { <-budget.reading }()
		case <-t.ctx.Done():
			return false, t.ctx.Err()
		}
		_, task := t.Scheduler.Start(t.ctx, f.By)
		defer task.Pause()
	}
	if more, err = t.due(f); more || err != nil {
		return more, err
	}
	// Decided first, so that lagging owners can't take all the room of an overloaded stream.
	t.mu.Lock()
	fills := f.Stopped == "" && !t.overloaded()
	t.mu.Unlock()
	more, err = t.serveLagging(f)
	if t.delayed = t.delayed || !fills; fills {
		filled, failed := t.fill(f, batch)
		more, err = more || filled, cmp.Or(err, failed)
	}
	if errors.Is(err, errRedefined) {
		return true, nil
	}
	return more, err
}

// due queues the stored runs whose time has come, or parks them in the share of an owner who has no
// room.
func (t *stream) due(f *Flow) (more bool, err error) {
	for range pageRuns {
		t.mu.Lock()
		now := t.Now()
		t.waiting.wakeFuture(now)
		if t.full() || t.waiting.Len() == 0 || t.waiting.first().at.After(now) {
			t.mu.Unlock()
			return false, nil
		}
		a := heap.Pop(&t.waiting).(*alarm)
		s := t.shareOf(a.owner)
		if len(s.due) > 0 || t.room(s, a.bytes) <= 0 {
			s.due = append(s.due, a)
			t.tidy(s)
			t.mu.Unlock()
			continue
		}
		t.count(s, a.usage(), -1)
		t.mu.Unlock()
		if err := t.loadRun(f, a); err != nil {
			return false, err
		}
	}
	return true, nil
}

// loadRun reads the document of a run that is due, and queues the run. After an error the alarm is
// set again.
func (t *stream) loadRun(f *Flow, a *alarm) (err error) {
	r := new(run)
	r.kept, err = t.On(t.id).Get(catalog.KeptOpenRuns, a.run, r)
	if err == nil && r.Version > f.Number {
		f, err = t.latest(t.ctx, t.flowID)
	}
	if err != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.setAlarm(a)
		return err
	}
	if f != nil && f.discards(r) {
		r.markCancelled(t.Now())
	}
	if f == nil || r.kept == 0 || r.State == flowrun.Failed { // dropped, erased or already run
		return nil
	}
	r.unchanged = r.State == flowrun.Waiting
	r.dropFutureDelays(t.Now())
	if r.of = f.version(r.Version); r.of == nil {
		r.fail(t.Now(), errForgotten)
	}
	t.add(r)
	return nil
}

// fill turns the next page of changes into runs, except those of lagging owners.
func (t *stream) fill(f *Flow, batch *recent.Batch) (more bool, err error) {
	t.mu.Lock()
	from := t.read
	if from >= t.target {
		t.mu.Unlock()
		return false, nil
	}
	unread := t.unreadOwners()
	t.mu.Unlock()
	page, err := t.readPage(f, batch, from, pageRuns,
		func(key flowrun.OwnerKey) bool { return !unread[key] })
	if fault.Is(err, fault.CursorTooOld) {
		if page.Next, err = t.afterGap(f, from); page.Next == 0 {
			return false, err
		}
	}
	if err == nil {
		_, err = t.startRuns(f, page.Changes)
	}
	if err != nil {
		return false, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.read == from { // and was not rewound meanwhile
		t.read = max(page.Next, from)
	}
	return t.read != from && (t.read < t.target || len(t.lagging) > 0), nil
}

// errRedefined ends a turn that has read changes with an outdated definition.
var errRedefined = errors.New("the flow was changed meanwhile")

// readPage returns the flow's next changes of some owners. batch may be nil.
func (t *stream) readPage(f *Flow, batch *recent.Batch, from clock.Seq, limit int,
	owners func(flowrun.OwnerKey) bool,
) (page feed.Page, err error) {
	follows := f.follows(from)
	wanted := func(of *ddl.Table, u ident.UserID) bool {
		return follows(of, u) && owners(flowrun.KeyOf(u))
	}
	page, shared := batch.Page(from, wanted)
	if !shared {
		page, err = t.Feed.ReadOf(t.ctx, t.id, from, limit, wanted)
	}
	if err != nil && !fault.Is(err, fault.CursorTooOld) {
		return page, err
	}
	if now, err := t.latest(t.ctx, t.flowID); now != f || err != nil {
		return page, cmp.Or(err, errRedefined)
	}
	return page, err
}

// afterGap returns where a flow goes on whose cursor is older than the history. A replay begins
// with what there is. Any other flow would lose changes, so it is stopped, and the answer is 0.
//
// The exception is a flow that had kept up before a long downtime. A new lease reads its last
// changes again as a precaution, while the first trim removes them. It continues as the shard
// does; see page.
func (t *stream) afterGap(f *Flow, from clock.Seq) (clock.Seq, error) {
	earliest, err := t.earliest(t.id)
	if err != nil {
		return 0, err
	}
	if next := max(earliest, f.Replayed); f.Replay > 0 && from <= f.Replayed && next > from {
		return next, nil
	}
	if !t.delayed && from < earliest && earliest <= t.begun {
		t.warnOfDowntime()
		return earliest, nil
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
