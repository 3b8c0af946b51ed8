package transaction

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/internal/request/locktable"
	"github.com/kalamdb/kalamdb-go/internal/fair"
)

// maxSessionLocks bounds the named locks and the table locks that a session holds at one time.
const maxSessionLocks = 4096

// namedLockBytes estimates the memory of a named lock with the longest name.
const namedLockBytes = 800

var errTooManySessionLocks = fault.New(fault.QuotaExceeded,
	"a session can hold at most %d named locks and table locks; release some", maxSessionLocks)

var errNamedLockDeadlock = fault.New(fault.InUse, "waiting for the named lock would cause a "+
	"deadlock; release your locks or roll back, and try again").
	WithMySQL(fault.MySQLNamedLockDeadlock)

// namedLocks implements result.NamedLocks for one statement.
type namedLocks Locks

func (n *namedLocks) key(name string) locktable.Key {
	return locktable.Key{Kind: locktable.Named, Owner: n.hosted.ID.Owner(), Name: strings.Clone(name)}
}

// charge makes the session pay for so many named locks.
func (n *namedLocks) charge(count int) error {
	return n.state.Retained(n.hosted.ID).
		ResizePart(&n.state.locks.namedBytes, int64(count)*namedLockBytes)
}

func (n *namedLocks) settleMemory() {
	_ = n.charge(len(n.state.locks.named)) // the charge only shrinks, which can't fail
}

// Acquire implements result.NamedLocks.
func (n *namedLocks) Acquire(ctx context.Context, name string, timeout time.Duration) (
	bool, error,
) {
	locks, key := n.state.locks, n.key(name)
	if _, held := locks.holder.Counts(); held >= maxSessionLocks && locks.named[key] == 0 {
		return false, errTooManySessionLocks
	}
	defer n.settleMemory()
	if err := n.charge(len(locks.named) + 1); err != nil {
		return false, err
	}
	permit, err := n.permit()
	if err != nil {
		return false, err
	}
	req := locktable.Request{Key: key, Mode: locktable.Exclusive, Session: true, Permit: permit}
	outcome := locks.holder.Try(req)
	if outcome == locktable.Blocked {
		if timeout == 0 {
			return false, nil
		}
		if timeout < 0 {
			timeout = 2 * n.state.Manager.Limits.StatementTimeout // so that the statement times out first
		}
		fair.Pause(ctx)
		if n.usage != nil {
			defer func(began time.Time) { n.usage.Waited += time.Since(began) }(time.Now())
		}
		switch err := locks.holder.Wait(ctx, req, timeout); {
		case errors.Is(err, locktable.ErrTimeout), errors.Is(err, locktable.ErrRevoked):
			return false, nil
		case errors.Is(err, locktable.ErrDeadlock):
			return false, errNamedLockDeadlock
		case err != nil:
			return false, err
		}
	}
	if locks.named == nil {
		locks.named = make(map[locktable.Key]int)
	}
	if outcome != locktable.Held {
		locks.named[key] = 0 // it may have been revoked
	}
	locks.named[key]++
	return true, nil
}

// Release implements result.NamedLocks. If the session doesn't hold the current owner's lock of
// that name, it releases another owner's: programs release a lock after the COMMIT that has ended
// their kalam_user.
func (n *namedLocks) Release(name string) bool {
	locks, key := n.state.locks, n.key(name)
	if locks.named[key] == 0 {
		key = locks.anyNamed(key)
	}
	count := locks.timesHeld(key)
	if count > 1 {
		locks.named[key]--
	} else {
		delete(locks.named, key)
		n.settleMemory()
		locks.holder.Release(func(held locktable.Key) bool { return held == key })
	}
	return count > 0
}

// timesHeld returns how often a named lock was acquired, or 0 if it was revoked.
func (s *sessionLocks) timesHeld(key locktable.Key) int {
	if !s.holder.Holds(key) {
		return 0
	}
	return s.named[key]
}

// anyNamed returns a held lock with the name of key, that of the first owner if there are several.
// It returns key if there is none.
func (s *sessionLocks) anyNamed(key locktable.Key) locktable.Key {
	found := false
	for held := range s.named {
		if held.Name == key.Name && (!found || held.Owner < key.Owner) {
			key, found = held, true
		}
	}
	return key
}

// ReleaseAll implements result.NamedLocks. It releases the locks of all owners.
func (n *namedLocks) ReleaseAll() (released int) {
	locks := n.state.locks
	for key := range locks.named {
		released += locks.timesHeld(key)
	}
	locks.named = nil
	n.settleMemory()
	locks.holder.Release(func(key locktable.Key) bool { return key.Kind == locktable.Named })
	return released
}

// Holder implements result.NamedLocks.
func (n *namedLocks) Holder(name string) (connection uint32, held bool) {
	return n.state.Manager.locks.HolderOf(n.key(name))
}
