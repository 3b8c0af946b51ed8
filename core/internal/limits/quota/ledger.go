// Package quota tracks how much each user or group stores, and refuses growth past the limits. Its
// callers measure changes and count the stored data, with the functions for segments and indexes.
//
// A Ledger lives in the memory of one node. It counts a payer's data on first use, and then follows
// it by the changes that pass through it: a write reserves its growth before it is proposed, and
// settles the reservation when the outcome is known. Concurrent writes therefore can't share the
// same free space, a failed write costs nothing, and a delete frees its space at once.
//
// Some changes bypass the ledger: expiry, flushes, restores, and writes on other nodes. So it
// counts again every few minutes, and before it refuses a write, but then only if space may have
// been freed or the last count is some seconds old. Where it is unsure, it errs on the high side.
// In a cluster, it also counts again once the writes of all nodes may have used up the free space.
// A payer who uses less than half of each limit may be counted only daily; see Options.SeesGrowth.
//
// Counters that apply maintains in the store would be exact, but every write would pay for them,
// with or without quotas, and all nodes of a cluster would have to agree on their format.
//
// The package starts no goroutines, and holds no lock while it counts.
package quota

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/retry"
)

const (
	maxAccounts   = 100_000
	defaultMaxAge = 5 * time.Minute
	lowUsageAge   = 24 * time.Hour
	// A payer whose writes are refused is counted again after retryAge, or after retryFactor times
	// the duration of the last count if that is longer.
	retryAge    = 2 * time.Second
	retryFactor = 50
	// A write that others may have left no room for waits for a new count, which begins no sooner
	// than observedFactor times the duration of the last one after that.
	observedFactor = 3
)

// Ledgers are the quotas of a node. Each is nil if its limits are not set.
type Ledgers struct {
	Rows   *Ledger // Amount.Rows, Bytes and Files
	Files  *Ledger // Amount.FileBytes
	Groups *Ledger // Amount.Groups
	// Payers is nil unless groups are charged to their creators.
	Payers Payers
	// Indexes says that Amount.Bytes includes the entries of indexes.
	Indexes bool
	// GroupHistory is Options.GroupHistory of Rows and Files.
	GroupHistory bool
}

// Payers maps groups to the users who are charged for them.
type Payers interface {
	// Payer returns who is charged for an owner, which may be the owner itself. This node must hold
	// the shard of a group.
	Payer(owner ident.UserID) (ident.UserID, error)
	// Groups returns the groups for which Payer returns the user, as owners.
	Groups(ctx context.Context, user ident.UserID) ([]ident.UserID, error)
}

// Options configure a Ledger. Limits, Count and Now are required.
type Options struct {
	Limits Amount
	// Count returns what one owner stores.
	Count func(ctx context.Context, owner ident.UserID) (Amount, error)
	Now   func() time.Time
	// Payers is nil if every owner is charged for itself.
	Payers Payers
	// GroupHistory charges the history of a group to the group, even if it has another payer.
	GroupHistory bool
	// Version returns a number that changes when anyone's data may have been removed, as by TRUNCATE.
	// It is called for every write.
	Version func() uint64
	// MaxAge is how long a count is relied on, unless it was slow; 0 means 5 minutes.
	MaxAge time.Duration
	// SeesGrowth reports whether nearly all growth is reserved or observed, unless Version changes.
	// Then MaxAge applies only to payers who have used half of a limit. Nil means false. It must not
	// block.
	SeesGrowth func() bool
	// ChargeOnLeader calls Charge on the node that leads an owner's shard; see ChargeRemote.
	ChargeOnLeader func(ctx context.Context, owner ident.UserID, change Amount) error
}

// Ledger enforces limits. It is safe for concurrent use. A nil Ledger admits everything.
type Ledger struct {
	opts     Options
	accounts *lru.Cache[ident.UserID, *account]
	epoch    atomic.Uint64 // see InvalidateAll
	// payerChanges counts the calls of PayerChanged.
	payerChanges atomic.Uint64
}

// New returns a Ledger, or nil if no limit is set.
func New(o Options) *Ledger {
	if o.Limits == (Amount{}) {
		return nil
	}
	if o.MaxAge == 0 {
		o.MaxAge = defaultMaxAge
	}
	accounts, _ := lru.New[ident.UserID, *account](maxAccounts) // fails only for a size below 1
	return &Ledger{opts: o, accounts: accounts}
}

// account is the usage of one payer.
type account struct {
	mu       sync.Mutex
	used     Amount // the last count, plus the changes settled since
	reserved Amount // growth of the writes in flight
	inflated bool   // used may be too high

	counted  Amount // the last count
	observed Amount // the most that the writes of all nodes have added since it began

	// The last count is of other groups than the payer now has while these two differ.
	payerChanges, countedPayerChanges int

	counts    int // completed so far
	countedAt time.Time
	took      time.Duration
	version   uint64
	running   *count // nil unless a count is running
}

// count is a running count of an account.
type count struct {
	done  chan struct{}
	grown Amount // settled meanwhile, which the count may miss
}

func (l *Ledger) account(payer ident.UserID) *account {
	if a, ok := l.accounts.Get(payer); ok {
		return a
	}
	a := new(account)
	if other, found, _ := l.accounts.PeekOrAdd(payer, a); found {
		return other
	}
	return a
}

// Payer returns who is charged for an owner.
func (l *Ledger) Payer(owner ident.UserID) (ident.UserID, error) {
	if l == nil || l.opts.Payers == nil {
		return owner, nil
	}
	return l.opts.Payers.Payer(owner)
}

// Observe notes the most that an applied write of any node has added for a payer. It does not
// block.
func (l *Ledger) Observe(payer ident.UserID, growth Amount) {
	if a, ok := l.accounts.Peek(payer); ok {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.observed = a.observed.Plus(growth)
	}
}

func (l *Ledger) version() uint64 {
	if l.opts.Version == nil {
		return l.epoch.Load()
	}
	return l.epoch.Load() + l.opts.Version()
}

type exemptKey struct{}

// Exempt returns a context whose writes on this node are charged but never refused. It is for work
// that a full quota must not prevent, such as an erasure.
func Exempt(ctx context.Context) context.Context {
	return context.WithValue(ctx, exemptKey{}, true)
}

// Reserve sets aside room for a change of an owner's usage, or returns QUOTA_EXCEEDED. A change
// that adds nothing is never refused. The caller must settle the reservation exactly once.
func (l *Ledger) Reserve(ctx context.Context, owner ident.UserID, change Amount) (
	Reservation, error,
) {
	if l == nil || change == (Amount{}) {
		return Reservation{}, nil
	}
	payerChanges := l.payerChanges.Load()
	payer, err := l.Payer(owner)
	if err != nil {
		return Reservation{}, err
	}
	r, err := l.reserveFromPayer(ctx, owner, payer, change)
	if err == nil {
		r.chosen = chosenPayer{l, owner, payer, payerChanges}
	}
	return r, err
}

func (l *Ledger) reserveFromPayer(ctx context.Context, owner, payer ident.UserID, change Amount) (
	Reservation, error,
) {
	_, isGroup := owner.Group()
	switch {
	case payer == owner && l.opts.Payers != nil && !isGroup:
		return l.reserve(ctx, payer, l.opts.Limits, change, excess.payerRefusal)
	case payer == owner:
		return l.reserve(ctx, payer, l.opts.Limits, change, excess.refusal)
	case l.opts.GroupHistory:
		return l.reserveForGroup(ctx, owner, payer, change)
	}
	return l.reserve(ctx, payer, l.opts.Limits, change, excess.creatorRefusal)
}

// reserve is Reserve for one account.
func (l *Ledger) reserve(ctx context.Context, payer ident.UserID, limits, change Amount,
	refusal func(excess) error,
) (_ Reservation, err error) {
	growth := change.growth()
	checked := growth != (Amount{}) && ctx.Value(exemptKey{}) == nil
	if e, over := exceeded(limits, Amount{}, growth); over && checked {
		return Reservation{}, e.refusal()
	}
	a := l.account(payer)
	for counted, paused := false, false; ; {
		now, version := l.opts.Now(), l.version()
		a.mu.Lock()
		e, over := exceeded(limits, a.used.Plus(a.reserved), growth)
		mayBeOver := !over && a.mayBeOver(limits, growth)
		pause := observedFactor*a.took - now.Sub(a.countedAt)
		switch {
		case checked && !counted && mayBeOver && pause > 0 && !paused:
			a.mu.Unlock()
			fair.Pause(ctx)
			if paused, err = true, retry.Sleep(ctx, pause); err != nil {
				return Reservation{}, fault.From(err)
			}
		case checked && !counted && (mayBeOver || a.needsCount(now, &l.opts, over, version)):
			if counted, err = l.countAndUnlock(ctx, payer, a); err != nil {
				return Reservation{}, err
			}
		case checked && over:
			a.mu.Unlock()
			return Reservation{}, refusal(e)
		default:
			a.reserved = a.reserved.Plus(growth)
			r := Reservation{account: a, change: change, counts: a.counts}
			a.mu.Unlock()
			return r, nil
		}
	}
}

// needsCount reports whether a write has to wait for a count. over says that it would be refused.
func (a *account) needsCount(now time.Time, o *Options, over bool, version uint64) bool {
	age := now.Sub(a.countedAt)
	switch {
	case a.counts == 0 || a.payerChanges != a.countedPayerChanges:
		return true
	case over:
		return a.running != nil || a.inflated || version != a.version ||
			age > max(retryAge, retryFactor*a.took)
	case a.running != nil || age <= max(o.MaxAge, retryFactor*a.took):
		return false
	}
	return age > lowUsageAge || version != a.version || o.SeesGrowth == nil ||
		usesHalf(o.Limits, a.used) || usesHalf(o.Limits, a.counted.Plus(a.observed)) || !o.SeesGrowth()
}

// usesHalf reports whether used is more than half of any limit.
func usesHalf(limits, used Amount) bool {
	_, over := exceeded(limits, used, used)
	return over
}

// mayBeOver reports whether the observed writes may have left no room for growth.
func (a *account) mayBeOver(limits, growth Amount) bool {
	_, over := exceeded(limits, a.counted.Plus(a.observed).Plus(a.reserved), growth)
	return over && a.observed != Amount{}
}

// countAndUnlock counts a payer's data, or waits for the count that is already running. It reports
// whether this call did the counting. REQUIRES: a.mu is held.
func (l *Ledger) countAndUnlock(ctx context.Context, payer ident.UserID, a *account) (
	counted bool, err error,
) {
	if c := a.running; c != nil {
		a.mu.Unlock()
		select {
		case <-c.done:
			return false, nil
		case <-ctx.Done():
			return false, fault.From(ctx.Err())
		}
	}
	c := &count{done: make(chan struct{})}
	a.running, a.inflated = c, false
	observed, payerChanges := a.observed, a.payerChanges
	a.mu.Unlock()

	var used Amount
	var version uint64
	began := time.Now()
	defer func() { // also after a panic, which would otherwise leave the payer waiting for ever
		now := l.opts.Now()
		a.mu.Lock()
		defer a.mu.Unlock()
		if counted {
			a.used, a.version, a.countedPayerChanges = used.Plus(c.grown), version, payerChanges
			a.counted, a.observed = used, a.observed.Plus(observed.negated())
			a.counts, a.countedAt, a.took = a.counts+1, now, time.Since(began)
		} else {
			a.inflated = true
		}
		a.running = nil
		close(c.done)
	}()
	version = l.version()
	used, err = l.count(ctx, payer)
	return err == nil, err
}

// count returns what a payer stores, including the groups that are charged to them.
func (l *Ledger) count(ctx context.Context, payer ident.UserID) (sum Amount, err error) {
	var groups []ident.UserID
	if l.opts.Payers != nil {
		if groups, err = l.opts.Payers.Groups(ctx, payer); err != nil {
			return sum, err
		}
	}
	for _, owner := range append(groups, payer) {
		used, err := l.opts.Count(ctx, owner)
		if err != nil {
			return sum, err
		}
		if owner != payer && l.opts.GroupHistory {
			used = used.current()
		}
		sum = sum.Plus(used)
	}
	return sum, nil
}

// Check returns the error that Reserve would, and reserves nothing.
func (l *Ledger) Check(ctx context.Context, owner ident.UserID, change Amount) error {
	r, err := l.Reserve(ctx, owner, change)
	r.Cancel()
	return err
}

// Charge reserves room for a write whose outcome this node will not hear of.
func (l *Ledger) Charge(ctx context.Context, owner ident.UserID, change Amount) error {
	r, err := l.Reserve(ctx, owner, change)
	r.CommitAtMost()
	return err
}

// ChargeRemote is Charge for an owner whose shard this node does not hold, and whose writes it
// therefore does not observe.
func (l *Ledger) ChargeRemote(ctx context.Context, owner ident.UserID, change Amount) error {
	if l == nil || change == (Amount{}) || ctx.Value(exemptKey{}) != nil {
		return nil
	}
	return l.opts.ChargeOnLeader(ctx, owner, change)
}

// Invalidate notes that a payer has freed an unknown amount, so that the next write that seems to
// exceed a limit counts first. It does not block.
func (l *Ledger) Invalidate(payer ident.UserID) {
	if l == nil {
		return
	}
	if a, ok := l.accounts.Peek(payer); ok {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.inflated = true
	}
}

// InvalidateAll is Invalidate for every payer.
func (l *Ledger) InvalidateAll() {
	if l != nil {
		l.epoch.Add(1)
	}
}

// Reset drops all counts. Call it when a payer's usage may have grown without a reservation: after
// a restore, or when groups have changed their payer. Only an administrator may cause it.
func (l Ledgers) Reset() {
	for _, one := range []*Ledger{l.Rows, l.Files, l.Groups} {
		if one != nil {
			one.accounts.Purge()
		}
	}
}
