// Package memory divides one memory budget among everything large that a user can cause:
// statements, results, request bodies, transactions, live queries and uploads.
//
// It only counts; it allocates nothing for its callers and never waits. Each piece of work opens
// an [Account], charges memory before it takes it, and closes the account when it is done. A
// charge that would exceed a limit is refused with a retryable error that names the setting.
//
// Invariants: the budget's count is the sum of the reservations of all open accounts, and a user
// without reservations has no entry. The package starts no goroutines. Its one lock is never held
// while other code runs, so it may be taken under any other lock.
package memory

import (
	"fmt"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Limits are the sizes of a [Budget] in bytes. 0 means no limit.
type Limits struct {
	Total    int64 // for all accounts
	User     int64 // for all accounts of one user
	UserLive int64 // for the live queries of one user; part of User
}

// Payer identifies whose share an account draws from.
type Payer struct {
	user  ident.UserID
	class payerClass

	untrusted bool // see untrusted.go
}

type payerClass uint8

const (
	ordinaryUser payerClass = iota
	service                 // works for all users, so it has no limit of its own
	operator                // also has no limit, and may use the reserve while it holds a lot
)

// PayerOf returns who pays for a caller's work: the acting user if there is one, otherwise the
// caller.
func PayerOf(caller ident.UserID, role ident.Role, acting ident.UserID) Payer {
	switch {
	case acting != "":
		return Payer{user: acting}
	case role == ident.RoleUser:
		return Payer{user: caller}
	case role == ident.RoleService:
		return Payer{user: caller, class: service}
	}
	return Payer{user: caller, class: operator}
}

// A few users can fill the budget together, each within their own limit. So that this does not
// lock everybody else out, the last eighth is a reserve:
//
//   - A user may draw from it while their requests hold at most 1/16 of it, and likewise their
//     live queries. An operator may use half of it for each account.
//   - Live queries hold memory for hours. They get only the first half of the reserve, and large
//     ones together get only half of the budget, so that statements always have room.
//
// Waiting for memory was rejected: statements that each hold a part and wait for the rest would
// deadlock.
const (
	reserveShare = 8
	quietShare   = 16
)

// Budget is the memory that all accounts share. It is safe for concurrent use. A nil Budget has
// no limits and counts nothing.
type Budget struct {
	limits Limits

	mu       sync.Mutex
	total    usage
	payers   map[Payer]usage
	refusals int64

	reclaimer Reclaimer
}

// usage is reserved memory in bytes. live is a part of all, and untrusted a part of live.
type usage struct{ all, live, untrusted int64 }

func (u usage) plus(n int64, live, untrusted bool) usage {
	if untrusted {
		u.untrusted += n
	}
	if u.all += n; live {
		u.live += n
	}
	return u
}

// NewBudget returns an empty budget.
func NewBudget(l Limits) *Budget { return &Budget{limits: l, payers: make(map[Payer]usage)} }

// Stats is a snapshot of a budget.
type Stats struct {
	Limit    int64 // Limits.Total
	Used     int64 // bytes reserved by all accounts
	Live     int64 // the part of Used that live queries hold
	Refusals int64 // charges refused since the start
}

// Stats returns the current counts.
func (b *Budget) Stats() Stats {
	if b == nil {
		return Stats{}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return Stats{Limit: b.limits.Total, Used: b.total.all, Live: b.total.live, Refusals: b.refusals}
}

// addLocked changes a payer's reservations by n bytes, without checking the limits.
func (b *Budget) addLocked(p Payer, n int64, live bool) {
	b.total = b.total.plus(n, live, p.untrusted)
	if own := b.payers[p.Whole()].plus(n, live, p.untrusted); own == (usage{}) {
		delete(b.payers, p.Whole())
	} else {
		b.payers[p.Whole()] = own
	}
}

// limitKind identifies the limit that a reservation would exceed.
type limitKind uint8

const (
	noLimit limitKind = iota
	userLimit
	userLiveLimit
	untrustedLimit
	totalLimit
)

// exceededLocked returns the limit that stops a from reserving n more bytes.
func (b *Budget) exceededLocked(a *Account, n int64) limitKind {
	l := b.limits
	own := b.payers[a.payer.Whole()].plus(n, a.live, a.payer.untrusted)
	total := b.total.plus(n, a.live, a.payer.untrusted)
	if a.payer.class == ordinaryUser {
		var excess int64 // is about to be released, and must not fail the user's other work
		if l.UserLive > 0 {
			excess = max(own.untrusted-l.UserLive/untrustedShare, 0)
		}
		switch {
		case a.payer.untrusted && l.UserLive > 0 &&
			own.untrusted > l.untrustedCeiling(a.reserved.Load()+n):
			return untrustedLimit
		case a.live && l.UserLive > 0 && own.live-excess > l.UserLive:
			return userLiveLimit
		case l.User > 0 && own.all-excess > l.User:
			return userLimit
		}
	}
	reserve := l.Total / reserveShare
	ceiling := l.Total - reserve
	switch {
	case l.Total == 0:
		return noLimit
	case a.live && own.live <= reserve/quietShare:
		ceiling += reserve / 2
	case a.live:
		if total.live > l.Total/2 {
			return totalLimit
		}
	case own.all-own.live <= reserve/quietShare,
		a.payer.class == operator && a.reserved.Load()+n <= reserve/2:
		ceiling = l.Total
	}
	if total.all > ceiling {
		return totalLimit
	}
	return noLimit
}

// refusal returns the error for a charge that exceeds a limit. Both codes are retryable.
func (b *Budget) refusal(exceeded limitKind, live bool) error {
	code, advice := fault.RateLimitExceeded, "try again later, or request less data at once"
	if live {
		code, advice = fault.SubscriptionLimit, "close other live queries, or narrow this one"
	}
	switch exceeded {
	case untrustedLimit:
		return b.untrustedRefusal()
	case userLiveLimit:
		return fault.New(code, "the user's live queries need more memory than "+
			"limits.user.live_memory (%s) allows; %s", formatSize(b.limits.UserLive), advice)
	case userLimit:
		return fault.New(code, "the user's requests and live queries need more memory than "+
			"limits.user.memory (%s) allows; %s", formatSize(b.limits.User), advice)
	}
	return fault.New(code, "not enough of the server's memory budget, limits.memory (%s), is "+
		"free; %s", formatSize(b.limits.Total), advice)
}

func formatSize(n int64) string {
	if n < 1<<20 {
		return fmt.Sprintf("%d KiB", n>>10)
	}
	return fmt.Sprintf("%d MiB", n>>20)
}
