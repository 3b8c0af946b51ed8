package live

import (
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/liveshare"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// A subscription is charged for its compiled query, and for the state that it keeps between two
// polls. Small amounts of both are free, because the limits on the number of subscriptions bound
// them, and most subscribers share their queries. A query over all of a user's groups opens one
// inner subscription per group. No limit counts these, so they get nothing for free.

const (
	freeQueryBytes = 16 << 10
	freeStateBytes = 2 << 10
	// partBytes is the memory of an idle subscription that reads one group for a query over all of
	// a user's groups. It includes the subscription's queryGroup and feed.
	partBytes = 2 << 10
)

type queryKey struct {
	owner    ident.UserID
	compiled *liveshare.Size
}

// queryCharge is the memory charge for a compiled query, which one user's
// subscriptions to it share.
type queryCharge struct {
	key     queryKey
	holders int // number of subscriptions that share it; guarded by Hub.mu
	memory  memory.Account
}

// openAccounts charges a new subscription for its state and its compiled query.
// If it succeeds, the caller must call closeAccounts.
func (s *Subscription) openAccounts(q *predicate.Query) error {
	s.memory.OpenLive(s.hub.opts.Memory, s.payer)
	err := s.chargeState()
	if size := q.Sharing.Cost.Compiled; err == nil && size != nil {
		err = s.chargeQuery(size)
	}
	if err != nil {
		s.closeAccounts()
	}
	return err
}

func (s *Subscription) chargeQuery(size *liveshare.Size) error {
	h, key, bytes := s.hub, queryKey{s.owner, size}, size.Bytes
	if !s.part {
		if bytes -= freeQueryBytes; bytes <= 0 && !s.ofGroups {
			return nil
		}
	}
	if s.holdCharge(key, nil) {
		return nil
	}
	fresh := &queryCharge{key: key}
	fresh.memory.OpenLive(h.opts.Memory, s.payer)
	if err := fresh.memory.Grow(int64(max(bytes, 0))); err != nil {
		return err
	}
	// If a concurrent subscription has registered a charge for the query first, share that one.
	if s.holdCharge(key, fresh); s.charge != fresh {
		fresh.memory.Close()
	}
	return nil
}

// holdCharge makes s share the memory charge for the compiled query key. If there is no such charge
// yet, it registers fresh, or returns false if fresh is nil.
func (s *Subscription) holdCharge(key queryKey, fresh *queryCharge) bool {
	h := s.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	if s.charge = h.mu.queries[key]; s.charge == nil {
		if fresh == nil {
			return false
		}
		s.charge, h.mu.queries[key] = fresh, fresh
	}
	s.charge.holders++
	return true
}

// chargeState charges for the memory that s retains until its next Poll. Only the
// polling goroutine may call it.
func (s *Subscription) chargeState() error {
	bytes := s.visible.size() + s.held.memorySize()
	if s.snap != nil {
		bytes += s.snap.bytes + len(s.snap.next) + len(s.snap.below)
	}
	if s.resultSub != nil {
		bytes += s.resultSub.nameBytes
	}
	if s.part {
		bytes += partBytes
	} else {
		bytes = max(bytes-freeStateBytes, 0)
	}
	return s.memory.Resize(int64(bytes))
}

// canRetainPage reserves the memory to keep an unfinished snapshot page of this size until the next
// Poll, and reports whether it succeeded.
func (s *Subscription) canRetainPage(bytes int) bool {
	return bytes <= freeStateBytes || s.memory.Resize(int64(bytes+partBytes)) == nil
}

// closeAccounts releases the memory that is charged to s. It may be called more than once.
func (s *Subscription) closeAccounts() {
	s.memory.Close()
	h := s.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	c := s.charge
	if s.charge = nil; c == nil {
		return
	}
	if c.holders--; c.holders == 0 {
		delete(h.mu.queries, c.key)
		c.memory.Close()
	}
}
