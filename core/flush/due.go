package flush

import (
	"cmp"
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// An owner becomes due by a write or by age. So an automatic flush examines only the owners that
// the journal lists since its checkpoint, and records the oldest row that it leaves waiting. It
// scans the whole shard only when that row reaches MaxAge, or without a usable checkpoint.
//
// Rows count as old from seven eighths of MaxAge on. So after a scan, nothing reaches MaxAge for an
// eighth of it. Kept rows never wait, and cause no scan.
//
// A flush that takes only idle rows works differently; see idle.go.

// shardFlush is a flush of one table in one shard.
type shardFlush struct {
	*Flusher
	job  *job.Part
	t    *ddl.Table
	part store.Partition
	rule rule
	now  time.Time

	next    checkpoint
	blocked bool // an owner was due, but none of the rows could be moved
	written int64
	failed  map[ident.StorageID]bool
	failure error // the first error of a storage in failed

	reporting chan struct{} // holds a token during a call of job.Tell
}

func (f *shardFlush) run(ctx context.Context) error {
	if f.rule.IdleTime > 0 {
		return f.flushIdle(ctx)
	}
	since, total, err := f.begin()
	switch {
	case err != nil:
		return err
	case since == 0:
		err = f.flushAll(ctx)
	default:
		err = f.flushChanged(ctx, since)
	}
	if err = cmp.Or(f.failure, err); err != nil {
		return err
	}
	f.report(job.Done{Walked: max(total-f.written, 0)})
	if !f.job.ByPolicy() || f.blocked || f.next.Seq == since {
		return nil
	}
	return f.saveCheckpoint()
}

// begin prepares the next checkpoint. It returns the seq of the last one, or 0 if all owners have
// to be examined, and the number of live rows.
func (f *shardFlush) begin() (since clock.Seq, total int64, err error) {
	v := f.DB.View()
	defer v.Release()
	rows := table.Table{Part: f.part}
	if total, err = rows.Count(v); err != nil || !f.job.ByPolicy() {
		return 0, total, err
	}
	f.next = checkpoint{Format: checkpointFormat, Rule: f.rule}
	if f.next.Seq, err = f.applied(v); err != nil {
		return 0, 0, err
	}
	last, err := f.loadCheckpoint(v)
	if err != nil {
		return 0, 0, err
	}
	trimmed, err := rows.Trimmed(v)
	if err != nil || last.Rule != f.rule || last.Seq < trimmed || last.Seq > f.next.Seq ||
		last.Oldest != 0 && last.Oldest < clock.SeqAt(f.now.Add(-f.Policy.MaxAge)) {
		return 0, total, err
	}
	f.next.Oldest = last.Oldest
	return last.Seq, total, nil
}

func (f *shardFlush) applied(v *store.View) (clock.Seq, error) {
	shard, ok := f.DB.Partition(keyspace.Shard(f.job.Shard))
	if !ok {
		return 0, job.ErrGone
	}
	return apply.AppliedSeq(v, shard)
}

func (f *shardFlush) flushAll(ctx context.Context) error {
	for lo, hi := row.RowSpace(); hi != nil; {
		v := f.DB.View()
		owners, next, err := scanOwners(v, f.part, lo, hi, f.rule, f.usage())
		if v.Release(); err != nil {
			return err
		}
		if err := f.flushDue(ctx, owners); err != nil {
			return err
		}
		hi = next
	}
	return nil
}

func (f *shardFlush) flushChanged(ctx context.Context, since clock.Seq) error {
	changed, err := f.changedOwners(ctx, since)
	if fault.Is(err, fault.CursorTooOld) || fault.Is(err, fault.Unsupported) {
		return f.flushAll(ctx)
	}
	if err != nil {
		return err
	}
	var page []*hotOwner
	for id := range changed {
		o, err := f.examine(ctx, id)
		if err != nil {
			return err
		}
		if page = append(page, o); len(page) == pageOwners {
			if err := f.flushDue(ctx, page); err != nil {
				return err
			}
			page = nil
		}
	}
	return f.flushDue(ctx, page)
}

// maxChangedOwners bounds the result of changedOwners. With more, the shard is scanned.
const maxChangedOwners = 100_000

var errNeedsScan = fault.New(fault.Unsupported, "the changed owners can't be listed")

// changedOwners returns the owners that were written between since and the next checkpoint.
func (f *shardFlush) changedOwners(ctx context.Context, since clock.Seq) (
	map[ident.UserID]bool, error,
) {
	if f.Wiring.Machine == nil {
		return nil, errNeedsScan
	}
	journal, err := f.Wiring.Machine.Journal(f.job.Shard)
	if err != nil {
		return nil, err
	}
	changed := make(map[ident.UserID]bool)
	collect := func(p apply.Part) bool {
		if p.Table == f.t.ID {
			changed[p.Owner] = true
		}
		return false // examining an owner too many is harmless, so skip the change index
	}
	v := f.DB.View()
	defer v.Release()
	shard, err := f.Wiring.Machine.Partition(f.job.Shard)
	if err != nil {
		return nil, err
	}
	if end, err := apply.Settled(v, shard, since+1); err != nil {
		return nil, err
	} else if end > since+1 { // a restart has skipped these seqs
		since = end
	}
	for since < f.next.Seq {
		page, err := journal.ReadOf(ctx, v, since, pageOwners, collect)
		if err != nil {
			return nil, err
		}
		if len(changed) > maxChangedOwners || page.Next <= since {
			return nil, errNeedsScan
		}
		since = page.Next
	}
	return changed, nil
}

// oldBefore returns the seq below which rows count as old.
func (f *shardFlush) oldBefore() clock.Seq {
	return clock.SeqAt(f.now.Add(-f.Policy.MaxAge / 8 * 7))
}

// flushDue flushes the owners that are due, and records the waiting ones in the next checkpoint.
func (f *shardFlush) flushDue(ctx context.Context, owners []*hotOwner) error {
	var due []*hotOwner
	waiting := 0
	for _, o := range owners {
		switch {
		case o.rows >= f.rule.MinRows || f.rule.fillsFile(o) && o.oldest < f.oldBefore():
			due = append(due, o)
			f.largeOwners.remove(ownerKey{f.t.ID, o.id})
		case f.rule.fillsFile(o):
			waiting++
			f.next.addWaiting(o.oldest)
		}
	}
	f.report(job.Done{Waiting: waiting})
	if err := f.moveOwners(ctx, due); err != nil {
		return err
	}
	for _, o := range due {
		f.written += o.written
		f.blocked = f.blocked || o.written == 0
		if o.swapped < max(o.written, int64(o.rows)) { // locked, or still needed by a backup
			f.next.addWaiting(max(o.oldest, f.oldBefore()))
		}
	}
	return ctx.Err()
}
