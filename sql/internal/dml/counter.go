package dml

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
)

// countBlock holds the values that a statement has reserved from a counter. An INSERT reserves
// one for each of its remaining rows when it first needs any, so its values are consecutive
// whatever other statements do meanwhile.
type countBlock struct {
	next, left uint64
	rows       int    // that the statement has yet to insert, including the current one
	generated  uint64 // the last value given out
}

// openCounter makes an upsert wait for its shard now. A plan that did not wait may be discarded,
// together with the values that it has taken.
func (w *writer) openCounter() error {
	if w.counter < 0 || !w.res.Resolves || w.def.Kind == ddl.TemporaryTable {
		return nil
	}
	return w.requireCurrent()
}

// nextCount returns the counter's value for the current row.
func (w *writer) nextCount() (_ value.Value, err error) {
	b, counters := &w.block, w.x.Env.Counters
	if counters == nil {
		return value.Value{}, fault.New(fault.Unsupported,
			"AUTO_INCREMENT counters are not available here; give the column a value")
	}
	if b.left == 0 {
		n := uint64(max(b.rows, 1))
		if b.next, err = counters.Reserve(w.x.Ctx, w.def, w.source.Owner, n); err != nil {
			return value.Value{}, err
		}
		b.left = n
	}
	b.generated = b.next
	b.next, b.left = b.next+1, b.left-1
	return value.NewUint(value.Uint64, b.generated), nil
}

// asksForCount reports whether a value that an INSERT gives the column that counts stands for
// the next one, as NULL and 0 do in MySQL.
func (w *writer) asksForCount(v value.Value) bool {
	if v.IsNull() {
		return true
	}
	env := w.x.Env
	if env.KeepsAuthors() || env.MySQL != nil && env.MySQL.NoAutoValueOnZero {
		return false // rows that are brought back keep their ids
	}
	v, err := w.def.Columns[w.counter].Assign(v)
	return err == nil && v.Uint() == 0
}

// noteCount returns the value that a write gives the column that counts, or 0 if it leaves the
// column unchanged or is not positive. Later rows get higher values.
func (w *writer) noteCount(old, next []value.Value) (count uint64, generated bool) {
	if w.counter < 0 || next == nil || old != nil && old[w.counter] == next[w.counter] {
		return 0, false
	}
	b := &w.block
	if count = ddl.CountOf(next[w.counter]); count == 0 {
		return 0, false
	}
	if counters := w.x.Env.Counters; counters != nil {
		counters.Observe(w.def, w.source.Owner, count)
	}
	if count == b.generated {
		return count, true
	}
	if count >= b.next {
		b.left -= min(b.left, count-b.next+1)
		b.next = count + 1
	}
	return count, false
}

// insertCountedQuery is insertQuery for a table with a counter, which needs the number of rows
// before the first is inserted.
func (in *inserter) insertCountedQuery() error {
	var all []value.Value
	rows := in.query.New(in.x)
	for rows.Open(); rows.Next(); in.block.rows++ {
		for i, eval := range in.outputs {
			in.given[i] = eval(&in.x.Frame)
		}
		all = append(all, in.given...)
		in.x.Grow(2 * expr.SizeOf(in.given))
	}
	for range in.block.rows {
		all = all[copy(in.given, all):]
		if err := in.insertGiven(); err != nil {
			return err
		}
	}
	return nil
}
