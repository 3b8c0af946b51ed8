package split

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/core/job"
)

// An erasure ends by rewriting the files of all nodes, and must not overlap with a copy: the child
// learns of deletes late, and a scan may put the erased rows into its log after that rewrite. So no
// erasure begins unless the phase is idle, when the child is empty, and no copy begins during an
// erasure. Restarting the copy instead would let frequent erasures keep a large shard from ever
// being split.

// awaitErasures waits for the erasures that have not ended now, or only for those that have begun.
func (s *Splitter) awaitErasures(ctx context.Context, w *job.Work, onlyBegun bool) error {
	begun := s.Jobs().Begun()
	all, err := s.Jobs().List()
	if err != nil {
		return err
	}
	for _, r := range all {
		if r.Kind != job.Erase || r.State.Ended() || onlyBegun && !slices.Contains(begun, r.ID) {
			continue
		}
		w.Say("waiting for job %s to end", r.ID)
		if _, err := s.Jobs().Wait(ctx, r.ID); err != nil {
			return err
		}
	}
	return nil
}
