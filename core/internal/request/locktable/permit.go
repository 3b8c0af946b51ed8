package locktable

import (
	"slices"
	"time"
)

// Permit is the right under which locks were taken. It is checked only when another holder asks
// about one of them, so the table needs no notice of the many events that can end a right.
type Permit struct {
	// Valid reports whether the right still exists. It is called from any goroutine, and must not
	// use the table.
	Valid func() bool
}

// recheckInterval is how often a waiter checks its own permit and those of the lock's holders.
const recheckInterval = 250 * time.Millisecond

// revokeStale takes a lock away from the holders whose permits are no longer valid, and reports
// whether there were any. The lock stays in their lists, which only they may change.
func (t *Table) revokeStale(key Key) bool {
	stale := slices.DeleteFunc(t.permits(key), func(p *Permit) bool { return p.Valid() })
	if len(stale) == 0 {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.locks[key]
	if l == nil {
		return true
	}
	t.releases.Add(1)
	for i := range l.grants {
		if g := &l.grants[i]; slices.Contains(stale, g.permit) {
			if g.transaction != 0 {
				g.holder.revoked.Store(true)
			}
			g.transaction, g.session, g.permit = 0, 0, nil
		}
	}
	t.serveLocked(l)
	return true
}

func (t *Table) permits(key Key) (permits []*Permit) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if l := t.locks[key]; l != nil {
		for _, g := range l.grants {
			if g.permit != nil {
				permits = append(permits, g.permit)
			}
		}
	}
	return permits
}

// Revoked reports whether a lock of the current transaction was revoked.
func (h *Holder) Revoked() bool { return h.revoked.Load() }
