package flows

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/feed"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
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
	// Pending is set if the backup had no document, and the restore made the run from its change.
	Pending bool `json:"pending,omitempty"`
	// Labels is set if each of the run's restores brought back the history and its labels.
	Labels bool `json:"labels,omitempty"`
}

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
func (f *Flow) discards(r *run) bool {
	return f.skipsBacklog() && r.Restored != nil && r.Restored.Pending &&
		r.Step == 0 && r.Attempts == 0 && r.Since.IsZero()
}

// resultPrefix and a step's key name the output with the recorded result of a restored write.
const resultPrefix = "RESULT/"

// lostInRestore reports whether a step's writes were restored, but no rows that it returned.
func (r *run) lostInRestore(key string) bool {
	return r.wroteBeforeRestore(key) && r.restoredResult(key) == nil
}

// restoredResult returns the rows of a restored write, or nil if they are not available.
func (r *run) restoredResult(key string) *exec.Result {
	if !r.wroteBeforeRestore(key) {
		return nil
	}
	stored := r.Outputs[resultPrefix+key]
	_, text, ofText := stored["v1"].decoded()
	_, digits, _ := stored["seq"].decoded()
	seq, ofSeq := strconv.ParseInt(digits, 10, 64)
	a, err := commit.RecordedAnswer([]byte(text), clock.Seq(seq))
	if cmp.Or(ofText, ofSeq, err) != nil || a.Rows == nil || a.Dropped {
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

var errResultLost = errStuck{"the write was made just before the backup that the run was " +
	"restored from, and the rows that it returned are not in the backup"}

// lostColumn is the only column of a result whose columns are unknown.
const lostColumn = "*"

// lostResult returns the result of a statement for which lostInRestore is true.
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
			if err == nil && r.State != loopPage && sh.has(&r) &&
				(isNew && r.State != Failed || f.discards(&r)) {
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
