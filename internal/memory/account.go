package memory

import (
	"math"
	"sync/atomic"
)

// Allowance is how many bytes an account for a request may hold without drawing from the budget.
// Small requests therefore touch no shared state and are never refused. The limit on concurrent
// requests bounds their sum.
const Allowance = 32 << 10

// An account reserves ahead of its use by an eighth, within these bounds, so that most charges
// don't take the budget's lock.
const (
	minChunk = 1 << 10
	maxChunk = 1 << 20
)

func chunk(used int64) int64 { return min(max(used/8, minChunk), maxChunk) }

// Account counts the memory of one piece of work, such as a statement. It is meant to be a field
// of that work's own struct, and must not be copied after Open.
//
// A nil or zero Account accepts every charge. After Open, its methods are safe for concurrent
// use, but Resize and Set must not run concurrently with other charges.
type Account struct {
	budget *Budget
	payer  Payer // guarded by budget.mu
	live   bool

	used     atomic.Int64
	reserved atomic.Int64 // written under budget.mu

	// Close sets closed and then reads shared, and a reservation does the reverse. So one of them
	// sees the other, and Close needs no lock for an account that stayed within the allowance.
	closed, shared atomic.Bool
}

// Open starts an account for a request, statement, transaction or upload. The account must be
// new or closed.
func (a *Account) Open(b *Budget, p Payer) { *a = Account{budget: b, payer: p} }

// OpenLive starts an account for a live query. It has no allowance, because a user may have
// thousands of them, and it also counts against Limits.UserLive.
func (a *Account) OpenLive(b *Budget, p Payer) { *a = Account{budget: b, payer: p, live: true} }

// Grow charges n bytes. If that would exceed a limit, it charges nothing and returns a retryable
// *fault.Error.
func (a *Account) Grow(n int64) error {
	if a == nil || a.needed(a.used.Add(n)) <= a.reserved.Load() {
		return nil
	}
	err := a.reserve()
	if err != nil {
		a.used.Add(-n)
	}
	return err
}

// Force charges n bytes even if that exceeds a limit. It is for memory that can no longer be
// refused, such as the result of a committed write.
func (a *Account) Force(n int64) {
	if a != nil && a.needed(a.used.Add(n)) > a.reserved.Load() {
		a.tryReserve(true)
	}
}

// Shrink releases n bytes that were charged.
func (a *Account) Shrink(n int64) {
	if a == nil {
		return
	}
	need, reserved := a.needed(a.used.Add(-n)), a.reserved.Load()
	if reserved > 0 && reserved > need+2*chunk(need) {
		a.trim()
	}
}

// Resize changes the charge to n bytes. It fails like Grow, and never if the charge shrinks.
func (a *Account) Resize(n int64) error {
	if more := n - a.Used(); more > 0 {
		return a.Grow(more)
	}
	a.Set(n)
	return nil
}

// Set changes the charge to n bytes even if that exceeds a limit.
func (a *Account) Set(n int64) {
	if more := n - a.Used(); more > 0 {
		a.Force(more)
	} else if more < 0 {
		a.Shrink(-more)
	}
}

// Raise charges for a buffer that is reused, such as the current row: if n is more than *peak, it
// charges the difference and sets *peak to n. It fails like Grow.
func (a *Account) Raise(peak *int64, n int64) error {
	if n <= *peak {
		return nil
	}
	if err := a.Grow(n - *peak); err != nil {
		return err
	}
	*peak = n
	return nil
}

// ResizePart changes a part of the charge from *part to n bytes, and sets *part to n. It fails like
// Grow, and never if the part shrinks.
func (a *Account) ResizePart(part *int64, n int64) error {
	if n <= *part {
		a.Shrink(*part - n)
		*part = n
	}
	return a.Raise(part, n)
}

// Used returns the number of bytes that are charged.
func (a *Account) Used() int64 {
	if a == nil {
		return 0
	}
	return a.used.Load()
}

// Limit returns the most that the account's payer may hold, or math.MaxInt64 if there is no limit.
func (a *Account) Limit() int64 {
	if a == nil || a.budget == nil {
		return math.MaxInt64
	}
	a.budget.mu.Lock()
	defer a.budget.mu.Unlock()
	limit, l := int64(math.MaxInt64), a.budget.limits
	if l.Total > 0 {
		limit = l.Total
	}
	if l.User > 0 && a.payer.class == ordinaryUser {
		limit = min(limit, l.User)
	}
	return limit
}

// Transfer moves the account to another payer, even if that exceeds the payer's limits.
func (a *Account) Transfer(to Payer) {
	if a == nil || a.budget == nil {
		return
	}
	a.budget.mu.Lock()
	defer a.budget.mu.Unlock()
	if n := a.reserved.Load(); n > 0 && to != a.payer {
		a.budget.addLocked(a.payer, -n, a.live)
		a.budget.addLocked(to, n, a.live)
	}
	a.payer = to
}

// Close releases everything. Later charges succeed and are not counted, so work that is still
// winding down can't leak. Close may be called more than once.
func (a *Account) Close() {
	if a == nil || a.budget == nil {
		return
	}
	a.closed.Store(true)
	if !a.shared.Load() {
		return
	}
	a.budget.mu.Lock()
	defer a.budget.mu.Unlock()
	a.budget.addLocked(a.payer, -a.reserved.Swap(0), a.live)
}

// needed returns the reservation that covers a use of n bytes.
func (a *Account) needed(n int64) int64 {
	if n <= 0 || !a.live && n <= Allowance {
		return 0
	}
	return n
}

// reserve is tryReserve, but takes memory from caches before it refuses.
func (a *Account) reserve() error {
	exceeded := a.tryReserve(false)
	for exceeded != noLimit && a.reclaim(exceeded) {
		exceeded = a.tryReserve(false)
	}
	if exceeded == noLimit {
		return nil
	}
	a.budget.mu.Lock()
	defer a.budget.mu.Unlock()
	a.budget.refusals++
	return a.budget.refusal(exceeded, a.live)
}

// tryReserve makes the reservation cover the current use, and a chunk more if there is room. It
// returns the limit that prevents this.
func (a *Account) tryReserve(force bool) limitKind {
	b := a.budget
	if b == nil {
		return noLimit
	}
	a.shared.Store(true)
	b.mu.Lock()
	defer b.mu.Unlock()
	need := a.needed(a.used.Load())
	n := need - a.reserved.Load()
	if n <= 0 || a.closed.Load() {
		return noLimit
	}
	if ahead := n + chunk(need); b.exceededLocked(a, ahead) == noLimit {
		n = ahead
	} else if exceeded := b.exceededLocked(a, n); exceeded != noLimit && !force {
		return exceeded
	}
	b.addLocked(a.payer, n, a.live)
	a.reserved.Add(n)
	return noLimit
}

// trim returns the part of the reservation that exceeds the current use.
func (a *Account) trim() {
	a.budget.mu.Lock()
	defer a.budget.mu.Unlock()
	if extra := a.reserved.Load() - a.needed(a.used.Load()); extra > 0 {
		a.budget.addLocked(a.payer, -extra, a.live)
		a.reserved.Add(-extra)
	}
}
