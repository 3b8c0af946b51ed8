package flows

import (
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// A restore writes the documents of runs under new ids, before their flow's definition; see
// core/backup/flow_runs_restore.go.

// restoredRun is what a restore adds to a run's document.
type restoredRun struct {
	ID string    `json:"id"` // that the run had before its first restore
	At time.Time `json:"at"`
	// Written has the sorted keys of steps whose writes are in the backup, although the document may
	// be from before them. The request ids that would recognize those writes are not restored.
	Written []string `json:"written,omitempty"`
}

// originalID returns the id that steps and other services know the run by.
func (r *run) originalID() string {
	if r.Restored != nil {
		return r.Restored.ID
	}
	return r.ID
}

// wroteBeforeRestore reports whether the backup that the run came from has the writes of a step.
func (r *run) wroteBeforeRestore(key string) bool {
	if r.Restored == nil {
		return false
	}
	_, found := slices.BinarySearch(r.Restored.Written, key)
	return found
}

// endedBeforeRestore reports whether a run was already a dead letter in its backup.
func (r *run) endedBeforeRestore() bool {
	return r.Restored != nil && r.Ended.Before(r.Restored.At)
}

var errResultLost = errStuck{"the write was made just before the backup that the run was " +
	"restored from, and the rows that it returned are not in the backup"}

// lostColumn is the only column of a result whose columns are unknown.
const lostColumn = "*"

// lostResult returns the result of a statement for which wroteBeforeRestore is true.
func lostResult(sql string) record {
	if upper := strings.ToUpper(sql); strings.Contains(upper, "RETURNING") ||
		strings.Contains(upper, "CALL") {
		return record{lostColumn: droppedCell(errResultLost.why)}
	}
	return nil
}

// restoredChild returns a child that had ended in the backup, which stores its result among the
// outputs of its parent. It returns nil if there is none.
func (r *run) restoredChild(id string) *run {
	hash := id[strings.LastIndexByte(id, '-')+1:]
	for _, state := range []State{Completed, Cancelled} {
		if out, ok := r.Outputs[string(state)+"/"+hash]; ok {
			return &run{ID: id, State: state, Steps: []done{{}}, Outputs: map[string]record{"": out}}
		}
	}
	return nil
}

// expectRestored sets alarms for the runs that a flow has come back with.
func (sh *shard) expectRestored(f *Flow) error {
	if !f.RestoredRuns {
		return nil
	}
	if err := sh.Log.Barrier(sh.ctx, sh.id); err != nil {
		return err
	}
	v := sh.DB.View()
	defer v.Release()
	lo, hi := runNames(f.ID)
	return catalog.KeptOpenRuns.On(sh.id).Between(sh.DB, v, lo, hi, false,
		func(_ string, _ clock.Seq, decode func(any) error) error {
			var r run
			err := decode(&r)
			if err == nil && r.State != Failed && r.State != loopPage && sh.has(&r) {
				sh.stream(f.ID).expect(&r)
			}
			return err
		})
}

// restoreGrace is how long a restored run is kept without its flow, which the restore writes last.
const restoreGrace = time.Hour

// awaitsFlow reports whether a document belongs to a restore that may still be running.
func (s *Service) awaitsFlow(decode func(any) error) bool {
	var r struct{ Restored *restoredRun }
	return decode(&r) == nil && r.Restored != nil && s.Now().Sub(r.Restored.At) < restoreGrace
}
