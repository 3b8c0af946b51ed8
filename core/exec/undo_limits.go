package exec

import (
	"context"
	"strings"
	"sync"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/internal/request/transaction"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// warnOfUndo adds a warning to report if UNDO CHANGES may be unable to revert a labelled write.
func (r *run) warnOfUndo(report *labels.UndoReport, writes *writeset.Set, o *row.Origin) {
	if o == nil || o.Label == "" || o.Kind == row.ByUndo {
		return
	}
	for one := range writes.All() {
		switch {
		case o.Kind == row.ByDefiner:
			report.Warnings = []string{labels.CannotUndo + "it includes writes with a definer's rights; " +
				"create the procedure with SQL SECURITY INVOKER, or give its calls a label of their own"}
			return
		case one.Table.History == 0:
			report.Warnings = []string{labels.CannotUndo + "table " + one.Table.FullName() + " has no " +
				"HISTORY; for later changes, a dba can run ALTER TABLE ... SET (HISTORY = '30d')"}
			return
		}
	}
	total := r.x.labelSizes.get(labels.Prefix(r.id.User(), o.Label))
	total.Add(*report)
	if report.Warnings == nil && r.isTooLargeToUndo(&total) {
		report.Warnings = []string{"this label's changes may be too large to undo at once; use a new " +
			"label for further ones, and if UNDO CHANGES fails, " + restoreInParts}
	}
}

// countForUndo adds a successful statement's size to the total for its label, the name by which
// UNDO CHANGES selects writes. A rollback does not subtract it.
func (r *run) countForUndo(report labels.UndoReport) {
	if r.req.Label != "" && !r.req.DryRun && report.Rows > 0 {
		r.x.labelSizes.add(labels.Prefix(r.id.User(), r.req.Label), report)
	}
}

// labelSizes estimates, for the labels of recent writes on this node, how much UNDO CHANGES would
// have to revert. The totals serve only a warning, so they are not stored. Keys are labels.Prefix.
type labelSizes struct {
	mu     sync.Mutex
	totals *simplelru.LRU[string, labels.UndoReport]
}

func newLabelSizes() *labelSizes {
	const maxLabels = 10_000
	totals, _ := simplelru.NewLRU[string, labels.UndoReport](maxLabels, nil) // needs only size > 0
	return &labelSizes{totals: totals}
}

func (s *labelSizes) get(key string) labels.UndoReport {
	s.mu.Lock()
	defer s.mu.Unlock()
	total, _ := s.totals.Peek(key)
	return total
}

func (s *labelSizes) add(key string, more labels.UndoReport) {
	s.mu.Lock()
	defer s.mu.Unlock()
	total, _ := s.totals.Peek(key)
	total.Add(more)
	s.totals.Add(key, total)
}

func (s *labelSizes) forget(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.totals.Remove(key)
}

const restoreInParts = "restore the rows in parts from SELECT ... AS OF TIMESTAMP"

// isTooLargeToUndo reports whether an undo may fail for its size. It uses the limits of a
// transaction, which apply to a dry run and approximate those of the log and the store.
func (r *run) isTooLargeToUndo(report *labels.UndoReport) bool {
	const reserveShare = 8 // large statements can't use the last eighth of the memory budget
	most, planning := r.x.transactions.Limits.Size, int64(report.Memory)
	if report.Rows > most.Rows || report.Bytes > most.Bytes || planning > report.MemoryLimit {
		return true
	}
	needed := planning + transaction.CommitSize(report.Rows, report.Bytes)
	return needed > memory.Allowance && needed > r.memory.Limit()/reserveShare*(reserveShare-1)
}

// undo runs UNDO CHANGES. If that is too large, it replaces the error's usual advice to split the
// write, which an undo can't follow.
func (r *run) undo(ctx context.Context, emit Sink) error {
	answered := false
	err := r.write(ctx, func(res *Result) error {
		answered = true
		if n, ok := r.st.Node.(*ast.UndoChanges); ok && r.session.Tx == nil {
			r.x.labelSizes.forget(labels.Prefix(r.id.User(), n.Label))
		}
		return emit(res)
	})
	if answered || !fault.Is(err, fault.PayloadTooLarge) && !fault.Is(err, fault.ResultTooLarge) {
		return err
	}
	advice := "raise that limit, or " + restoreInParts
	if r.session.Tx != nil {
		advice = "run the undo outside a transaction or dry run, or " + restoreInParts
	}
	cause, _, _ := strings.Cut(fault.From(err).Message, "; ")
	return fault.New(fault.CodeOf(err), "%s; %s", cause, advice)
}
