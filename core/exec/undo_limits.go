package exec

import (
	"context"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/internal/request/transaction"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// warnOfUndo adds a warning to the report of a labelled write that an undo can't take back.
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
	if report.Warnings == nil && r.isTooLargeToUndo(report) {
		report.Warnings = []string{"this change may be too large to undo at once; if UNDO CHANGES " +
			"fails, " + restoreInParts}
	}
}

const restoreInParts = "restore the rows in parts from SELECT ... AS OF TIMESTAMP"

// isTooLargeToUndo reports whether an undo may fail for its size. The limits of a transaction apply
// to its dry run, and stand in for those of the log and the store.
func (r *run) isTooLargeToUndo(report *labels.UndoReport) bool {
	const reserveShare = 8 // the part of the memory budget that large statements can't use
	most, planning := r.x.transactions.Limits.Size, int64(report.Memory)
	if report.Rows > most.Rows || report.Bytes > most.Bytes || planning > report.MemoryLimit {
		return true
	}
	needed := planning + transaction.CommitSize(report.Rows, report.Bytes)
	return needed > memory.Allowance && needed > r.memory.Limit()/reserveShare*(reserveShare-1)
}

// undo runs UNDO CHANGES. It replaces the usual advice for a large write, which is to split it.
func (r *run) undo(ctx context.Context, emit Sink) error {
	answered := false
	err := r.write(ctx, func(res *Result) error {
		answered = true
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
