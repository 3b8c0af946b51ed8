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
// it waits for a turn.
//
// The locks are those of one node. In a cluster the shard has the last word, so that safety does
// not depend on who leads it: commits mark the tables that they have read (command.MarkRead), and a
// statement that skips the validation is refused if one of its targets was marked after its
// snapshot (command.Unread). Such statements are sent to the leader, where the locks keep rivals
// from starving them. See docs/adr/0079-read-then-write.md.

const (
	// slowAfter is the time in planning and in the log after which a statement counts as slow.
	slowAfter = maxWriterYield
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
	// metRival is set if a command.Unread has refused the previous one. The next is validated, which
	// succeeds if the rivals write other ranges.
	metRival bool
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

// lockReads takes the locks for a statement's reads, and reports whether it may skip the validation
// of its own. others are the reads that are always validated.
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
	fresh, err := t.reads.take(ctx, slices.Concat(own, others.All()), targets)
	metRival := t.attempts.metRival || slices.ContainsFunc(fresh, func(key locktable.Key) bool {
		return t.turns.readLocks.lastRelease(key).Load() > t.attempts.clock
	})
	t.attempts.metRival = false
	return len(targets) > 0 && !metRival, err
}

func tablesOf(writes []writeset.Write) (keys []locktable.Key) {
	for i := range writes {
		if key := tableKey(writes[i].Table.ID, writes[i].User); !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// markReads adds a command.MarkRead for the reads on the shards that cs write.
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

// requireUnread adds a command.Unread for the written tables of the owners that were read in v.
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
