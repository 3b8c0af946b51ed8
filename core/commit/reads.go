package commit

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/remoteshard"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/records/readset"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Read validation: the key ranges that a policy, a procedure or a statement has read become
// conditions of its commit, which is refused if they have changed. A read is "dated" once it
// has the seq that its shard had applied in the snapshot. See docs/adr/0065-validated-reads.md.

// maxExactReadBytes limits the memory for a commit's key ranges. Beyond it,
// each further large read is widened to all of the owner's rows of the table.
const maxExactReadBytes = 1 << 20

// dateReads adds reads that were made in v to dst, each with the seq that its
// shard had applied in v, and with the number of entries in its index ranges.
func (w *Writer) dateReads(
	ctx context.Context, dst *readset.Set, v *store.View, reads *readset.Set,
) error {
	for _, r := range reads.All() {
		if err := w.prepareShard(ctx, v, r); err != nil {
			return err
		}
		since, err := w.appliedSeq(v, r.Shard)
		if err != nil {
			return err
		}
		target := r.Target
		target.Since = since
		if !r.IsSmall() && dst.Bytes() > maxExactReadBytes {
			dst.Add(target)
			continue
		}
		keys, err := w.countEntries(v, r)
		if err != nil {
			return err
		}
		if len(keys) == 0 {
			dst.Add(target)
		}
		// Add the key ranges, but skip large ones that dst covers, to validate them only once.
		for _, s := range keys {
			if s.Entries <= readset.FewEntries || !dst.Implies(target, s) {
				dst.Add(target, s)
			}
		}
	}
	return nil
}

func (w *Writer) appliedSeq(v *store.View, shard ident.ShardID) (clock.Seq, error) {
	part, err := w.Machine.Partition(shard)
	if err != nil {
		return 0, err
	}
	return apply.AppliedSeq(v, part)
}

// addOwnReads takes the read locks for a statement, and adds st.OwnReads to the reads
// in dated, unless the statement is slow and may skip their validation (see
// slow_reads.go). cs are the commands for its writes, to which it may add conditions.
func (w *Writer) addOwnReads(
	ctx context.Context, dated *readset.Set, st *Statement, writes []writeset.Write,
	cs ...*command.Command,
) error {
	own := st.OwnReads.Reads()
	skipsValidation, err := st.Turn.lockReads(ctx, own, dated, writes)
	if err != nil || len(own) == 0 {
		return err
	}
	w.markReads(cs, own)
	if skipsValidation && !slices.ContainsFunc(own, func(r *readset.Read) bool {
		return commandFor(cs, r.Shard) == nil // a shard is only read, as after a split
	}) {
		return w.requireUnread(cs, st.View, own, writes)
	}
	return w.dateReads(ctx, dated, st.View, &st.OwnReads.Set)
}

func commandFor(cs []*command.Command, shard ident.ShardID) *command.Command {
	for _, c := range cs {
		if c.Shard == shard {
			return c
		}
	}
	return nil
}

// prepareShard creates the journal or system table that a shard needs to validate r, if missing.
func (w *Writer) prepareShard(ctx context.Context, v *store.View, r *readset.Read) error {
	if r.AnyOwner {
		return w.beginJournal(ctx, v, r.Shard)
	}
	if r.Table < catalog.FirstTableID {
		for _, k := range catalog.AllKept() {
			if k.Table().ID == r.Table {
				return w.ensureSystemTable(ctx, v, r.Shard, k)
			}
		}
	}
	return nil
}

// ensureSystemTable creates the system table k on a shard, unless it exists there.
func (w *Writer) ensureSystemTable(
	ctx context.Context, v *store.View, shard ident.ShardID, k *catalog.Kept,
) error {
	// Check a remote shard through the view, since Tell below can't see that it has the table.
	if remoteshard.InView(v, shard) {
		part, err := w.Machine.Partition(shard)
		if err != nil {
			return err
		}
		if _, exists, err := apply.Told(v, part, k.Table().ID); exists || err != nil {
			return err
		}
	}
	return w.On(shard).Tell(ctx, k)
}

// beginJournal starts a shard's journal if it has none, as in a new cluster. A read of all owners
// can be validated only with a journal that began before it, so the current attempt will fail.
func (w *Writer) beginJournal(ctx context.Context, v *store.View, shard ident.ShardID) error {
	j, err := w.Machine.Journal(shard)
	if err != nil {
		return err
	}
	due, err := j.Due(v, 0)
	if due == nil || err != nil {
		return err
	}
	c := &command.Command{Shard: shard, Clock: w.Clock.Now(), Journal: due}
	out, err := w.log(v).Propose(ctx, c)
	return cmp.Or(err, out.Err)
}

// countEntries returns the key ranges of r, with the number of index entries that each has in
// v. It returns none if there are too many entries, and the read then covers the whole table.
func (w *Writer) countEntries(v *store.View, r *readset.Read) (readset.Keys, error) {
	part, ok := v.Partition(r.Partition)
	if !ok {
		return nil, nil // the table was dropped, so the condition fails
	}
	keys, total, unscanned := slices.Clone(r.Keys), 0, 0
	fits := func() bool { return total <= readset.MaxEntries && unscanned <= readset.FewEntries }
	for i := range keys {
		s := &keys[i]
		if s.Index == 0 {
			continue
		}
		entries := table.Table{Part: part}.ScanIndex(v, r.Owner, s.Index, table.Span{Lo: s.Lo, Hi: s.Hi})
		for s.Entries = 0; fits() && entries.Next(); total++ {
			if s.Entries++; !s.Scanned {
				unscanned++
			}
		}
		err := errors.Join(entries.Err(), entries.Close())
		if err != nil || !fits() {
			return nil, err
		}
	}
	return keys, nil
}

// AddReads makes the commit of tx depend on reads that were made in v.
func (w *Writer) AddReads(
	ctx context.Context, tx *Transaction, v *store.View, reads *readset.Set,
) error {
	if n := len(tx.reads.All()) + len(reads.All()); n > tx.limit.Rows && len(reads.All()) > 0 {
		return fault.New(fault.PayloadTooLarge, "the commit would have to check %d sets of rows that "+
			"the transaction has read, but the limit is %d (limits.transaction_rows); split it into "+
			"smaller transactions", n, tx.limit.Rows)
	}
	return w.dateReads(ctx, &tx.reads, v, reads)
}

// ReadBytes estimates the memory for the reads that the commit has to validate.
func (tx *Transaction) ReadBytes() int { return tx.reads.Bytes() }

// CheckReads returns TRANSACTION_CONFLICT if any rows that were read in v have changed since.
func (w *Writer) CheckReads(ctx context.Context, v *store.View, reads *readset.Set) error {
	var dated readset.Set
	if err := w.dateReads(ctx, &dated, v, reads); err != nil {
		return err
	}
	cs := w.withReads(nil, &dated)
	outs, err := replica.ValidateReads(ctx, w.DB, w.Machine, w.Log, w.Remote, cs, command.Tx{})
	if outs != nil {
		w.conflicts.Add(1)
		return fault.New(fault.TransactionConflict, "rows that the procedure reads have changed since "+
			"the transaction began; roll back and run it again")
	}
	return err
}

// withReads appends a command.Unchanged for each read to the command of its shard. Shards that
// are only read get commands of their own, after the others. The reads must come from dateReads.
func (w *Writer) withReads(cs []*command.Command, reads *readset.Set) []*command.Command {
	for _, r := range reads.All() {
		at := slices.IndexFunc(cs, func(c *command.Command) bool { return c.Shard == r.Shard })
		if at < 0 {
			at, cs = len(cs), append(cs, &command.Command{Shard: r.Shard, Clock: w.Clock.Now()})
		}
		large := r.Keys.Entries() > readset.FewEntries
		cs[at].Writes = append(cs[at].Writes, command.Write{
			Table: r.Table, Schema: r.Schema, Op: command.Unchanged, User: r.Owner, Expect: r.Since,
			Payload: readset.Condition{AnyOwner: r.AnyOwner, Large: large, Keys: r.Keys}.Append(nil),
		})
	}
	return cs
}

func isRefused(out apply.Outcome) bool {
	return out.Repeat || out.Stale || out.Reread || out.Err != nil
}

// failedRead returns the read condition that caused a command to be refused, or nil if none did.
func failedRead(c *command.Command, out apply.Outcome) *command.Write {
	if out.Err == nil || out.Refused >= len(c.Writes) {
		return nil
	}
	if w := &c.Writes[out.Refused]; w.Op == command.Unchanged || w.Op == command.Unread {
		return w
	}
	return nil
}

// addLease makes the commit conditional on the lease in ctx, if there is one, by adding the
// lease's row to the validated reads. It fails if v shows that the lease is already lost. A single
// server needs no condition, because its background work ends before it takes a lease again.
func (w *Writer) addLease(ctx context.Context, dated *readset.Set, v *store.View) error {
	if !w.InCluster {
		return nil
	}
	lease := readset.LeaseOf(ctx)
	if lease == nil {
		return nil
	}
	part, ok := v.Partition(lease.Partition)
	if !ok {
		return readset.ErrLeaseLost
	}
	stored, found, err := table.Table{Part: part}.Peek(v, lease.Owner, lease.Key)
	if err != nil {
		return err
	}
	if !found || stored.Seq != lease.Seq {
		return readset.ErrLeaseLost
	}
	var read readset.Set
	read.Add(lease.Target, readset.Span{Lo: lease.Key, Hi: append(slices.Clip(lease.Key), 0)})
	return w.dateReads(ctx, dated, v, &read)
}
