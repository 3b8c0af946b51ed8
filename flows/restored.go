package flows

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/feed"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// A restore writes the documents of runs under new ids, before their flow's definition; see
// core/backup/flow_runs_restore.go.

// RunBuilder returns a function that makes the document of the run which a change in a backup
// starts, or nil if it starts none. The function also gets the shard that made the change, and the
// depth, writer and payer of its request. RunBuilder is called by the engine during a restore.
func (s *Service) RunBuilder(ctx context.Context, definition json.RawMessage) (
	func(*feed.Change, ident.ShardID, int, ident.UserID, ident.UserID) (json.RawMessage, error),
	error,
) {
	p := &events{stream: &stream{shard: &shard{Service: s}, ctx: ctx}, flow: new(Flow),
		conditions: make(map[*Version]*ddl.Table)}
	return func(c *feed.Change, in ident.ShardID, depth int, writer, payer ident.UserID) (
		json.RawMessage, error,
	) {
		p.stream.id, p.restored = in, &restoredChange{depth, writer, payer}
		r, err := p.runOf(c)
		if r == nil {
			return nil, err
		}
		return json.Marshal(r)
	}, json.Unmarshal(definition, p.flow)
}

// restoredChange replaces the record of the request that made a change in a backup.
type restoredChange struct {
	depth         int
	writer, payer ident.UserID
}

// skipsBacklog reports whether the flow's last replay was FROM 'now'.
func (f *Flow) skipsBacklog() bool { return f.Replay > 0 && f.Begun == f.ReplayedAt }

// discards reports whether r is the untried run of a restored change that the flow now skips.
func (f *Flow) discards(r *run) bool { return f.skipsBacklog() && r.Untried() }

// lostInRestore reports whether a step's writes were restored, but no rows that it returned.
func (r *run) lostInRestore(key string) bool {
	return r.wroteBeforeRestore(key) && r.restoredResult(key) == nil
}

// restoredResult returns the rows of a restored write, or nil if they are not available.
func (r *run) restoredResult(key string) *exec.Result {
	text, seq, ok := r.WriteResult(key)
	if !ok || !r.wroteBeforeRestore(key) {
		return nil
	}
	a, err := commit.RecordedAnswer([]byte(text), seq)
	if err != nil || a.Rows == nil || a.Dropped {
		return nil // a step that needs them fails with errResultLost
	}
	return &exec.Result{Columns: a.Columns, Rows: a.Rows}
}

// originalID returns the id that steps and other services know the run by.
func (r *run) originalID() string {
	if r.Tool != nil {
		return cmp.Or(r.Tool.ID, r.ID)
	}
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

var errResultLost = errStuck("the write was made just before the backup that the run was " +
	"restored from, and the rows that it returned are not in the backup")

// lostColumn is the only column of a result whose columns are unknown.
const lostColumn = "*"

// lostResult returns the result of a statement for which lostInRestore is true.
func lostResult(sql string) record {
	if upper := strings.ToUpper(sql); strings.Contains(upper, "RETURNING") ||
		strings.Contains(upper, "CALL") || strings.Contains(upper, "COPY") {
		return record{lostColumn: flowrun.DroppedCell(string(errResultLost))}
	}
	return nil
}

// restoredChild returns a child that had ended in the backup, which stores its result among the
// outputs of its parent. It returns nil if there is none.
func (r *run) restoredChild(id string) *run {
	for _, state := range []flowrun.State{flowrun.Completed, flowrun.Cancelled} {
		if out, ok := r.Outputs[flowrun.ChildOutput(id, state)]; ok {
			return &run{Run: flowrun.Run{ID: id, State: state, Steps: []flowrun.FinishedStep{{}},
				Outputs: map[string]record{"": out}}}
		}
	}
	return nil
}

// expectRestored sets alarms for the runs that a new flow has come back with, and for those that
// a flow discards.
func (sh *shard) expectRestored(f *Flow, isNew bool) error {
	if !f.RestoredRuns || !isNew && !f.skipsBacklog() {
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
			if err == nil && r.State != flowrun.Page && sh.has(&r) &&
				(isNew && r.State != flowrun.Failed || f.discards(&r)) {
				sh.stream(f.ID).expect(&r)
			}
			return err
		})
}

// restoreGrace is how long a restored run is kept without its flow, which the restore writes last.
const restoreGrace = time.Hour

// awaitsFlow reports whether a document belongs to a restore that may still be running.
func (s *Service) awaitsFlow(decode func(any) error) bool {
	var r struct{ Restored *flowrun.Restored }
	return decode(&r) == nil && r.Restored != nil && s.Now().Sub(r.Restored.At) < restoreGrace
}
