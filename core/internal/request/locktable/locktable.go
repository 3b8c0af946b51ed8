// Package locktable holds the locks of MySQL sessions on one node: on rows, unique index entries,
// tables and names. Waiters are served in order, and a wait that would close a cycle is refused.
//
// The locks only decide who waits. Whether a commit is valid is still decided when it is applied,
// so losing them, as in a restart, can fail a transaction but never corrupt data.
//
// The package starts no goroutines. A Table is safe for concurrent use, and a Holder is used by
// one goroutine at a time.
package locktable

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Key identifies a lock.
type Key struct {
	Kind  Kind
	Table ident.TableID
	Owner ident.UserID
	Name  string // the primary key, index entry or name
}

// Kind is the kind of object that a lock protects.
type Kind uint8

// The kinds of locks.
const (
	Row Kind = iota
	UniqueEntry
	ParentKey  // a value that a foreign key refers to
	WholeTable // one owner's rows of a table
	Named
	Definition // a table's definition, for all owners
	Span       // the bounds of a search
	Ranges     // all that one transaction has read of an owner's rows of a table
)

// Mode is the strength of a lock. Two holders can have a lock together if both have it only as
// Shared, or both only as Intent.
type Mode uint8

// The modes. Intent is taken on a table before any of its rows is locked exclusively, and on a row
// by writers that need not wait for each other.
const (
	Shared Mode = 1 << iota
	Intent
	Exclusive
)

func conflict(a, b Mode) bool { return a|b != Shared && a|b != Intent }

// Request asks for a lock.
type Request struct {
	Key  Key
	Mode Mode
	// Session makes the lock outlast the transaction, until Holder.Release.
	Session bool
	// Permit, if not nil, lets others revoke the lock when its holder has lost the right to it.
	Permit *Permit
}

// Outcome is the result of Holder.Try.
type Outcome uint8

// The outcomes.
const (
	Blocked  Outcome = iota
	Acquired         // by this call
	Held             // before this call
)

// Errors of Holder.Wait.
var (
	ErrTimeout  = errors.New("locktable: the wait timed out")
	ErrDeadlock = errors.New("locktable: waiting would cause a deadlock")
	ErrRevoked  = errors.New("locktable: the waiter has lost the right to the lock")
)

// Table is a set of locks. The zero value is ready to use.
type Table struct {
	releases atomic.Uint64
	waiting  atomic.Int64

	mu    sync.Mutex // also guards all locks, and the fields of all holders
	locks map[Key]*lock
}

type lock struct {
	key    Key
	grants []grant
	queue  []*waiter
}

type grant struct {
	holder               *Holder
	transaction, session Mode // both are 0 after a revocation
	// inTransaction and inSession report whether the holder's lists have the lock.
	inTransaction, inSession bool
	permit                   *Permit
}

func (g *grant) modes() Mode { return g.transaction | g.session }

type waiter struct {
	Request
	holder  *Holder
	lock    *lock
	granted chan struct{}
}

// Holder owns the locks of one session.
type Holder struct {
	table       *Table
	connection  uint32
	transaction []*lock
	session     []*lock
	keyBytes    int64 // of the names in transaction
	waiting     *waiter
	revoked     atomic.Bool // a lock of its transaction was revoked
}

// NewHolder returns a holder without locks for the connection with the given id.
func (t *Table) NewHolder(connection uint32) *Holder {
	return &Holder{table: t, connection: connection}
}

// Releases returns a counter that grows before a transaction's locks become available to others.
func (t *Table) Releases() uint64 { return t.releases.Load() }

// Waiting returns the number of holders that are waiting for a lock.
func (t *Table) Waiting() int64 { return t.waiting.Load() }

// HolderOf returns the connection id of a holder of a lock.
func (t *Table) HolderOf(key Key) (connection uint32, held bool) {
	t.revokeStale(key)
	t.mu.Lock()
	defer t.mu.Unlock()
	if l := t.locks[key]; l != nil {
		if i := slices.IndexFunc(l.grants, func(g grant) bool { return g.modes() != 0 }); i >= 0 {
			return l.grants[i].holder.connection, true
		}
	}
	return 0, false
}

// Try takes a lock if that is possible without waiting.
func (h *Holder) Try(req Request) Outcome {
	outcome := h.try(req)
	if outcome == Blocked && h.table.revokeStale(req.Key) {
		return h.try(req)
	}
	return outcome
}

func (h *Holder) try(req Request) Outcome {
	h.table.mu.Lock()
	defer h.table.mu.Unlock()
	return h.tryLocked(req)
}

// Holds reports whether h has a lock in any mode.
func (h *Holder) Holds(key Key) bool {
	h.table.mu.Lock()
	defer h.table.mu.Unlock()
	l := h.table.locks[key]
	return l != nil && l.grantOf(h) != nil && l.grantOf(h).modes() != 0
}

// IsBlocked reports whether Try would return Blocked. It takes no lock.
func (h *Holder) IsBlocked(req Request) bool {
	return h.isBlocked(req) && (!h.table.revokeStale(req.Key) || h.isBlocked(req))
}

func (h *Holder) isBlocked(req Request) bool {
	h.table.mu.Lock()
	defer h.table.mu.Unlock()
	l := h.table.locks[req.Key]
	return l != nil && l.anyBlocker(h, req.Mode, l.queue, anyHolder)
}

func (h *Holder) tryLocked(req Request) Outcome {
	t := h.table
	l := t.locks[req.Key]
	if l == nil {
		if t.locks == nil {
			t.locks = make(map[Key]*lock)
		}
		l = &lock{key: req.Key}
		t.locks[req.Key] = l
	}
	outcome := Acquired
	if g := l.grantOf(h); g != nil && g.modes()&(req.Mode|Exclusive) != 0 {
		outcome = Held
	} else if l.anyBlocker(h, req.Mode, l.queue, anyHolder) {
		return Blocked
	}
	l.grant(h, req)
	return outcome
}

// Wait takes a lock, and waits for it for at most timeout.
func (h *Holder) Wait(ctx context.Context, req Request, timeout time.Duration) error {
	w, err := h.enqueue(req)
	if w == nil {
		return err
	}
	t := h.table
	t.waiting.Add(1)
	defer t.waiting.Add(-1)
	timer, recheck := time.NewTimer(timeout), time.NewTicker(recheckInterval)
	defer timer.Stop()
	defer recheck.Stop()
	for err == nil {
		select {
		case <-w.granted:
			return nil
		case <-recheck.C:
			if req.Permit != nil && !req.Permit.Valid() {
				err = ErrRevoked
			} else {
				t.revokeStale(req.Key)
			}
		case <-timer.C:
			err = ErrTimeout
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if h.waiting == nil { // it was granted meanwhile
		return nil
	}
	h.waiting = nil
	w.lock.queue = slices.DeleteFunc(w.lock.queue, func(other *waiter) bool { return other == w })
	t.serveLocked(w.lock)
	return err
}

// enqueue returns no waiter if the lock was taken at once, or if it must not be waited for.
func (h *Holder) enqueue(req Request) (*waiter, error) {
	h.table.mu.Lock()
	defer h.table.mu.Unlock()
	if h.tryLocked(req) != Blocked {
		return nil, nil
	}
	w := &waiter{Request: req, holder: h, lock: h.table.locks[req.Key], granted: make(chan struct{})}
	if w.closesCycle() {
		return nil, ErrDeadlock
	}
	h.waiting, w.lock.queue = w, append(w.lock.queue, w)
	return w, nil
}

// closesCycle reports whether w, which is not queued yet, would wait for its own holder. Only a
// new wait can close a cycle, since a holder that is granted a lock is not waiting.
func (w *waiter) closesCycle() bool {
	h := w.holder
	wanted := func(l *lock) bool { return len(l.queue) > 0 }
	if !slices.ContainsFunc(h.transaction, wanted) && !slices.ContainsFunc(h.session, wanted) {
		return false // which saves the search for those who queue for one popular row
	}
	visited := make(map[*Holder]bool)
	for pending := []*waiter{w}; len(pending) > 0; {
		next := pending[len(pending)-1]
		pending = pending[:len(pending)-1]
		ahead := next.lock.queue
		if i := slices.Index(ahead, next); i >= 0 {
			ahead = ahead[:i]
		}
		if next.lock.anyBlocker(next.holder, next.Mode, ahead, func(other *Holder) bool {
			if other.waiting != nil && !visited[other] {
				visited[other], pending = true, append(pending, other.waiting)
			}
			return other == h
		}) {
			return true
		}
	}
	return false
}

func anyHolder(*Holder) bool { return true }

// anyBlocker reports whether match is true for a holder that h must wait for. A holder that
// already has the lock in another mode does not wait for the queue, which may be waiting for it.
func (l *lock) anyBlocker(h *Holder, mode Mode, ahead []*waiter, match func(*Holder) bool) bool {
	for _, g := range l.grants {
		switch {
		case g.modes() == 0:
		case g.holder == h:
			ahead = nil
		case conflict(mode, g.modes()) && match(g.holder):
			return true
		}
	}
	return slices.ContainsFunc(ahead, func(w *waiter) bool {
		return conflict(mode, w.Mode) && match(w.holder)
	})
}

func (l *lock) grantOf(h *Holder) *grant {
	for i := range l.grants {
		if l.grants[i].holder == h {
			return &l.grants[i]
		}
	}
	return nil
}

func (l *lock) grant(h *Holder, req Request) {
	g := l.grantOf(h)
	if g == nil {
		l.grants = append(l.grants, grant{holder: h})
		g = &l.grants[len(l.grants)-1]
	}
	if g.modes() == 0 || g.permit != nil { // a lock that needed no permit stays irrevocable
		g.permit = req.Permit
	}
	modes, listed, list := &g.transaction, &g.inTransaction, &h.transaction
	if req.Session {
		modes, listed, list = &g.session, &g.inSession, &h.session
	}
	if !*listed {
		if *listed, *list = true, append(*list, l); !req.Session {
			h.keyBytes += int64(len(l.key.Name))
		}
	}
	*modes |= req.Mode
}

// serveLocked grants l to the waiters that need not wait any longer, and drops it if it is unused.
func (t *Table) serveLocked(l *lock) {
	l.grants = slices.DeleteFunc(l.grants,
		func(g grant) bool { return !g.inTransaction && !g.inSession })
	left := l.queue[:0]
	for _, w := range l.queue {
		if l.anyBlocker(w.holder, w.Mode, left, anyHolder) {
			left = append(left, w)
			continue
		}
		l.grant(w.holder, w.Request)
		w.holder.waiting = nil
		close(w.granted)
	}
	clear(l.queue[len(left):])
	if l.queue = left; len(l.grants) == 0 && len(left) == 0 {
		delete(t.locks, l.key)
	}
}

// Counts returns how many locks h holds for its transaction and for its session.
func (h *Holder) Counts() (transaction, session int) { return len(h.transaction), len(h.session) }

// KeyBytes returns the total length of the names of the transaction's locks.
func (h *Holder) KeyBytes() int64 { return h.keyBytes }

// EndTransaction releases the locks that were not requested for the session.
func (h *Holder) EndTransaction() {
	if len(h.transaction) == 0 {
		return
	}
	t := h.table
	t.mu.Lock()
	defer t.mu.Unlock()
	t.releases.Add(1)
	for _, l := range h.transaction {
		g := l.grantOf(h)
		g.transaction, g.inTransaction = 0, false
		t.serveLocked(l)
	}
	h.transaction, h.keyBytes = nil, 0
	h.revoked.Store(false)
}

// Release releases those of the session's locks whose keys match. match must not use the table.
func (h *Holder) Release(match func(Key) bool) {
	t := h.table
	t.mu.Lock()
	defer t.mu.Unlock()
	h.session = slices.DeleteFunc(h.session, func(l *lock) bool {
		if !match(l.key) {
			return false
		}
		g := l.grantOf(h)
		g.session, g.inSession = 0, false
		t.serveLocked(l)
		return true
	})
}
