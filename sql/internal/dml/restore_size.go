package dml

import (
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// estimateUndo adds the cost of undoing a write to the result, and errs on the high side. old is
// the row that the write replaces, or nil, and memory is the write's own.
func (w *writer) estimateUndo(write *writeset.Write, old []value.Value, memory int) {
	const changeOverhead = 600 // of the change with its origin, and of its reversal
	bytes := max(len(write.Payload), expr.SizeOf(old)) + write.RemovedTextBytes +
		write.RepeatedKeyBytes + len(write.PK)*(1+len(w.def.Indexes))
	copies := 2 // the old version, and its payload
	if w.links != nil {
		copies += 1 + 2*(len(w.links.Parents)+len(w.links.Children))
	}
	w.res.Undo.Add(labels.UndoReport{Rows: 1, Bytes: bytes, MemoryLimit: w.x.Limits.Memory,
		Memory: memory + changeOverhead + copies*bytes + len(w.def.Indexes)*entryOverhead})
}
