package engine

import (
	"context"

	"github.com/kalamdb/kalamdb-go/core/maintenance"
	"github.com/kalamdb/kalamdb-go/core/schedule"
)

// caughtUp returns work.Duty, but a task of shard leaders first gets the current definitions. A
// node can lead a shard while its replica of the system shard lags, and would then delete by a
// retention that has since been extended.
func (e *Engine) caughtUp(work *maintenance.Work) func(
	context.Context, schedule.Place, func(context.Context) error,
) error {
	return func(ctx context.Context, p schedule.Place, run func(context.Context) error) error {
		if p == schedule.ShardLeaders {
			if err := e.exec.Reader.CatchUpTo(ctx, 0); err != nil {
				return err
			}
		}
		return work.Duty(ctx, p, run)
	}
}
