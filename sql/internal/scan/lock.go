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

// awaitKey calls Env.AwaitKey if a span is a single key of a row that the statement would lock.
func (c *Cursor) awaitKey(s Span) {
	await, index := c.frame.Env.AwaitKey, c.spec.Index
	if await != nil && s.Whole && (c.spec.locks || c.source.Changed) &&
		(index == nil || index.Unique) {
		c.frame.Fail(await(c.spec.Table.Stored(), c.owner.Owner, index, s.Lo))
	}
}
