package dml

import (
	"bytes"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// changedRow is a row that RETURNING shows.
type changedRow struct {
	pk   []byte        // set if the statement writes the row
	vals []value.Value // with the system columns
}

// noteWritten records a row that the statement writes. Its seq is known only at commit.
func (w *writer) noteWritten(pk []byte, vals []value.Value) {
	if w.Returning == nil {
		return
	}
	all := make([]value.Value, len(w.Table.Columns))
	copy(all, vals[:len(w.def.Columns)])
	all[len(all)-1] = value.NewBool(false) // _deleted
	w.changed = append(w.changed, &changedRow{pk: pk, vals: all})
	w.x.Grow(expr.SizeOf(all))
}

// noteStored records a row as it was read: one that is deleted, or left as it is.
func (w *writer) noteStored(old *storedRow) {
	if w.Returning != nil {
		w.changed = append(w.changed, &changedRow{vals: old.vals})
		w.x.Grow(expr.SizeOf(old.vals))
	}
}

// forget removes a row that the statement wrote and then deleted again.
func (w *writer) forget(pk []byte) {
	w.changed = slices.DeleteFunc(w.changed, func(c *changedRow) bool { return bytes.Equal(c.pk, pk) })
	w.x.TickBytes(len(w.changed))
}

func (s *statement) finishReturning() error {
	t, f := s.targets[0], &s.x.Frame
	if err := f.Env.Rights.CheckTable(t.def, s.x.Sources[t.Table.Number].Owner, false); err != nil {
		return err
	}
	r := &result.Returned{Rows: make([][]value.Value, len(s.changed))}
	for i := 0; i < len(s.changed) && f.Tick(); i++ {
		copy(f.Regs[t.Table.First():], s.changed[i].vals)
		r.Rows[i] = make([]value.Value, len(s.returning))
		for j, eval := range s.returning {
			r.Rows[i][j] = eval(f)
		}
		f.Grow(expr.SizeOf(r.Rows[i]))
	}
	seq := t.Table.First() + len(t.def.Columns)
	for i, out := range s.Returning {
		switch e := out.Expr; {
		case e.Op != expr.OpColumn || s.Kind == rel.Delete:
		case e.Index == seq:
			r.Seq = append(r.Seq, i)
		case e.Index == seq+1:
			r.Updated = append(r.Updated, i)
		}
	}
	if r.Seq != nil || r.Updated != nil {
		r.Written = s.writeNumbers()
	}
	s.res.Returned, s.res.Rows = r, r.Open()
	return f.Err()
}

// writeNumbers returns the position of each changed row among the writes, or -1.
func (s *statement) writeNumbers() []int {
	byKey := make(map[string]int)
	for i, write := range s.set.Writes() {
		if write.Table.ID == s.targets[0].def.ID { // and not of a cascade
			byKey[string(write.PK)] = i + 1
		}
	}
	numbers := make([]int, len(s.changed))
	for i, c := range s.changed {
		numbers[i] = byKey[string(c.pk)] - 1
	}
	return numbers
}
