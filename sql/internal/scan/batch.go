package scan

import "github.com/kalamdb/kalamdb-go/commons/value"

// Batch is consecutive cold rows, column by column. It is valid until the cursor moves.
type Batch struct {
	Len    int
	cursor *Cursor
	from   int
}

// TakeBatch skips the rows that were read together with the current one and follow it, and returns
// them. There may be none. No filter has been applied to them, and the scan must need no other
// columns than the table's own.
func (c *Cursor) TakeBatch() Batch {
	if c.batch == nil || c.batch.Schema != c.spec.Table.Def.Version || c.spec.system ||
		c.source != c.owner {
		return Batch{}
	}
	b := Batch{Len: len(c.batch.Seqs) - c.at, cursor: c, from: c.at}
	c.at += b.Len
	c.frame.RowsRead += int64(b.Len)
	c.frame.Poll()
	return b
}

// Column returns the values for a register that the scan needs.
func (b Batch) Column(reg int) []value.Value {
	return b.cursor.batch.Columns[reg-b.cursor.spec.Table.First()][b.from:][:b.Len]
}

// Load writes a row into the registers.
func (b Batch) Load(i int) {
	for _, column := range b.cursor.spec.all {
		b.cursor.regs[column] = b.cursor.batch.Columns[column][b.from+i]
	}
}
