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

// Add adds n bytes, which may be negative, and reports whether the total is within the
// limit.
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

// backlog is what some live subscription of a group has yet to take: a list of
// events that grows at its tail. A subscription keeps its place in it, so an
// event costs the same however many wait for it, and is let go when the last
// of them has passed it. It is guarded by shard.mu.
type backlog struct {
	head   *backlogNode // the first link at which somebody stands, the tail for none
	tail   *backlogNode // where the next event will stand; never nil
	budget *Budget      // counts the events from head on
}

// backlogNode is a place in a backlog.
type backlogNode struct {
	event   *Event // nil at the tail
	next    *backlogNode
	n       int64 // events before it, ever
	bytes   int64 // of the events before it, ever
	readers int   // subscriptions whose next event this is
}

func newBacklog(held *Budget) backlog {
	l := &backlogNode{}
	return backlog{head: l, tail: l, budget: held}
}

// push appends events.
func (b *backlog) push(events []*Event) {
	for _, e := range events {
		next := &backlogNode{n: b.tail.n + 1, bytes: b.tail.bytes + int64(e.size)}
		b.tail.event, b.tail.next = e, next
		b.tail = next
		b.budget.Add(e.size)
	}
}

// enter stands a subscription at the tail.
func (b *backlog) enter() *backlogNode {
	b.tail.readers++
	return b.tail
}

// move takes a subscription from one place to a later one, to nil to leave.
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

// queued returns the events from a place on, and their bytes.
func (b *backlog) queued(at *backlogNode) (events, bytes int) {
	return int(b.tail.n - at.n), int(b.tail.bytes - at.bytes)
}
