package ws

import (
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/fair"
)

// writeQueue runs the writers of connections on as few goroutines as keep up with them.
//
// One commit can wake thousands of connections. A goroutine for each would be started on the
// commit path, would grow a new stack, and would often write before the commit has woken the
// connection's other subscriptions. A fixed pool would stall behind slow clients and slow polls.
//
// So a burst of writers, which lasts until the queue is empty, starts one goroutine
// per processor; more would only wait for each other. While writers remain queued,
// each stallInterval allows one more goroutine, or doubles their number if no
// writer has started in that time.
//
// Invariant: while a writer waits, either a spare goroutine (one that has not taken
// a writer yet) is runnable, or the timer is set. So n blocked writers delay the
// others by about 2 * log2(n) intervals. Goroutines exit when the queue is empty.
// It holds at most one writer per connection, which conn.finish waits for.
type writeQueue struct {
	mu      sync.Mutex
	waiting []func()
	spare   bool
	running int       // number of goroutines
	ended   sync.Cond // signalled when a goroutine exits

	started    int         // goroutines started since the queue was empty; checkStall lowers it
	timer      *time.Timer // runs checkStall while writers wait; nil if not pending
	progressed bool        // a writer has started since the timer was set
}

const stallInterval = time.Millisecond

// add runs write on another goroutine. It does not block.
func (q *writeQueue) add(write func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = append(q.waiting, write)
	q.ensureSpareLocked()
}

func (q *writeQueue) ensureSpareLocked() {
	switch {
	case len(q.waiting) == 0:
		if q.started = 0; q.timer != nil && q.timer.Stop() {
			q.timer = nil
		}
	case q.spare:
	case q.started < fair.Processors():
		q.spare = true
		q.started++
		q.running++
		go q.run()
	case q.timer == nil:
		q.timer, q.progressed = time.AfterFunc(stallInterval, q.checkStall), false
	}
}

// checkStall allows more goroutines, because writers are waiting and the running ones may be stuck.
func (q *writeQueue) checkStall() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.timer = nil; q.progressed {
		q.started--
	} else {
		q.started -= q.running
	}
	q.ensureSpareLocked()
}

func (q *writeQueue) run() {
	reserveStack()
	q.mu.Lock()
	q.spare = false
	for len(q.waiting) > 0 {
		write := q.waiting[0]
		q.waiting[0], q.waiting, q.progressed = nil, q.waiting[1:], true
		q.ensureSpareLocked()
		q.mu.Unlock()
		write()
		q.mu.Lock()
	}
	q.running--
	q.ended.Broadcast()
	q.mu.Unlock()
}

// wait returns when no goroutine is left. Unlike a WaitGroup, it allows a concurrent add, by a
// connection that arrives during shutdown.
func (q *writeQueue) wait() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.ended.L == nil {
		q.ended.L = &q.mu
	}
	for q.running > 0 {
		q.ended.Wait()
	}
}
