package scan

// LockRow locks the current row for Env.LockRow once it has passed the filters, and reports
// whether the statement may use it.
func (c *Cursor) LockRow() bool { return c.lockKey == nil || c.lockCurrentRow() }

func (c *Cursor) lockCurrentRow() bool {
	pk := c.lockKey
	c.lockKey = nil
	locked, err := c.frame.Env.LockRow(c.spec.Table.Stored(), c.owner.Owner, pk, c.lockSeq)
	c.frame.Fail(err)
	return locked && err == nil
}
