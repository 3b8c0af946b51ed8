package engine

import "context"

// DeleteSurplusFiles runs the periodic task that deletes files of other nodes' shards.
func (e *Engine) DeleteSurplusFiles(ctx context.Context) error {
	return e.copies.Manager.DeleteSurplus(ctx)
}
