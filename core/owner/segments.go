package owner

import (
	"context"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/manifest"
)

// groupSegments replaces the segments of the groups in which the user was an author. These are
// taken from the erasure, since an earlier attempt may have left no row that names the user.
func (x *erasing) groupSegments(ctx context.Context) error {
	e, _, err := x.Erasures.Get(x.name)
	if err != nil {
		return err
	}
	for i, g := range e.Groups {
		x.w.Say("replacing the segments of group %d of %d", i+1, len(e.Groups))
		err := x.compacts.Each(ctx, []ident.ShardID{x.shard(g)}, g,
			func(ident.ShardID, struct{}) error { return nil })
		if err != nil {
			return err
		}
	}
	return nil
}

// groupSegmentsHere does it for a group whose shard this node leads.
func (o *Owners) groupSegmentsHere(
	ctx context.Context, s ident.ShardID, group ident.UserID, _ func(struct{}) error,
) error {
	if err := o.Log.Barrier(ctx, s); err != nil { // it may have begun to lead just now
		return err
	}
	for _, t := range o.tables() {
		if t.AuthorColumn() < 0 || !t.HasColdTier() {
			continue
		}
		if err := o.replaceSegments(ctx, t, s, group); err != nil {
			return err
		}
	}
	return nil
}

// replaceSegments moves rows out of the segments that a group has now, until their files are
// deleted. Once is not enough: the flush that wrote one may still be moving rows into it.
func (o *Owners) replaceSegments(
	ctx context.Context, t *ddl.Table, s ident.ShardID, group ident.UserID,
) error {
	old, err := o.segmentsOf(t, group)
	for err == nil && len(old) > 0 {
		which := cold.Which{Segments: old, Urgent: true}
		if _, err := o.Tier.Rewrite(ctx, t.ID, s, group, which, nil); err != nil {
			return err
		}
		if _, _, err := o.Tier.Sweep(ctx, t, s); err != nil {
			return err
		}
		var now []ident.SegmentID
		now, err = o.segmentsOf(t, group)
		old = slices.DeleteFunc(old, func(id ident.SegmentID) bool { return !slices.Contains(now, id) })
		if err == nil && len(old) > 0 {
			err = retry.Sleep(ctx, time.Second) // for readers
		}
	}
	return err
}

// segmentsOf returns the segments of an owner, whatever their state.
func (o *Owners) segmentsOf(t *ddl.Table, owner ident.UserID) (ids []ident.SegmentID, err error) {
	part, ok := o.part(t, owner)
	if !ok {
		return nil, nil
	}
	v := o.DB.View()
	defer v.Release()
	err = manifest.Of(v, part, owner, func(e *manifest.Entry) error {
		ids = append(ids, e.ID)
		return nil
	})
	return ids, err
}
