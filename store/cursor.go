package store

import (
	"errors"
)

// Seeker is an [Iterator] that can be repositioned, which costs much less than opening
// another one. An engine's iterators may implement it; [Cursor] works without it too.
type Seeker interface {
	Iterator

	// Reset restarts the iterator over [lo, hi), as if Scan had just returned it. It does
	// not retain lo and hi. hi is not nil, and is greater than lo.
	Reset(lo, hi []byte, reverse bool)

	// Find returns the value for key, which must be within the iterator's bounds, and
	// reports whether the key exists. It is fastest for keys that are close to the
	// previous one. The value is valid until the next call. After Find, Next must not be
	// called until Reset.
	Find(key []byte) (value []byte, found bool)
}

// Cursor reads many ranges or single keys of a partition through one iterator. All of its
// keys start with a common prefix, such as an owner's, which its methods leave out.
//
// A Cursor is used either for ranges or for single keys. It is not safe for concurrent
// use, must not be copied once it is used, and must be closed.
type Cursor struct {
	view   *View
	reader Reader
	buf    []byte // the physical prefix, followed by scratch space
	prefix int    // length of the physical prefix
	it     Iterator
	seeker Seeker // it, if it can be repositioned
	empty  bool   // the current range has no keys
	sweep  sweep
	gets   int
	held   bool // the cursor holds a reference to view
	err    error
}

// Cursor returns a cursor over the keys of p that start with prefix.
func (v *View) Cursor(p Partition, prefix []byte) Cursor {
	const scratch = 64
	buf := p.appendPhysical(make([]byte, 0, 3*(prefixLen+len(prefix))+scratch), prefix)
	reader := v.reader(p)
	if g, ok := reader.(*guardedReader); ok {
		reader = g.within(prefix)
	}
	return Cursor{view: v, reader: reader, buf: buf, prefix: len(buf), empty: true}
}

// Seek positions the cursor before the first key of r, or after the last one if r.Reverse
// is set. It does not retain r.
func (c *Cursor) Seek(r Range) {
	if c.it != nil && c.seeker == nil { // its bounds may point into buf
		c.err, c.it = errors.Join(c.err, c.it.Close()), nil
	}
	sweeps := c.sweep.continues(r, c.prefix) && c.seeker != nil
	c.buf = append(c.buf[:c.prefix], r.Lo...)
	split := len(c.buf)
	c.buf = append(append(c.buf, c.buf[:c.prefix]...), r.Hi...)
	lo, hi := c.buf[:split:split], c.buf[split:]
	if r.Hi == nil {
		hi = successor(hi)
	}
	swept := c.sweep.active
	c.sweep.hi, c.sweep.active = hi, sweeps
	if c.empty = string(lo) >= string(hi) || !c.hold(); c.empty {
		return
	}
	if sweeps {
		if !swept || !c.sweep.stepTo(c.it, lo) {
			end := len(c.buf)
			c.buf = append(c.buf, c.buf[:c.prefix]...)
			c.seeker.Reset(lo, successor(c.buf[end:]), false)
			c.sweep.ahead, c.sweep.ended = false, false
		}
		return
	}
	if c.seeker != nil {
		c.seeker.Reset(lo, hi, r.Reverse)
		return
	}
	c.it = c.reader.Scan(lo, hi, r.Reverse)
	c.seeker, _ = c.it.(Seeker)
}

// successor turns prefix into the first key after all keys that start with it. A physical
// key never starts with 0xFF, so there is one.
func successor(prefix []byte) []byte {
	for prefix[len(prefix)-1] == 0xFF {
		prefix = prefix[:len(prefix)-1]
	}
	prefix[len(prefix)-1]++
	return prefix
}

func (c *Cursor) hold() bool {
	if !c.held && c.err == nil {
		if c.held = c.view.retain(); !c.held {
			c.err = errReleased
		}
	}
	return c.err == nil
}

// Next advances to the next key of the range and reports whether there is one.
func (c *Cursor) Next() bool {
	if c.sweep.active {
		return !c.empty && c.sweep.next(c.it)
	}
	return !c.empty && c.it.Next()
}

// Key returns the current key without the prefix. It is valid until the cursor moves.
func (c *Cursor) Key() []byte { return c.it.Key()[c.prefix:] }

// Value returns the current value. It is valid until the cursor moves.
func (c *Cursor) Value() []byte { return c.it.Value() }

// Get returns the value for key, and reports whether the key exists. The value is valid
// until the next call.
func (c *Cursor) Get(key []byte) (value []byte, found bool, err error) {
	// The first key is often the only one, and an engine has a faster way to read one key.
	if c.gets++; c.gets == 2 {
		c.Seek(Range{})
	}
	if !c.hold() {
		return nil, false, c.err
	}
	if c.it != nil && c.seeker == nil {
		c.err, c.it, c.empty = c.it.Close(), nil, true
	}
	c.buf = append(c.buf[:c.prefix], key...)
	if c.seeker == nil {
		return c.reader.Get(c.buf)
	}
	value, found = c.seeker.Find(c.buf)
	return value, found, c.seeker.Err()
}

// Err returns the error that ended the iteration early, if any.
func (c *Cursor) Err() error {
	if c.err == nil && c.it != nil {
		return c.it.Err()
	}
	return c.err
}

// Close releases the cursor and returns the same error as Err. It is safe to call twice.
func (c *Cursor) Close() error {
	if c.it != nil {
		if err := c.it.Close(); c.err == nil {
			c.err = err
		}
	}
	if c.held {
		c.view.Release()
	}
	c.it, c.seeker, c.empty, c.held = nil, nil, true, false
	return c.err
}
