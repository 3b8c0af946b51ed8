package commit

import (
	"cmp"
	"context"
	"errors"
	"hash/crc32"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/locktable"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/readset"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// A slow statement would never pass the validation of its own reads while others keep writing, and
// making those wait for it would stall them. So it commits without that validation, as if it had
// run at the time of its snapshot. That order is valid unless another commit has relied on the
// state of its target tables since then:
//
//   - Every commit with validated reads has a shared lock on the tables that it has read, for as
//     long as it is in the log. It notes the time when it releases them.
//   - A slow statement has an exclusive lock on its targets. If nobody has released them since it
//     began to plan, it skips the validation.
//   - Otherwise it is validated. If that fails, it keeps its locks, so its next attempt succeeds.
//
// Writes without reads take no lock, and never wait for one. A statement gives its locks up before
// it waits for a turn. The locks are those of one node, which is why such statements are sent to
// the shard's leader; see docs/adr/0079-read-then-write.md.

const (
	// slowAfter is the time in planning and in the log after which a statement counts as slow.
	slowAfter = maxWriterYield
	// largeRead is the number of rows from which a statement that reads its own target may count as
	// slow on any node.
	largeRead = 1000
	// maxReadLockWait only has to exceed the timeouts of statements.
	maxReadLockWait = 24 * time.Hour
)

// readLocks are the locks on one owner's rows of a table. The zero value is ready to use.
type readLocks struct {
	table locktable.Table
	clock atomic.Uint64
	// released has the clock at the last release, by a hash of the key. A collision only causes a
	// needless validation.
	released [1024]atomic.Uint64
}

func (l *readLocks) lastRelease(key locktable.Key) *atomic.Uint64 {
	hash := crc32.ChecksumIEEE([]byte(key.Owner)) + uint32(key.Table)
	return &l.released[hash%uint32(len(l.released))]
}

func tableKey(table ident.TableID, owner ident.UserID) locktable.Key {
	return locktable.Key{Kind: locktable.WholeTable, Table: table, Owner: owner}
}

// heldReads are the readLocks of one statement or commit.
type heldReads struct {
	locks  *readLocks
	holder *locktable.Holder
	read   []locktable.Key
	slow   bool // it has exclusive locks
}

// take locks the tables of reads, and exclusively those of targets. It returns the targets that it
// did not have before.
func (h *heldReads) take(ctx context.Context, reads []*readset.Read, targets []locktable.Key) (
	fresh []locktable.Key, err error,
) {
	var wanted []locktable.Request
	for _, key := range targets {
		wanted = append(wanted, locktable.Request{Key: key, Mode: locktable.Exclusive})
	}
	for _, r := range reads {
		if key := tableKey(r.Table, r.Owner); r.Owner != "" {
			wanted = append(wanted, locktable.Request{Key: key, Mode: locktable.Shared})
		}
	}
	slices.SortStableFunc(wanted, func(a, b locktable.Request) int {
		return cmp.Or(cmp.Compare(a.Key.Table, b.Key.Table), cmp.Compare(a.Key.Owner, b.Key.Owner))
	})
	if wanted = slices.Compact(wanted); len(wanted) > 0 && h.holder == nil {
		h.holder = h.locks.table.NewHolder(0)
	}
	for i := 0; i < len(wanted); i++ {
		req := wanted[i]
		outcome := h.holder.Try(req)
		if outcome == locktable.Blocked {
			fair.Pause(ctx)
			err = h.holder.Wait(ctx, req, maxReadLockWait)
		}
		switch {
		case errors.Is(err, locktable.ErrDeadlock): // only locks of an earlier attempt are out of order
			h.release()
			i, fresh, err = -1, nil, nil
		case err != nil:
			return nil, err
		case req.Mode == locktable.Shared:
			h.read = append(h.read, req.Key)
		case outcome != locktable.Held:
			fresh = append(fresh, req.Key)
		}
	}
	h.slow = h.slow || len(targets) > 0
	return fresh, nil
}

func (h *heldReads) isSlow() bool { return h != nil && h.slow }

func (h *heldReads) release() {
	if h == nil || h.holder == nil {
		return
	}
	for _, key := range h.read {
		last, now := h.locks.lastRelease(key), h.locks.clock.Add(1)
		for old := last.Load(); old < now && !last.CompareAndSwap(old, now); {
			old = last.Load()
		}
	}
	h.holder.EndTransaction()
	h.read, h.slow = nil, false
}

var processStart = time.Now()

// attempts measures the attempts of a statement.
type attempts struct {
	began time.Duration // of the current one, since processStart
	clock uint64        // readLocks.clock at that time
	spent time.Duration // in planning and in the log
}

// BeginAttempt must be called before each plan of a statement that has Statement.OwnReads.
func (t *Turn) BeginAttempt() {
	t.attempts.began, t.attempts.clock = time.Since(processStart), t.turns.readLocks.clock.Load()
}

// endPlanning adds the time of the current plan to that which the statement has spent.
func (t *Turn) endPlanning(own *readset.Own) {
	if len(own.Reads()) > 0 {
		t.attempts.spent += time.Since(processStart) - t.attempts.began
	}
}

// endProposal is called after lockReads, with the time that the log took.
func (t *Turn) endProposal(took time.Duration) {
	if t == nil {
		return
	}
	if t.attempts.spent += took; !t.reads.isSlow() {
		t.reads.release()
	}
}

// lockReads takes the locks for a statement's reads, and returns those of its own reads that the
// commit has to validate. others are the reads that are always validated.
func (t *Turn) lockReads(
	ctx context.Context, own *readset.Own, others *readset.Set, writes []writeset.Write,
) (*readset.Set, error) {
	if t == nil || len(own.Reads())+len(others.All()) == 0 {
		return nil, nil
	}
	if t.reads == nil {
		t.reads = &heldReads{locks: &t.turns.readLocks}
	}
	targets := t.targetsIfSlow(own, writes)
	fresh, err := t.reads.take(ctx, slices.Concat(own.Reads(), others.All()), targets)
	if err != nil || own == nil {
		return nil, err
	}
	if len(targets) > 0 && !slices.ContainsFunc(fresh, func(key locktable.Key) bool {
		return t.turns.readLocks.lastRelease(key).Load() > t.attempts.clock
	}) {
		return nil, nil
	}
	return &own.Set, nil
}

// targetsIfSlow returns the tables that a statement writes, if it may skip the validation.
func (t *Turn) targetsIfSlow(own *readset.Own, writes []writeset.Write) (keys []locktable.Key) {
	if len(own.Reads()) == 0 || t.attempts.spent < slowAfter {
		return nil
	}
	for i := range writes {
		if key := tableKey(writes[i].Table.ID, writes[i].User); !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	// Its rivals may be on other nodes, where the locks don't reach.
	if !own.OnLeader && own.RowsRead < largeRead &&
		slices.ContainsFunc(own.Reads(), func(r *readset.Read) bool {
			return slices.Contains(keys, tableKey(r.Table, r.Owner))
		}) {
		return nil
	}
	return keys
}
