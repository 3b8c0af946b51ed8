package fair

import (
	"container/list"
	"context"
	"runtime"
	"runtime/metrics"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

const (
	grace     = 5 * time.Millisecond   // a task runs this long before it needs a run slot
	timeSlice = 2 * time.Millisecond   // and then this long per turn
	lease     = 100 * time.Millisecond // a task that does not yield loses its slot after this
	pollEvery = time.Millisecond       // how often slots are checked while tasks wait
)

// Scheduler lets long-running tasks take turns, by user, on one run slot per processor.
//
// Go gives each runnable goroutine 10 ms, so 40 busy statements on 2 processors delay every
// wake-up in the process by 200 ms. The Scheduler keeps all but a few of them parked.
//
// A slot is permission to run, and protects no data. That is why it can be taken away from a
// task without telling it, which happens in two cases:
//
//   - A processor is idle while tasks wait. Some holder must be blocked on I/O or a lock.
//   - The holder has not yielded for the length of a lease.
//
// Such a task carries on, and queues at its next [Yield]. So every waiting task gets a slot
// whatever the holders do, and a task that yields while it holds a lock can't cause a deadlock.
// Marking each blocking call instead was rejected: one missed call would stall the server.
//
// A Scheduler is safe for concurrent use.
type Scheduler struct {
	slots   int
	epoch   time.Time
	idle    func() int // returns the number of idle processors
	gosched func()     // runtime.Gosched, except in tests

	waitingUsers atomic.Int32 // len(queues), for reading without mu

	mu      sync.Mutex
	holders []*Task // in the order in which they got their slots
	lenders int     // while there are any, one slot stays empty; see Lend
	queues  map[ident.UserID]*taskQueue
	turns   list.List // of *taskQueue, the next to be served first
	polling bool      // a call of poll is pending
}

// taskQueue holds one user's waiting tasks. It is never empty.
type taskQueue struct {
	tasks list.List // of *Task
	turn  *list.Element
}

// processors is how many goroutines really run at once. It is read at startup, when GOMAXPROCS
// reflects the cgroup's limit, because the server later raises GOMAXPROCS to several times that.
var processors = min(runtime.GOMAXPROCS(0), runtime.NumCPU())

// Processors returns how many goroutines really run at once.
func Processors() int { return processors }

// NewScheduler returns a Scheduler with one run slot per processor.
func NewScheduler() *Scheduler { return newScheduler(processors, idleProcessors) }

func newScheduler(slots int, idle func() int) *Scheduler {
	return &Scheduler{
		slots: slots, idle: idle, gosched: runtime.Gosched, epoch: time.Now(),
		queues: make(map[ident.UserID]*taskQueue),
	}
}

// idleProcessors returns how many processors would have nothing to do if the calling
// goroutine blocked.
func idleProcessors() int {
	samples := []metrics.Sample{
		{Name: "/sched/goroutines/running:goroutines"},
		{Name: "/sched/goroutines/runnable:goroutines"},
	}
	metrics.Read(samples)
	count := func(i int) int { return int(samples[i].Value.Uint64()) }
	return max(0, processors-(count(0)-1)-count(1))
}

// now returns the time in nanoseconds on the Scheduler's clock. It is always positive.
func (s *Scheduler) now() int64 { return int64(time.Since(s.epoch)) + 1 }

// takeTurn gives up the task's slot, if it has one, and waits for the next or until ctx ends.
func (s *Scheduler) takeTurn(ctx context.Context, t *Task) {
	began := s.now()
	// A short request can use up its grace period merely because the machine is busy, and
	// should not then wait for a whole round.
	first := !t.scheduled.Swap(true) && t.due.Load() != 0
	s.mu.Lock()
	if t.ready == nil { // else another goroutine of the task has queued it
		s.dropLocked(t)
		s.enqueueLocked(t, first)
		s.dispatchLocked()
	}
	ready := t.ready
	s.mu.Unlock()
	if ready != nil {
		s.reclaim()
		select {
		case <-ready:
		case <-ctx.Done():
			s.leave(t)
		}
	}
	t.startSlice(began)
}

// leave takes a task out of its slot or its queue.
func (s *Scheduler) leave(t *Task) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dropLocked(t)
	if t.ready != nil {
		s.dequeueLocked(t)
	}
	s.dispatchLocked()
}

func (s *Scheduler) dropLocked(t *Task) {
	if i := slices.Index(s.holders, t); i >= 0 {
		s.holders = slices.Delete(s.holders, i, i+1)
	}
}

// enqueueLocked adds a task to its user's queue. If the user had none, it is served last, or next
// if first is set.
func (s *Scheduler) enqueueLocked(t *Task, first bool) {
	q := s.queues[t.user]
	if q == nil {
		q = new(taskQueue)
		q.turn, s.queues[t.user] = s.turns.PushBack(q), q
		s.waitingUsers.Add(1)
		if first {
			s.turns.MoveToFront(q.turn)
		}
	}
	t.ready, t.element = make(chan struct{}), q.tasks.PushBack(t)
}

// dequeueLocked removes a task from its queue, and wakes it.
func (s *Scheduler) dequeueLocked(t *Task) {
	q := s.queues[t.user]
	q.tasks.Remove(t.element)
	if q.tasks.Len() == 0 {
		s.turns.Remove(q.turn)
		delete(s.queues, t.user)
		s.waitingUsers.Add(-1)
	}
	close(t.ready)
	t.ready, t.element = nil, nil
}

// dispatchLocked fills the free slots, and schedules a poll if tasks still wait.
func (s *Scheduler) dispatchLocked() {
	slots := s.slots
	if s.lenders > 0 && slots > 1 {
		slots--
	}
	for len(s.holders) < slots && s.turns.Len() > 0 {
		turn := s.turns.Front()
		s.turns.MoveToBack(turn)
		t := turn.Value.(*taskQueue).tasks.Front().Value.(*Task)
		s.dequeueLocked(t)
		t.granted = s.now()
		s.holders = append(s.holders, t)
	}
	if s.turns.Len() > 0 && !s.polling {
		s.polling = true
		time.AfterFunc(pollEvery, s.poll)
	}
}

// lend adds n to the number of lenders.
func (s *Scheduler) lend(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lenders += n
	s.dispatchLocked()
}

func (s *Scheduler) poll() {
	s.mu.Lock()
	s.polling = false
	s.mu.Unlock()
	s.reclaim()
}

// reclaim takes back one slot for each idle processor, and the slots whose lease has expired.
// It takes the oldest first, since a task that runs renews its slot with every turn.
func (s *Scheduler) reclaim() {
	idle := s.idle()
	s.mu.Lock()
	defer s.mu.Unlock()
	expired, n := s.now()-int64(lease), min(idle, len(s.holders))
	for n < len(s.holders) && s.holders[n].granted <= expired {
		n++
	}
	s.holders = slices.Delete(s.holders, 0, n)
	s.dispatchLocked()
}
