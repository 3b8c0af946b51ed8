package commit

import (
	"context"
	"maps"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Rebase prepares a transaction whose statements have read different snapshots
// for a commit on v, which must be at least as new as all of them.
func (w *Writer) Rebase(ctx context.Context, v *store.View, tx *Transaction) error {
	for one := range tx.set.All() {
		// The commit checks only the write of a row that is both locked and written, so check here
		// that the lock and the write saw the same version.
		if l, ok := tx.locks[lockKey{one.Table.ID, one.User, string(one.PK)}]; ok &&
			l.Expect != one.Expect {
			w.conflicts.Add(1)
			return fault.New(fault.TransactionConflict, "a concurrent write changed a row of %s "+
				"that the transaction had locked; run the transaction again", one.Table.FullName())
		}
		if one.Expect == 0 || one.Old != nil || !one.Table.HasColdTier() {
			continue
		}
		part, ok := v.Partition(one.Table.Partition(one.Table.ShardIn(w.DB.Layout(), one.User)))
		if !ok {
			continue // the table was dropped, so the shard will refuse the write
		}
		// If the row has moved to the cold tier since its read, the command needs its old values.
		rows := table.Table{Part: part, Cold: w.cold(v)}
		rec, found, err := rows.Peek(v, one.User, one.PK)
		if err == nil && found && rec.Cold {
			if rec, found, err = rows.Get(ctx, v, one.User, one.PK); found {
				one.Old = new(rec)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Shards returns the shards whose rows the commit of a transaction writes or checks.
func (w *Writer) Shards(tx *Transaction) []ident.ShardID {
	shards := slices.Collect(maps.Keys(tx.extraWrites))
	for one := range tx.set.All() {
		shards = append(shards, one.Table.ShardIn(w.DB.Layout(), one.User))
	}
	for k := range tx.locks {
		if k.user != "" {
			shards = append(shards, w.shardOf(k.user))
		}
	}
	for _, r := range tx.reads.All() {
		shards = append(shards, r.Shard)
	}
	slices.Sort(shards)
	return slices.Compact(shards)
}
