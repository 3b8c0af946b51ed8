package groups

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/quota"
	"github.com/kalamdb/kalamdb-go/core/statement"
)

// createWithinQuota is createAs within limits.user.groups. The limit also applies to a service that
// acts for a user. Groups are created on one node, so concurrent statements can't exceed it.
func (g *groups) createWithinQuota(ctx context.Context, c *statement.Call, change group.Change) (
	group.Outcome, error,
) {
	if g.Quota == nil || change.By.All {
		return g.createAs(ctx, c, change)
	}
	r, err := g.Quota.Reserve(ctx, change.By.User, quota.Amount{Groups: 1})
	if fault.Is(err, fault.QuotaExceeded) &&
		fault.Is(g.Groups.Lacks(ctx, change.Group), fault.AlreadyExists) {
		err = nil // a repeated request, or IF NOT EXISTS
	}
	if err != nil {
		return group.Outcome{}, err
	}
	out, err := g.createAs(ctx, c, change)
	if err == nil && !out.Changed {
		r.Cancel()
	} else {
		r.CommitAtMost() // the request may be a repeat
	}
	return out, err
}
