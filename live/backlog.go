package live

import "sync/atomic"

// Budget tracks the bytes queued for one socket, or for all sockets, against a limit.
// It never blocks: [Budget.Add] reports when the limit is exceeded, and the caller must
// then release something. It is safe for concurrent use. A nil Budget has no limit.
type Budget struct {
	limit int64
	used  atomic.Int64
}

// NewBudget returns a Budget with a limit in bytes.
func NewBudget(limit int) *Budget { return &Budget{limit: int64(limit)} }

// Add adds n bytes, which may be negative, and reports whether the total is within the limit.
func (b *Budget) Add(n int) bool {
	return b == nil || b.used.Add(int64(n)) <= b.limit
}

// Used returns the number of bytes in use.
func (b *Budget) Used() int64 {
	if b == nil {
		return 0
	}
	return b.used.Load()
}

// Over reports whether the limit is exceeded.
func (b *Budget) Over() bool { return b != nil && b.used.Load() > b.limit }

// backlog is the queue of events that the caught-up subscriptions to one query share. It is a
// linked list in which each subscription has its own position. An event is therefore stored once,
// and is freed when the last subscription has passed it. shard.mu guards it.
type backlog struct {
	head   *backlogNode // the position of the slowest subscription, or tail
	tail   *backlogNode // the empty node that gets the next event; never nil
	budget *Budget      // charged for the events from head to tail
}

type backlogNode struct {
	event   *Event // nil at the tail
	next    *backlogNode
	n       int64 // total number of events pushed before this one
	bytes   int64 // total size of the events pushed before this one
	readers int   // subscriptions whose next event this is
}

func newBacklog(held *Budget) backlog {
	l := &backlogNode{}
	return backlog{head: l, tail: l, budget: held}
}

func (b *backlog) push(events []*Event) {
	for _, e := range events {
		next := &backlogNode{n: b.tail.n + 1, bytes: b.tail.bytes + int64(e.size)}
		b.tail.event, b.tail.next = e, next
		b.tail = next
		b.budget.Add(e.size)
	}
}

func (b *backlog) enter() *backlogNode {
	b.tail.readers++
	return b.tail
}

// move advances a subscription to a later position, or removes it if to is nil.
// It frees the events that all subscriptions have passed.
func (b *backlog) move(from, to *backlogNode) {
	from.readers--
	if to != nil {
		to.readers++
	}
	for b.head != b.tail && b.head.readers == 0 {
		b.budget.Add(-b.head.event.size)
		b.head = b.head.next
	}
}

func (b *backlog) queued(at *backlogNode) (events, bytes int) {
	return int(b.tail.n - at.n), int(b.tail.bytes - at.bytes)
}
