package retention

import (
	"cmp"
	"context"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/internal/testhook/failpoint"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// If more than 1/denseShare of the owners are due, visiting all of them in chunks costs less than a
// command, with its sync, for each.
const denseShare = 64

// trim removes a table's old history on one shard.
func (k *Keeper) trim(
	ctx context.Context, t *ddl.Table, s ident.ShardID, what command.Trim,
) (err error) {
	part, ok := k.DB.Partition(t.Partition(s))
	if !ok {
		return nil
	}
	key := queueKey{part.ID, k.DB.Layout()}
	q := k.queues.take(key)
	if q == nil || what.Below > q.horizon {
		if q, err = scanOwners(ctx, k.DB, part); err != nil {
			return err
		}
		q.builtAt = k.Clock.Time()
	}
	p, due := partitionTrim{k, s, part, what}, q.due(what.Below)
	if what.Below > q.horizon || len(due)*denseShare > q.scanned {
		return p.trimFrom(ctx, nil)
	}
	_, afterAllOwners := row.ChangeSpace()
	if err := p.trimFrom(ctx, afterAllOwners); err != nil {
		return err
	}
	for i := range due {
		if err := p.trimOwner(ctx, &due[i]); err != nil {
			return err
		}
	}
	if len(due) > 0 {
		q.sort()
	}
	k.queues.put(key, q)
	return nil
}

// partitionTrim is one trim of a table on a shard.
type partitionTrim struct {
	*Keeper
	shard ident.ShardID
	part  store.Partition
	what  command.Trim
}

// trimFrom removes all old tombstones, and the old changes after a cursor. Each chunk is first
// tried on a batch that is thrown away, so that nothing is proposed where nothing is old.
func (p partitionTrim) trimFrom(ctx context.Context, cursor table.Cursor) error {
	for {
		v := p.DB.View()
		next, done, removed, err := table.Table{Part: p.part}.Trim(
			v, new(store.Batch), cursor, p.what.Below, p.what.Keep, p.what.Limit)
		v.Release()
		if err != nil {
			return err
		}
		if removed > 0 {
			out, err := p.propose(ctx, cursor, p.what.Limit)
			if err != nil {
				return err
			}
			next, done = out.Cursor, out.Done
		}
		if done || ctx.Err() != nil {
			return ctx.Err()
		}
		cursor = next
	}
}

// trimOwner removes an owner's old changes, and updates o.seq.
func (p partitionTrim) trimOwner(ctx context.Context, o *oldestChange) error {
	for ctx.Err() == nil {
		oldest, count, err := p.countDue(ctx, *o)
		if o.seq = oldest; err != nil || count == 0 {
			return err
		}
		out, err := p.propose(ctx, row.ChangeKey(o.owner, oldest), count)
		if err != nil || out.Removed == 0 { // a prepared transaction can hold a stream's rows back
			return err
		}
	}
	return ctx.Err()
}

// countDue returns the seq of an owner's oldest change, and the number of changes for the next
// command to remove. The seq is clock.MaxSeq if the owner has none.
func (p partitionTrim) countDue(ctx context.Context, o oldestChange) (
	oldest clock.Seq, count int, err error,
) {
	v := p.DB.View()
	defer v.Release()
	changes := table.Table{Part: p.part}.Changes(ctx, v, o.owner, o.seq-1)
	for oldest = clock.MaxSeq; count < p.what.Limit && changes.Next(); count++ {
		seq := changes.Entry().Seq
		if oldest = min(oldest, seq); seq >= p.what.Below {
			break
		}
	}
	return oldest, count, changes.Close()
}

func (p partitionTrim) propose(ctx context.Context, from table.Cursor, limit int) (
	apply.Trimmed, error,
) {
	piece := p.what
	piece.Cursor, piece.Limit = from, limit
	out, err := p.Log.Propose(ctx,
		&command.Command{Shard: p.shard, Clock: p.Clock.Now(), Trim: &piece})
	if err := cmp.Or(err, out.Err); err != nil {
		return apply.Trimmed{}, err
	}
	failpoint.Here(failpoint.RetainPurged)
	return out.Trim, nil
}
