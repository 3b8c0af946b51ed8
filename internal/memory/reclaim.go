package memory

// Reclaimer makes a cache release some of its memory, and reports whether it had any. If ownLimit
// is set, only memory that is charged to p helps. It runs under the locks of whoever charges an
// account, so it must not block, and the cache must not call [Account.Grow] under its own lock.
type Reclaimer func(p Payer, ownLimit bool) bool

// SetReclaimer makes the budget call r before it refuses a charge. There is at most one.
func (b *Budget) SetReclaimer(r Reclaimer) {
	if b != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.reclaimer = r
	}
}

// Payer returns whose share the account draws from.
func (a *Account) Payer() Payer {
	if a == nil || a.budget == nil {
		return Payer{}
	}
	a.budget.mu.Lock()
	defer a.budget.mu.Unlock()
	return a.payer.Whole()
}

// TryGrow is Grow for a cache: it reclaims nothing, and a failure does not count as a refusal.
// ownLimit is set if it failed at the payer's limit rather than the server's.
func (a *Account) TryGrow(n int64) (ok, ownLimit bool) {
	if a == nil || a.needed(a.used.Add(n)) <= a.reserved.Load() {
		return true, false
	}
	exceeded := a.tryReserve(false)
	if exceeded != noLimit {
		a.used.Add(-n)
	}
	return exceeded == noLimit, exceeded == userLimit
}

// reclaim frees memory that counts against an exceeded limit, and reports whether there was any.
func (a *Account) reclaim(exceeded limitKind) bool {
	b := a.budget
	b.mu.Lock()
	r, payer := b.reclaimer, a.payer.Whole()
	b.mu.Unlock()
	return r != nil && (exceeded == userLimit || exceeded == totalLimit) &&
		r(payer, exceeded == userLimit)
}
