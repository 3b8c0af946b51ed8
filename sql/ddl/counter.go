package ddl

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
