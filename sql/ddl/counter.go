package ddl

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

// FuncCounter is the default of a column whose AUTO_INCREMENT counts 1, 2, 3 for each owner. It
// cannot be written in a DEFAULT clause.
const FuncCounter Func = "AUTO_INCREMENT"

// Counts reports whether the column gets its values from the table's counter.
func (c *Column) Counts() bool { return c.Default != nil && c.Default.Func == FuncCounter }

// Counter returns the position of the column that counts, or -1 if there is none.
func (t *Table) Counter() int {
	for i := range t.Columns {
		if t.Columns[i].Counts() {
			return i
		}
	}
	return -1
}

// CountOf returns a value of the column that counts as a value of the counter: 0 if it is NULL or
// negative.
func CountOf(v value.Value) uint64 {
	if v.IsNull() || slices.Contains(wider[0], v.Kind()) && v.Int() < 0 {
		return 0
	}
	return v.Uint()
}

// NoCounterWarning is the warning for the option AUTO_INCREMENT of a table without a counter.
const NoCounterWarning = "AUTO_INCREMENT is accepted for compatibility and has no effect"

// SetCounter is ALTER TABLE ... AUTO_INCREMENT = n. Counters that are higher do not go down.
type SetCounter struct{ Start uint64 }

func (set *SetCounter) apply(a *alteration) error {
	a.acted = a.acted || a.t.CounterStart != set.Start
	a.t.CounterStart = set.Start
	return nil
}

// AutoIncrementDefault returns the default of a column that is declared AUTO_INCREMENT. A column
// of 64 bits gets snowflake ids unless its table turns out to have the defaults of MySQL.
func AutoIncrementDefault(t Type) *Default {
	if t.Kind != value.Int64 && t.Kind != value.Uint64 {
		return FuncDefault(FuncCounter)
	}
	d := FuncDefault(FuncSnowflake)
	d.Undecided = true
	return d
}

// DecideAutoIncrement chooses between counters and snowflake ids for the columns whose default
// came from [AutoIncrementDefault]. As in MySQL, a column that counts becomes NOT NULL.
func (t *Table) DecideAutoIncrement() {
	for i := range t.Columns {
		c := &t.Columns[i]
		switch {
		case c.Default == nil || !c.Default.Undecided:
		case t.MySQL:
			c.Default = FuncDefault(FuncCounter)
		default:
			c.Default = FuncDefault(FuncSnowflake)
		}
		c.NotNull = c.NotNull || c.Counts()
	}
}

// CounterIndex returns the index whose last entry has the highest value of the column that
// counts. ok is false if there is none.
//
// REQUIRES: t has a counter.
func (t *Table) CounterIndex() (id ident.IndexID, ok bool) {
	return t.indexStartingWith([]int{t.Counter()})
}

func (t *Table) validateCounter() error {
	first := t.Counter()
	if first < 0 {
		return nil
	}
	if slices.ContainsFunc(t.Columns[first+1:], func(c Column) bool { return c.Counts() }) {
		return t.invalid(fault.InvalidSQL, "has more than one AUTO_INCREMENT column; keep one")
	}
	if _, ok := t.CounterIndex(); !ok {
		return t.invalid(fault.InvalidSQL, "has AUTO_INCREMENT on column %s, which must then be the "+
			"first column of the primary key or of an ascending index", t.Columns[first].Name)
	}
	return nil
}

// isInteger reports whether k is a signed or unsigned integer kind.
func isInteger(k value.Kind) bool {
	return slices.Contains(wider[0], k) || slices.Contains(wider[1], k)
}
