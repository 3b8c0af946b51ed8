package ws

import "sync"

// writeQueue runs the writers of connections on as few goroutines as keep up with them.
//
// One commit can wake thousands of connections. A goroutine for each would be started on the
// commit path, would grow a new stack, and would often write before the commit has woken the
// connection's other subscriptions. A fixed pool would stall behind slow clients and slow polls.
//
// Invariant: while a writer waits, a spare goroutine is runnable that has taken none yet. So a
// writer waits only for a processor, never for a blocked writer. Goroutines end when the queue is
// empty. The queue holds at most one writer per connection, and conn.finish waits for that.
type writeQueue struct {
	mu      sync.Mutex
	waiting []func()
	spare   bool
	running int       // goroutines
	ended   sync.Cond // a goroutine has ended
}

// add runs write on another goroutine. It does not block.
func (q *writeQueue) add(write func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = append(q.waiting, write)
	q.ensureSpareLocked()
}

func (q *writeQueue) ensureSpareLocked() {
	if !q.spare && len(q.waiting) > 0 {
		q.spare = true
		q.running++
		go q.run()
	}
}

func (q *writeQueue) run() {
	q.mu.Lock()
	q.spare = false
	for len(q.waiting) > 0 {
		write := q.waiting[0]
		q.waiting[0], q.waiting = nil, q.waiting[1:]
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
