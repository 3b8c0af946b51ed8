package fair

import (
	"container/list"
	"context"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Limits configures a [Slots].
type Limits struct {
	// Shared is the number of slots for all users together. [Allows] divides them.
	Shared int
	// PerUser is the most slots that one user with the role user holds. 0 means no fixed limit.
	PerUser int
	// Reserved is the number of extra slots for operators; see [Operator].
	Reserved int
	// Wait is how long a claim waits before it is refused. The number of waiting claims is
	// then bounded as well. If it is 0, claims wait until their context ends, and the caller
	// must bound their number.
	Wait time.Duration
	// ErrShared and ErrPerUser are the refusals for Shared and PerUser.
	ErrShared, ErrPerUser error
}

// Claim describes a request for a slot.
type Claim struct {
	User ident.UserID
	Role ident.Role
	// Unshared counts the slot only against Limits.PerUser. The caller must bound the number
	// of such claims, for example to one per connection.
	Unshared bool
}

// Slots is a semaphore that gives each user a share. Users with waiting claims are served in
// turn, and each user's claims in order. A claim that does not wait allocates nothing. Slots is
// safe for concurrent use.
type Slots struct {
	limits   Limits
	reserved *Slots // nil if there are none

	mu      sync.Mutex
	free    int                    // shared slots
	waiting int                    // shared claims
	users   map[ident.UserID]usage // users who hold or wait for a slot
	turns   list.List              // of *claimQueue, the next to be served first
}

// usage is what one user holds.
type usage struct {
	all, shared int
	queue       *claimQueue // nil if no claim waits
}

// claimQueue holds one user's waiting claims. It is never empty.
type claimQueue struct {
	claims list.List // of *waitingClaim
	shared int       // how many of them are shared
	turn   *list.Element
}

type waitingClaim struct {
	Claim
	granted chan struct{}
	element *list.Element // nil once it has left its queue
}

// Slot is a granted claim. The zero Slot holds nothing.
type Slot struct {
	from   *Slots
	user   ident.UserID
	shared bool
}

// NewSlots returns a Slots with all slots free.
func NewSlots(l Limits) *Slots {
	s := &Slots{limits: l, free: l.Shared, users: make(map[ident.UserID]usage)}
	if l.Reserved > 0 {
		s.reserved = NewSlots(Limits{Shared: l.Reserved})
	}
	return s
}

// Acquire returns a slot, which the caller must release. It fails with one of the errors in
// Limits, or when ctx ends.
func (s *Slots) Acquire(ctx context.Context, c Claim) (Slot, error) {
	if c.Unshared && !s.hasUserLimit(c) {
		return Slot{}, nil
	}
	if slot, ok := s.TryAcquire(c); ok {
		return slot, nil
	}
	if s.reserved != nil && Operator(c.Role) {
		if slot, ok := s.reserved.TryAcquire(c); ok {
			return slot, nil
		}
	}
	return s.wait(ctx, c)
}

// Held reports whether the slot holds anything.
func (slot *Slot) Held() bool { return slot.from != nil }

// Release frees the slot. Further calls do nothing.
func (slot *Slot) Release() {
	s := slot.from
	if s == nil {
		return
	}
	slot.from = nil
	s.mu.Lock()
	defer s.mu.Unlock()
	u := s.users[slot.user]
	u.all--
	s.unshareLocked(slot, u)
}

// unshareLocked frees the shared part of a slot, and stores the usage of its user.
func (s *Slots) unshareLocked(slot *Slot, u usage) {
	if slot.shared {
		slot.shared = false
		u.shared--
		s.free++
	}
	s.storeLocked(slot.user, u)
	s.dispatchLocked(u.queue)
}

func (s *Slots) hasUserLimit(c Claim) bool {
	return s.limits.PerUser > 0 && c.Role == ident.RoleUser
}

func (s *Slots) atUserLimit(c Claim, u usage) bool {
	return s.hasUserLimit(c) && u.all >= s.limits.PerUser
}

func (s *Slots) fitsLocked(c Claim, u usage) bool {
	return !s.atUserLimit(c, u) && (c.Unshared || Allows(u.shared, s.free))
}

func (s *Slots) refusalLocked(c Claim) error {
	if s.atUserLimit(c, s.users[c.User]) {
		return s.limits.ErrPerUser
	}
	return s.limits.ErrShared
}

func (s *Slots) storeLocked(user ident.UserID, u usage) {
	if u == (usage{}) {
		delete(s.users, user)
	} else {
		s.users[user] = u
	}
}

func (s *Slots) takeLocked(c Claim, u usage) {
	u.all++
	if !c.Unshared {
		u.shared++
		s.free--
	}
	s.users[c.User] = u
}

func (s *Slots) slot(c Claim) Slot { return Slot{s, c.User, !c.Unshared} }

// TryAcquire grants a claim if it need not wait. It does not use the reserved slots.
func (s *Slots) TryAcquire(c Claim) (Slot, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	u := s.users[c.User]
	if u.queue != nil || !s.fitsLocked(c, u) {
		return Slot{}, false
	}
	s.takeLocked(c, u)
	return s.slot(c), true
}

func (s *Slots) wait(ctx context.Context, c Claim) (Slot, error) {
	w, err := s.enqueue(c)
	if err != nil {
		return Slot{}, err
	}
	var timeout <-chan time.Time
	if s.limits.Wait > 0 {
		timer := time.NewTimer(s.limits.Wait)
		defer timer.Stop()
		timeout = timer.C
	}
	select {
	case <-w.granted:
		return s.slot(c), nil
	case <-timeout:
	case <-ctx.Done():
		err = fault.From(ctx.Err())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.element == nil { // it was granted meanwhile
		return s.slot(c), nil
	}
	if err == nil {
		err = s.refusalLocked(c)
	}
	s.dequeueLocked(w)
	s.dispatchLocked(s.users[c.User].queue)
	return Slot{}, err
}

// waitingPerSlot bounds the waiting claims of a user, as a multiple of Limits.PerUser.
const waitingPerSlot = 4

// enqueue adds a claim to its user's queue, or refuses it if too many wait. The queue is as
// long as there are shared slots, and is divided in the same way.
func (s *Slots) enqueue(c Claim) (*waitingClaim, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	u := s.users[c.User]
	q := u.queue
	if q == nil {
		q = new(claimQueue)
	}
	if !c.Unshared {
		full := !Allows(q.shared, s.limits.Shared-s.waiting) ||
			s.hasUserLimit(c) && q.shared/waitingPerSlot >= s.limits.PerUser
		if full && s.limits.Wait > 0 {
			return nil, s.refusalLocked(c)
		}
		q.shared++
		s.waiting++
	}
	if u.queue == nil {
		u.queue, q.turn = q, s.turns.PushBack(q)
		s.users[c.User] = u
	}
	w := &waitingClaim{Claim: c, granted: make(chan struct{})}
	w.element = q.claims.PushBack(w)
	s.dispatchLocked(q) // a slot may have been released since TryAcquire
	return w, nil
}

func (s *Slots) dequeueLocked(w *waitingClaim) {
	u := s.users[w.User]
	q := u.queue
	q.claims.Remove(w.element)
	w.element = nil
	if !w.Unshared {
		q.shared--
		s.waiting--
	}
	if q.claims.Len() == 0 {
		s.turns.Remove(q.turn)
		u.queue = nil
		s.storeLocked(w.User, u)
	}
}

// dispatchLocked grants the claims that fit now. changed is the queue of the user whose usage
// has changed, if any: its claims may fit even though no shared slot is free.
func (s *Slots) dispatchLocked(changed *claimQueue) {
	for turn := s.turns.Front(); turn != nil && s.free > 0; {
		if s.grantLocked(turn.Value.(*claimQueue)) {
			turn = s.turns.Front()
		} else {
			turn = turn.Next()
		}
	}
	for more := changed != nil; more; {
		more = changed.claims.Len() > 0 && s.grantLocked(changed)
	}
}

// grantLocked grants the first claim of a queue if it fits, and ends that user's turn.
func (s *Slots) grantLocked(q *claimQueue) bool {
	w := q.claims.Front().Value.(*waitingClaim)
	u := s.users[w.User]
	if !s.fitsLocked(w.Claim, u) {
		return false
	}
	s.takeLocked(w.Claim, u)
	s.turns.MoveToBack(q.turn)
	s.dequeueLocked(w)
	close(w.granted)
	return true
}

// SlotContext is a context that carries a request's Slot, for [Unshare]. It can be embedded.
type SlotContext struct {
	context.Context
	from *Slots // unlike slot.from, it can be read while the slot is released
	slot *Slot
}

type slotKey struct{}

// With makes c a child of parent that carries slot, and returns c.
func (c *SlotContext) With(parent context.Context, slot *Slot) context.Context {
	c.Context, c.from, c.slot = parent, slot.from, slot
	return c
}

// Value implements context.Context.
func (c *SlotContext) Value(key any) any {
	if key == (slotKey{}) {
		return c
	}
	return c.Context.Value(key)
}

// Unshare makes the slot in ctx, if any, count only against its user from now on. Call it before a
// long wait, and bound the number of such waits.
func Unshare(ctx context.Context) {
	c, _ := ctx.Value(slotKey{}).(*SlotContext)
	if c == nil || c.from == nil {
		return
	}
	c.from.mu.Lock()
	defer c.from.mu.Unlock()
	c.from.unshareLocked(c.slot, c.from.users[c.slot.user])
}

type slotsKey struct{}

// WithSlots returns a context that carries s, to pass it through an http.Handler.
func WithSlots(ctx context.Context, s *Slots) context.Context {
	return context.WithValue(ctx, slotsKey{}, s)
}

// SlotsFrom returns the Slots in ctx, or nil.
func SlotsFrom(ctx context.Context) *Slots {
	s, _ := ctx.Value(slotsKey{}).(*Slots)
	return s
}
