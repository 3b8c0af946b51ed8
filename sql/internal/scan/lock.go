package scan

import "github.com/kalamdb/kalamdb-go/internal/records/keysize"

// LockRow locks the current row for Env.LockRow once it has passed the filters, and reports
// whether the statement may use it.
func (c *Cursor) LockRow() bool { return c.lockKey == nil || c.lockCurrentRow() }

func (c *Cursor) lockCurrentRow() bool {
	pk := c.lockKey
	c.lockKey = nil
	locked, err := c.frame.Env.LockRow(c.spec.Table.Stored(), c.owner.Owner, pk, c.lockSeq)
	if c.frame.Fail(err); locked {
		c.chargeLock(pk)
	}
	return locked && err == nil
}

// chargeLock charges the two copies that a lock keeps of a long key. The transaction takes them
// over only when the statement has ended.
func (c *Cursor) chargeLock(pk []byte) {
	if len(pk) > keysize.Short {
		c.frame.Grow(2 * len(pk))
	}
}

// awaitKey calls Env.AwaitKey if a span is a single key of a row that the statement would lock.
func (c *Cursor) awaitKey(s Span) {
	await, index := c.frame.Env.AwaitKey, c.spec.Index
	if await != nil && s.Whole && (c.spec.locks || c.source.Changed) &&
		(index == nil || index.Unique) {
		c.frame.Fail(await(c.spec.Table.Stored(), c.owner.Owner, index, s.Lo))
	}
}
