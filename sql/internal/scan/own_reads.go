package scan

import (
	"bytes"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/records/readset"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// This file records reads in Env.OwnReads. A span is recorded when the scan leaves it, and only as
// far as it was read, so that MAX(seq) or LIMIT 1 depends on one end of an index.

// spanProgress is how far a cursor has come in a span that it has yet to record.
type spanProgress uint8

const (
	notRecording spanProgress = iota
	spanBegun
	spanHasRow    // a row of it has been loaded
	spanValidated // it is in Env.Validated already; see leaveValidatedSpan
)

// HasOneOwner reports whether the source is one user's or group's rows, in the execution's view.
func (s *Source) HasOneOwner() bool {
	def := s.Table.Def
	return s.Owner != "" && def.Bare == nil && def.Kind != ddl.SystemTable && s.others == nil
}

func (s *Source) recordsOwnReads() bool {
	own := s.env.OwnReads
	return own != nil && (s.FeedsWrite || own.Ranges && (s.Changed || s.Table.Locked)) &&
		!s.env.ValidatesReads && s.HasOneOwner()
}

func (s *Source) ownTarget() readset.Target {
	return s.target(s.Table.Stored().ShardIn(s.env.Layout(), s.Owner), s.Owner)
}

// leaveSpan records the current span. It must be called before the cursor's iterators move on.
func (c *Cursor) leaveSpan() {
	if c.progress == notRecording {
		return
	}
	if c.progress == spanValidated {
		c.leaveValidatedSpan()
		return
	}
	hasRow := c.progress == spanHasRow
	c.progress = notRecording
	span := c.readSpan(c.span)
	read := span
	switch {
	case c.span.Whole && hasRow && !c.owner.FeedsWrite && (c.spec.Index == nil || c.spec.Index.Unique):
		return // the row itself is locked and checked
	case !hasRow || !c.isOnStoredRow():
	case c.spec.Reverse:
		read.Lo = c.storedKey()
	default:
		if after := append(slices.Clip(c.storedKey()), 0); len(read.Hi) == 0 ||
			bytes.Compare(after, read.Hi) < 0 {
			read.Hi = after
		}
	}
	c.addOwnRead(span, read, hasRow)
}

// isOnStoredRow reports whether storedKey is the last key that the scan has examined.
func (c *Cursor) isOnStoredRow() bool {
	return c.open && c.batch == nil && !(c.overlaid && c.ended) && c.frame.Err() == nil &&
		(c.mode == byRange || c.mode == byEntries || c.mode == byIndex)
}

func (c *Cursor) addOwnRead(searched, read readset.Span, hasRow bool) {
	s := c.owner
	own, target := s.env.OwnReads, s.ownTarget()
	read.Scanned = true
	own.Add(target, read)
	if s.ReadsTarget || hasRow && (s.Changed || s.Table.Locked) {
		own.Exclusive.Add(target, searched)
	}
}
