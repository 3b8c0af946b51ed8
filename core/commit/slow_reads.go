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
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/request/locktable"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/records/readset"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
)

// A slow statement would never pass the validation of its own reads while others keep writing,
// and blocking those writers would stall them. So it commits without that validation, as if it
// had run at the time of its snapshot. That serial order is valid unless a rival exists: a commit
// since the snapshot that has read one of the statement's targets, the tables that it writes.
//
//   - Every commit with validated reads holds a shared lock on the tables that it has read,
//     until the log returns its outcome. It records the time at which it releases them.
//   - A slow statement locks its targets exclusively. If no shared lock on them was
//     released since it began to plan, it has no rival, and skips the validation.
//   - Otherwise it is validated. If that fails, it keeps its locks, so its next attempt succeeds.
//
// Writes without reads neither take these locks nor wait for them. A statement
// releases its locks before it queues for a row.
//
// The locks are local to a node. In a cluster the shard checks for rivals too, so that
// safety does not depend on which node leads it: commits mark the tables that they have
// read (command.MarkRead), and a statement that skips the validation is refused if one of
// its targets was marked after its snapshot (command.Unread). Such statements run on the
// leader, whose locks keep rivals from starving them. See docs/adr/0079-read-then-write.md.

const (
	// slowAfter is the total time of planning and proposing after which a statement counts as slow.
	slowAfter = maxWriterYield
	// maxReadLockWait is effectively unlimited: the statement's own timeout ends the wait first.
	maxReadLockWait = 24 * time.Hour
)

// readLocks tracks which tables are being read by commits, so that a slow statement can detect
// readers of the tables it writes. A lock covers one owner's rows. The zero value is ready to use.
type readLocks struct {
	table locktable.Table
	clock atomic.Uint64
	// released holds, by key hash, the value of clock when a shared lock was last
	// released. A hash collision only causes a needless validation.
	released [1024]atomic.Uint64
}

func (l *readLocks) lastRelease(key locktable.Key) *atomic.Uint64 {
	hash := crc32.ChecksumIEEE([]byte(key.Owner)) + uint32(key.Table)
	return &l.released[hash%uint32(len(l.released))]
}

func tableKey(table ident.TableID, owner ident.UserID) locktable.Key {
	return locktable.Key{Kind: locktable.WholeTable, Table: table, Owner: owner}
}

// heldReads are the locks in readLocks that one statement or transaction holds.
type heldReads struct {
	locks  *readLocks
	holder *locktable.Holder
	read   []locktable.Key
	slow   bool // h has exclusive locks, which only slow statements take
}

// acquire takes shared locks on the tables of reads, and exclusive locks on
// targets, in key order. It returns the targets that were not already locked by h.
func (h *heldReads) acquire(ctx context.Context, reads []*readset.Read, targets []locktable.Key) (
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
		// Locks kept from an earlier attempt broke the key order: release them and start over.
		case errors.Is(err, locktable.ErrDeadlock):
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

// attempts tracks a statement's attempts, to decide whether it may skip read validation.
type attempts struct {
	began time.Duration // start of the current attempt, since processStart
	clock uint64        // readLocks.clock at the start of the current attempt
	spent time.Duration // total time of planning and proposing
	// hasRival is set if the shard refused the previous attempt because another commit had read
	// its targets. The next attempt is validated, which succeeds if the rivals write other ranges.
	hasRival bool
}

// BeginAttempt starts timing an attempt. Call it before each plan that records reads to validate.
func (t *Turn) BeginAttempt() {
	t.attempts.began, t.attempts.clock = time.Since(processStart), t.turns.readLocks.clock.Load()
}

// endPlanning adds the time since BeginAttempt to attempts.spent, if the statement has read rows.
func (t *Turn) endPlanning(own *readset.Own) {
	if len(own.Reads()) > 0 {
		t.attempts.spent += time.Since(processStart) - t.attempts.began
	}
}

// endProposal adds the proposal's duration to attempts.spent, and releases the
// read locks, unless the statement is slow and keeps them for its next attempt.
func (t *Turn) endProposal(took time.Duration) {
	if t == nil {
		return
	}
	if t.attempts.spent += took; !t.reads.isSlow() {
		t.reads.release()
	}
}

// lockReads locks the tables that a statement has read. The reads in own (never those in others)
// skip validation if the statement is slow and no commit has read the tables that it writes.
func (t *Turn) lockReads(
	ctx context.Context, own []*readset.Read, others *readset.Set, writes []writeset.Write,
) (skipsValidation bool, err error) {
	if t == nil || len(own)+len(others.All()) == 0 {
		return false, nil
	}
	if t.reads == nil {
		t.reads = &heldReads{locks: &t.turns.readLocks}
	}
	var targets []locktable.Key
	if len(own) > 0 && t.attempts.spent >= slowAfter {
		targets = tablesOf(writes)
	}
	fresh, err := t.reads.acquire(ctx, slices.Concat(own, others.All()), targets)
	hasRival := t.attempts.hasRival || slices.ContainsFunc(fresh, func(key locktable.Key) bool {
		return t.turns.readLocks.lastRelease(key).Load() > t.attempts.clock
	})
	t.attempts.hasRival = false
	return len(targets) > 0 && !hasRival, err
}

func tablesOf(writes []writeset.Write) (keys []locktable.Key) {
	for i := range writes {
		if key := tableKey(writes[i].Table.ID, writes[i].User); !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// markReads adds a command.MarkRead for each read on a shard that cs write. A slow statement
// on another node that writes those tables then can't skip the validation of its own reads.
func (w *Writer) markReads(cs []*command.Command, reads []*readset.Read) {
	if !w.InCluster {
		return
	}
	for _, r := range reads {
		if c := commandFor(cs, r.Shard); c != nil && r.Owner != "" && r.Table >= catalog.FirstTableID {
			c.Writes = append(c.Writes, command.Write{Table: r.Table, Op: command.MarkRead, User: r.Owner})
		}
	}
}

// requireUnread adds the condition that no commit since v has read the tables that a
// slow statement writes. It covers only the owners whose rows the statement has read.
//
// REQUIRES: cs has a command for the shard of each read.
func (w *Writer) requireUnread(
	cs []*command.Command, v *store.View, reads []*readset.Read, writes []writeset.Write,
) error {
	if !w.InCluster {
		return nil
	}
	for _, key := range tablesOf(writes) {
		at := slices.IndexFunc(reads, func(r *readset.Read) bool { return r.Owner == key.Owner })
		if at < 0 {
			continue
		}
		c := commandFor(cs, reads[at].Shard)
		since, err := w.appliedSeq(v, c.Shard)
		if err != nil {
			return err
		}
		c.Writes = append(c.Writes,
			command.Write{Table: key.Table, Op: command.Unread, User: key.Owner, Expect: since})
	}
	return nil
}
