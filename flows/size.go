package flows

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// A run's document must fit in one command. Storage engines and the Raft log have different limits
// for that, so the write itself is the test: PAYLOAD_TOO_LARGE means that nothing was written, and
// fails that run only. maxRunBytes is the limit that applies everywhere.

const (
	maxRunBytes   = 64 << 20 // of the values of one run
	largeValue    = 4096     // bytes from which an unused column is left out of a run
	droppedValue  = 256      // bytes from which a run that can't be stored loses a value
	maxErrorBytes = 4096
)

// The Raft log holds 64 MiB that are not applied yet. Writes that come close to that are not
// refused, but time out and block the shard's other writes.
const (
	maxClusterWrite = 24 << 20
	largeWrite      = 1 << 20
)

// admitWrite refuses a write that is too large for a cluster, and lets one large write of a shard's
// flows proceed at a time. The caller calls release after the write.
func (sh *shard) admitWrite(writes []writeset.Write) (release func(), err error) {
	size := 0
	for i := range writes {
		size += len(writes[i].Payload)
	}
	if _, standalone := sh.Log.(*replica.Local); standalone || size < largeWrite {
		return func() {}, nil
	}
	if size > maxClusterWrite {
		return nil, fault.New(fault.PayloadTooLarge, "a run of %d bytes is over the limit of %d in a "+
			"cluster; read large values by key in the statement that needs them", size, maxClusterWrite)
	}
	select {
	case sh.writingLarge <- struct{}{}:
		return func() { <-sh.writingLarge }, nil
	case <-sh.ctx.Done():
		return nil, sh.ctx.Err()
	}
}

// errTooLarge fails a run whose values take more than maxRunBytes, or than one command holds.
func errTooLarge(bytes int) error {
	return errStuck(fmt.Sprintf("the run is too large to be stored: its row and the results of "+
		"its steps take %d bytes, and the limit is %d (%d as JSON in a cluster) or the largest "+
		"write that the storage accepts; read large values by key in the statement that needs them",
		bytes, maxRunBytes, maxClusterWrite))
}

// dropUnusedColumns drops the large values of NEW and OLD that no step can refer to. It looks
// for any of the column's names anywhere in the text, so it may keep too much but never too little.
func (r *run) dropUnusedColumns(source *ddl.Table) {
	unused := func(column string, c cell) bool {
		return c.Text != nil && (len(*c.Text) > largeValue || r.of.DropTexts && isText(c)) &&
			!slices.ContainsFunc(r.of.Steps, func(s ast.FlowStep) bool {
				text := strings.ToLower(strings.Join(queriesOf(&s), " "))
				return s.Program || slices.ContainsFunc(columnHistory(source, column),
					func(name string) bool { return strings.Contains(text, name) })
			})
	}
	for _, row := range []record{r.Event.New, r.Event.Old} {
		for column, c := range row {
			if unused(column, c) { // the run may yet move to another version; see stream.release
				row[column] = flowrun.DroppedCell("the version of the flow that began the run did not use it")
			}
		}
	}
}

// dropLargeValues makes a run small enough to be stored. Unless it has completed, it becomes a dead
// letter; RETRY FLOW RUN helps if the remaining steps use none of the dropped values. If the run is
// in memory, the lock of its stream must be held.
func (s *Service) dropLargeValues(r *run) {
	if !r.State.Ended() {
		r.fail(s.Now(), errTooLarge(r.Size()))
	}
	r.MapValues(func(c cell) cell {
		if c.Text != nil && len(*c.Text) > droppedValue {
			return flowrun.DroppedCell("the run was too large")
		}
		return c
	})
	r.shrunk = true
}

// dropFinishedValues reduces a completed run to what system.flow_steps shows of it, and the result
// that its parent waits for.
func (r *run) dropFinishedValues() {
	if r.Event.New != nil || r.Event.Old != nil {
		r.Event.About = nil // the label of the change
	}
	r.Event.New, r.Event.Old = nil, nil
	r.DropConversations()
	r.Redact(flowrun.Redaction{ParentEnded: r.parentEnded})
	outcome := r.Outcome()
	r.MapValues(shownCell)
	if r.Parent != "" && r.Tool == nil && len(r.Steps) > 0 {
		r.Outputs[r.Steps[len(r.Steps)-1].Name] = outcome
	}
}
