package front

import (
	"errors"
	"os"
	"slices"
	"sync"
	"time"
)

// watchAfter is how long a request runs at most before its peer is watched. Nearly all
// are answered sooner, and to watch costs more than to answer them.
const watchAfter = 20 * time.Millisecond

// watchQueue holds the running requests that are not watched yet. They share one timer, which ticks
// only while requests arrive. A timer for each request would wake the runtime's poller each time.
type watchQueue struct {
	mu      sync.Mutex
	waiting []*watch
	timer   *time.Timer // nil until the first request
	ticking bool
	used    bool // since the last tick
}

func (q *watchQueue) add(w *watch) {
	q.mu.Lock()
	defer q.mu.Unlock()
	w.index, w.waited = len(q.waiting), false
	q.waiting, q.used = append(q.waiting, w), true
	switch {
	case q.timer == nil:
		q.timer = time.AfterFunc(watchAfter/2, q.tick)
	case !q.ticking:
		q.timer.Reset(watchAfter / 2)
	default:
		return
	}
	q.ticking, q.used = true, false
}

// remove reports false if the watching has begun.
func (q *watchQueue) remove(w *watch) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if w.index < 0 {
		return false
	}
	q.removeLocked(w)
	return true
}

func (q *watchQueue) removeLocked(w *watch) {
	end := len(q.waiting) - 1
	last := q.waiting[end]
	q.waiting[w.index], last.index = last, w.index
	q.waiting[end], w.index = nil, -1
	q.waiting = q.waiting[:end]
}

// tick begins to watch the requests that were already waiting at the previous tick.
func (q *watchQueue) tick() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, w := range slices.Backward(q.waiting) {
		if w.waited {
			q.removeLocked(w)
			go w.run()
		}
		w.waited = true
	}
	if q.ticking, q.used = q.used || len(q.waiting) > 0, false; q.ticking {
		q.timer.Reset(watchAfter / 2)
	}
}

// watch finds out that the peer has gone while its request runs, and ends the request's context
// then. It reads a byte, which begins the next request unless the peer is gone. A goroutine of the
// queue does that, and stop waits for it.
type watch struct {
	conn  *conn
	armed bool
	done  chan struct{} // has one token when the goroutine ends
	next  [1]byte       // what was read
	n     int           // of next

	// The queue's lock guards these.
	index  int // in the queue, or -1
	waited bool

	mu      sync.Mutex
	stopped bool
}

// arm begins to watch after a while. It does so once for each request.
func (w *watch) arm() {
	if w.armed {
		return
	}
	if w.done == nil {
		w.done = make(chan struct{}, 1)
	}
	w.armed, w.stopped = true, false // no other goroutine uses w
	w.conn.server.watches.add(w)
}

func (w *watch) run() {
	defer func() { w.done <- struct{}{} }()
	c := w.conn
	w.mu.Lock()
	if w.stopped {
		w.mu.Unlock()
		return
	}
	err := c.rwc.SetReadDeadline(time.Time{})
	w.mu.Unlock()
	if err == nil {
		w.n, err = c.rwc.Read(w.next[:])
	}
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		c.cancel()
	}
}

// stop ends the watching of a request and keeps the byte that was read.
func (w *watch) stop() {
	if !w.armed {
		return
	}
	w.armed = false
	if w.conn.server.watches.remove(w) {
		return
	}
	c := w.conn
	w.mu.Lock()
	w.stopped = true
	err := c.rwc.SetReadDeadline(time.Unix(1, 0))
	w.mu.Unlock()
	<-w.done
	if err == nil {
		err = c.rwc.SetReadDeadline(time.Time{})
	}
	if c.deadline = (time.Time{}); err != nil {
		c.cancel() // the next read tells
	}
	c.buf = append(c.buf, w.next[:w.n]...)
	w.n = 0
}
