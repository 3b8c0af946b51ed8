package backup

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/store/manifest"
)

// deleteEmptiedSegments deletes the segments whose rows have moved out, since they may name erased
// authors. Unlike a sweep it does not wait for readers: nobody can see the tables yet.
func (f *filling) deleteEmptiedSegments() error {
	for t := range f.authors.columns {
		err := f.eachShard(t, func(in filledShard) error {
			return manifest.Unsettled(in.view, in.rows.Part, func(u ident.UserID, e *manifest.Entry) error {
				if e.State != manifest.Dying {
					return nil
				}
				f.Tier.Forget(in.rows.Part.ID, e.ID)
				return f.deleteSegment(in.shard, command.Segment{Table: t.is.ID, User: u, Entry: *e})
			})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// deleteSegment deletes the file of a dying segment, and then its entry.
func (f *filling) deleteSegment(s ident.ShardID, segment command.Segment) error {
	own, err := f.Tier.Own(segment.Entry.Storage)
	if err != nil {
		return err
	}
	f.authors.copiesElsewhere = f.authors.copiesElsewhere || own
	bucket, err := f.Storages.Bucket(f.ctx, segment.Entry.Storage)
	if err != nil {
		return err
	}
	if err := bucket.Delete(f.ctx, segment.Entry.Path); err != nil && !fault.Is(err, fault.NotFound) {
		return err
	}
	segment.Entry.State = 0
	out, err := f.propose(f.ctx,
		&command.Command{Shard: s, Clock: f.Clock.Now(), Segments: []command.Segment{segment}})
	if err != nil {
		return err
	}
	return out.Err
}

// deleteErasedSegments runs deleteEmptiedSegments, and has other nodes delete their copies. A node
// that is down does not fail the restore, but is named in its result.
func (r *restoring) deleteErasedSegments(f *filling) error {
	if err := f.deleteEmptiedSegments(); err != nil || !f.authors.copiesElsewhere {
		return err
	}
	for _, node := range r.Tier.Peers.Others(ident.SystemShard) {
		if _, err := r.sweepCopies.On(f.ctx, node, struct{}{}); err != nil {
			r.notef("node %d may keep files that name erased authors until its next sweep (%v)", node, err)
		}
	}
	return nil
}

func (b *Backups) sweepCopiesHere(
	ctx context.Context, _ ident.ShardID, _ struct{}, _ func(struct{}) error,
) error {
	return b.Owners.Copies.SweepOwn(ctx, time.Now())
}
