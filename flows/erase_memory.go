package flows

import (
	"errors"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// ERASE USER rewrites or deletes the documents of runs, even of those that are in memory. The next
// write of such a run then has a conflict. That must not restart the shard as other conflicts do,
// since the calls of all its owners would be repeated. markInMemory has marked the run before, so
// it is stored without the erased id, and may overwrite the erasure's document.

// errRedo says that nothing was written, and that the writes have to be computed again.
var errRedo = errors.New("an erasure has changed the document of a run")

// writeRuns commits the writes that store runs. It may return errRedo.
func (t *stream) writeRuns(writes []writeset.Write, runs ...*run) (clock.Seq, error) {
	return t.writeOrRedo(writes, func() (changed bool) {
		v := t.DB.View()
		defer v.Release()
		for _, r := range runs {
			seq, err := catalog.KeptOpenRuns.On(t.id).Seq(t.DB, v, r.ID)
			if err != nil {
				return false // the conflict restarts the shard
			}
			t.mu.Lock()
			if len(r.erased) > 0 && seq != r.kept {
				r.kept, r.removed, changed = seq, seq == 0, true
			}
			t.mu.Unlock()
		}
		return changed
	})
}

// applyErasures gives a run the values that it would have after a restart. It is called by the
// run's worker between steps.
func (t *stream) applyErasures(r *run) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r.applied == len(r.erased) {
		return
	}
	c, before := t.redacted(r), r.Size()
	r.Event.New, r.Event.Old, r.Event.About = c.Event.New, c.Event.Old, c.Event.About
	r.Outputs, r.Loops, r.Erased, r.applied = c.Outputs, c.Loops, c.Erased, len(r.erased)
	t.resize(r, r.Size()-before)
}
