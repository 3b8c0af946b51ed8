package cleanup

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/joining"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/internal/detail"
)

// Groups keeps groups and their members; see group.Groups.
type Groups interface {
	Forget(ctx context.Context, u ident.UserID) error
	Disband(ctx context.Context, g ident.GroupID) (free func(context.Context) error, err error)
	Dropped(ctx context.Context) ([]ident.GroupID, error)
}

// OfOwner returns the request that removes what a dropped user, or a dropped group, has.
func OfOwner(owner ident.UserID) job.Request {
	return job.Request{Kind: job.Cleanup, Params: job.ForOwner(owner)}
}

// group removes all that a dropped group has, its members among it. Until all is gone nobody
// can take its id.
func (c *Cleaner) group(ctx context.Context, w *job.Work, owner ident.UserID) error {
	warning, err := c.save(ctx, w, nil, owner)
	if err != nil {
		return err
	}
	tables, err := c.rows(ctx, w, owner)
	if err == nil {
		w.Say("%d rows of group %s removed from %d tables; later sweeps will delete their files%s",
			w.Rows(), detail.Owner(owner), tables, warning)
	}
	return err
}

// removeDirectGroups removes the data of dropped direct groups. Such a group is dropped when its
// last member is erased, and its rows would otherwise name that user until the next periodic run.
func (c *Cleaner) removeDirectGroups(ctx context.Context) error {
	dropped, err := c.Groups.Dropped(ctx)
	for _, g := range dropped {
		if err == nil && joining.IsDirectID(g) {
			err = c.group(ctx, job.NewWork(OfOwner(g.Owner())), g.Owner())
		}
	}
	return err
}

// groupShard removes what a dropped group has on its shard.
func (c *Cleaner) groupShard(ctx context.Context, p *job.Part, g ident.GroupID) error {
	free, err := c.Groups.Disband(ctx, g)
	if err != nil || free == nil {
		return err
	}
	if err := c.erase(ctx, p, g.Owner()); err != nil {
		return err
	}
	if c.RemoveExports != nil {
		if err := c.RemoveExports(ctx, g); err != nil {
			return err
		}
	}
	return free(ctx)
}
