package constraints

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// Claims are the counter values that one statement or transaction uses. Its owner must call End.
// The zero value is empty. It is not safe for concurrent use.
//
// Only a commit may move a counter far. Otherwise a member whose every write is refused could use
// it up for the whole group, with one huge value or with many rows. So:
//
//   - Values that were taken but not committed come back when the claim ends. They leave a gap as
//     in MySQL, but only up to maxGap above the highest committed value.
//   - A value that the statement chooses itself is held against others only if it is near the
//     counter. A distant one, and the values generated after it, concern nobody else until the
//     commit raises the stored counter.
//
// Never leaving a gap would be simpler, but a client that has seen an id in a transaction that was
// then rolled back would usually find another row under it.
type Claims struct {
	byCounter map[counterID]*claim
}

// maxGap is the most values that uncommitted writes leave unused. Columns of 8 or 16 bits can't
// spare them, and get no gaps.
const maxGap = 100

type claim struct {
	id      counterID
	owner   *Counters
	counter *counter
	gap     uint64 // maxGap or 0
	taken   uint64 // the highest value that it got from the counter
	written uint64 // the highest value in its writes, and in those of its transaction
	chosen  uint64 // how many values it has chosen itself
}

// claim returns the claim on a counter. A new one continues that of the transaction, if any.
func (s *Claims) claim(cs *Counters, transaction *Claims, t *ddl.Table, owner ident.UserID) *claim {
	id := counterID{t.ID, t.Version, owner}
	k := s.byCounter[id]
	if k == nil {
		k = &claim{id: id, owner: cs, counter: cs.find(id)}
		if _, err := t.Columns[t.Counter()].Assign(value.NewBigInt(1 << 16)); err == nil {
			k.gap = maxGap
		}
		if transaction != nil && transaction.byCounter[id] != nil {
			k.written, k.chosen = transaction.byCounter[id].written, transaction.byCounter[id].chosen
		}
		s.add(k)
	}
	return k
}

func (s *Claims) add(k *claim) {
	if s.byCounter == nil {
		s.byCounter = make(map[counterID]*claim)
	}
	s.byCounter[k.id] = k
}

// Reserve takes n consecutive values, and returns the first. transaction has the claims of the
// earlier statements, and is nil outside a transaction.
func (s *Claims) Reserve(ctx context.Context, cs *Counters, transaction *Claims, t *ddl.Table,
	owner ident.UserID, n uint64,
) (uint64, error) {
	return cs.take(ctx, t, s.claim(cs, transaction, t, owner), n)
}

// Observe records a value that the statement writes. transaction is as for Reserve.
func (s *Claims) Observe(
	cs *Counters, transaction *Claims, t *ddl.Table, owner ident.UserID, v uint64,
) {
	k := s.claim(cs, transaction, t, owner)
	if k.written = max(k.written, v); v <= k.taken {
		return
	}
	k.chosen++
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if c := k.counter; v > c.used && v-c.used <= maxGap+k.chosen {
		c.claims[k] = max(c.claims[k], v)
	}
}

// MoveTo hands the claims of a statement that has succeeded to its transaction.
func (s *Claims) MoveTo(transaction *Claims) {
	for id, k := range s.byCounter {
		into := transaction.byCounter[id]
		if into == nil {
			transaction.add(k)
			continue
		}
		into.taken, into.written, into.chosen = max(into.taken, k.taken), k.written, k.chosen
		k.owner.mu.Lock()
		into.counter.claims[into] = max(into.counter.claims[into], k.counter.claims[k])
		delete(k.counter.claims, k)
		k.owner.mu.Unlock()
	}
	s.byCounter = nil
}

// LeaveNoGap makes all values of the claims come back if they are not committed.
func (s *Claims) LeaveNoGap() {
	for _, k := range s.byCounter {
		k.gap = 0
	}
}

// End ends all claims, and empties s. committed must be set unless it is certain that the writes
// will never be applied.
func (s *Claims) End(committed bool) {
	for _, k := range s.byCounter {
		c := k.counter
		k.owner.mu.Lock()
		if committed { // the stored counter covers distant values, if they really were
			c.committed = max(c.committed, min(k.written, c.claims[k]))
		}
		c.used = max(c.used, c.committed)
		if k.taken > c.committed {
			c.used = max(c.used, c.committed+min(k.taken-c.committed, k.gap))
		}
		delete(c.claims, k)
		k.owner.mu.Unlock()
	}
	s.byCounter = nil
}

// Savepoint is the highest value that a transaction had written to each counter at one moment.
type Savepoint struct{ written map[counterID]uint64 }

// Savepoint returns the current state, for Undo.
func (s *Claims) Savepoint() (sp Savepoint) {
	if len(s.byCounter) > 0 {
		sp.written = make(map[counterID]uint64, len(s.byCounter))
	}
	for id, k := range s.byCounter {
		sp.written[id] = k.written
	}
	return sp
}

// Len returns the number of counters that have a claim.
func (s *Claims) Len() int { return len(s.byCounter) }

// Undo forgets the writes after a savepoint, and gives back their values.
func (s *Claims) Undo(sp Savepoint) {
	for id, k := range s.byCounter {
		k.written = sp.written[id]
		k.owner.mu.Lock()
		c := k.counter
		if base := max(k.written, c.committed); c.claims[k] > base {
			c.claims[k] = base + min(c.claims[k]-base, k.gap)
		}
		k.taken = min(k.taken, c.claims[k])
		k.owner.mu.Unlock()
	}
}
