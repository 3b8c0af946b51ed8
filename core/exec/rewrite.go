package exec

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// pausePoll is how often a write looks whether a rewrite has ended its pause.
const pausePoll = 2 * time.Millisecond

// awaitSchema is called after a shard has refused a write as outdated. It returns when the
// catalogue is current and no rewrite pauses writes. The paused table need not be one that the
// statement writes: it may be the parent of a foreign key.
func (r *run) awaitSchema(ctx context.Context) error {
	if err := r.x.Reader.CatchUp(ctx); err != nil {
		return err
	}
	for r.x.Reader.Catalog.Snapshot().WritesPaused() {
		r.overtaken = true
		if err := retry.Sleep(ctx, pausePoll); err != nil {
			return err
		}
	}
	return nil
}
