package scan

import "github.com/kalamdb/kalamdb-go/sql/internal/expr"

// Counter counts the keys that a scan would read, a few at a time. It locks and records nothing.
// The zero value is ready to use, and it must be closed.
type Counter struct {
	walker keyWalker
	buffer SpanBuffer
	spans  []Span
	owners []*Source
	span   Span // the current one, if open
	begun  int  // spans, over all owners
	keys   int

	started, open bool
}

// Reset makes the next call of Count start again, with the registers at that time.
func (c *Counter) Reset() { c.started, c.open, c.begun, c.keys = false, false, 0, 0 }

// Count returns the number of keys, and stops counting once there are more than limit. Every span
// but an owner's first counts as one more, for its seek.
//
// REQUIRES: spec.Table.Countable(), and the same spec and source in every call.
func (c *Counter) Count(f *expr.Frame, spec *Spec, source *Source, limit int) int {
	if !c.started {
		c.spans, c.owners, c.started = spec.ranges.Spans(f, &c.buffer), source.localOwners(), true
	}
	for c.keys <= limit && f.Tick() {
		switch {
		case c.open:
			c.countKey(f, spec)
		case c.begun == len(c.spans)*len(c.owners):
			return c.keys
		default:
			c.beginSpan(f, spec)
		}
	}
	return c.keys
}

func (c *Counter) beginSpan(f *expr.Frame, spec *Spec) {
	owner, number := c.owners[c.begun/len(c.spans)], c.begun%len(c.spans)
	c.begun++
	if c.span = c.spans[number]; spec.Point && c.span.Whole {
		c.keys++
		return
	}
	c.keys += min(number, 1) + len(owner.pendingIn(spec, c.span))
	c.walker.seek(f, spec, owner, c.span)
	c.open = true
}

func (c *Counter) countKey(f *expr.Frame, spec *Spec) {
	w := &c.walker
	if c.open = w.next(f); !c.open {
		return
	}
	if c.keys++; spec.GroupPrefix > 0 {
		c.span = c.span.after(w.key[:spec.prefixLen(f, w.key, spec.GroupPrefix)], spec.Reverse)
		if c.open = !c.span.isEmpty(); c.open {
			w.seek(f, spec, w.owner, c.span)
		}
	}
}

// Close releases the counter's iterator.
func (c *Counter) Close() error { return c.walker.close() }
