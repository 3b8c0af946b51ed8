package temporary

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Tables may hold their memory for days, so they get only a part of the node's budget.
const (
	sessionShare = 8
	nodeShare    = 4
)

// Estimates of memory, apart from keys and values.
const (
	rowBytes    = 300
	entryBytes  = 120
	columnBytes = 500
	undoBytes   = 64
)

func sizeOfDefinition(t *ddl.Table) int64 {
	return int64(len(t.Columns))*columnBytes + 2*int64(len(ddl.ShowCreate(t)))
}

func (t *table) rowOverhead() int64 { return rowBytes + int64(len(t.def.Indexes))*entryBytes }

func (t *table) size() int64 {
	saved, savedBytes := t.rows.Saved()
	return t.definitionBytes + int64(t.rows.Len()+saved)*t.rowOverhead() +
		int64(t.rows.Bytes()+savedBytes)
}

// growth estimates what a write adds to the size. A delete counts as nothing, so that it is
// possible in a full table.
func (t *table) growth(w *writeset.Write, keepsOld bool) int64 {
	if w.Op == row.Delete {
		return 0
	}
	if old := t.rows.Lookup(t.def.ID, "", w.PK); old != nil && !keepsOld {
		return sizeOfValues(w) - sizeOfValues(old)
	}
	return t.rowOverhead() + sizeOfValues(w)
}

func sizeOfValues(w *writeset.Write) int64 {
	n := len(w.PK) + len(w.Payload)
	for _, e := range w.Entries {
		n += len(e.Columns)
	}
	return int64(n)
}

// charge raises the session's charge to n bytes, unless that exceeds a limit.
func (ts *Tables) charge(n int64) (err error) {
	more, limit := n-ts.bytes, ts.memory.Limit()
	if more <= 0 {
		return nil
	}
	switch all := ts.pool.bytes.Add(more); {
	case n > limit/sessionShare:
		err = full("this connection", limit/sessionShare, "an eighth")
	case all > limit/nodeShare:
		err = full("all connections", limit/nodeShare, "a quarter")
	default:
		err = ts.memory.Resize(n)
	}
	if err != nil {
		ts.pool.bytes.Add(-more)
		return err
	}
	ts.bytes = n
	return nil
}

func full(whose string, bytes int64, share string) error {
	return fault.New(fault.PayloadTooLarge, "the temporary tables of %s would take more than %d "+
		"bytes, which is %s of limits.memory; drop some, or use a permanent table", whose, bytes, share).
		WithMySQL(fault.MySQLTableFull)
}

// settle sets the charge to what the tables take now.
func (ts *Tables) settle() {
	n := int64(len(ts.undo)) * undoBytes
	for _, t := range ts.byID {
		n += t.size()
	}
	ts.pool.bytes.Add(n - ts.bytes)
	ts.memory.Set(n)
	ts.bytes = n
}
