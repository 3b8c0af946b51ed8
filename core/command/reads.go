package command

import (
	"github.com/kalamdb/kalamdb-go/internal/records/readset"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Unchanged is the operation of a Write that is only a condition: no row of its table and user has
// changed after the seq Expect, among the keys in Payload. It needs the format Release04, and comes
// after all other writes of its command. See docs/format/command.md.
const Unchanged row.Op = 8

// Operations of a Write that order commits which have read the rows of its table and user. They
// change no row, need the format Release04, and are prepared with the other writes.
const (
	// MarkRead records that the command relies on these rows.
	MarkRead row.Op = 9
	// Unread is a condition: no command that was applied after the seq Expect has marked them.
	Unread row.Op = 10
)

func (c *Command) hasReadMarks() bool {
	for i := range c.Writes {
		if op := c.Writes[i].Op; op == MarkRead || op == Unread {
			return true
		}
	}
	return false
}

func (c *Command) hasLargeReads() bool {
	for i := c.FirstUnchanged(); i < len(c.Writes); i++ {
		if readset.IsLarge(c.Writes[i].Payload) {
			return true
		}
	}
	return false
}

// FirstUnchanged returns the position of the first write with the operation Unchanged, or the
// number of writes if there is none.
func (c *Command) FirstUnchanged() int {
	n := len(c.Writes)
	for n > 0 && c.Writes[n-1].Op == Unchanged {
		n--
	}
	return n
}

// OnlyValidates reports whether c has writes, and all of them have the operation Unchanged. Such a
// command leaves nothing in its shard and gets no seq, so it must have no other parts.
func (c *Command) OnlyValidates() bool { return len(c.Writes) > 0 && c.Writes[0].Op == Unchanged }

// hasRemovalMarks reports whether c has a MarkRead or Unread of table 0, which stands for the
// removal of an owner.
func (c *Command) hasRemovalMarks() bool {
	for i := range c.Writes {
		if w := &c.Writes[i]; w.Table == 0 && (w.Op == MarkRead || w.Op == Unread) {
			return true
		}
	}
	return false
}
