package files

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// WatchReplicas is cold.Tier.WatchReplicas for an owner's content, which another node may write.
// Call it before the content is stored, and resend after the record that names it is committed.
func (f *Files) WatchReplicas(owner ident.UserID) (resend func(context.Context, Kept) error) {
	respread := f.Tier.WatchReplicas(f.shard(owner))
	return func(ctx context.Context, k Kept) error {
		err := respread(ctx, k.copies()...)
		if fault.Is(err, fault.NotFound) { // this node has no copy
			return f.Resend(ctx, owner, k)
		}
		return err
	}
}

// Resend sends a content to the current replicas of its owner's shard, after fetching it if this
// node lacks it.
func (f *Files) Resend(ctx context.Context, owner ident.UserID, k Kept) error {
	if own, err := f.Tier.Own(k.Storage); err != nil || !own {
		return err
	}
	for i, c := range k.copies() {
		ok, err := f.fetchPart(ctx, &k.Content, i)
		if err != nil {
			return err
		}
		if !ok {
			return fault.New(fault.NotFound, "no node has the archive %s; create it again", k.ID())
		}
		if err := f.Tier.Spread(ctx, f.shard(owner), c); err != nil {
			return err
		}
	}
	return nil
}
