// Package fields is the binary encoding of the most frequent messages between nodes. A message is
// its fields in a fixed order, without names; docs/format/streams.md has the encoding of each type.
//
// One function lists a message's fields for both directions, so the two can't disagree:
//
//	func (p *point) fields(c *fields.Codec) {
//		fields.Int(c, &p.X)
//		fields.String(c, &p.Label)
//	}
//
// A later release may add fields at the end of a [Group]. A reader skips those that it doesn't
// know, and leaves those that are missing unchanged.
package fields

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"math"
	"slices"
)

// ErrMalformed is the error of a reader whose input is damaged.
var ErrMalformed = errors.New("malformed binary message")

// Codec writes or reads fields. After an error it does nothing.
type Codec struct {
	reading bool
	buf     []byte // what was written, or is left to read in the current group
	err     error
}

// Writer returns a Codec that appends to dst.
func Writer(dst []byte) *Codec { return &Codec{buf: dst} }

// Reader returns a Codec that reads src.
func Reader(src []byte) *Codec { return &Codec{reading: true, buf: src} }

// Reading reports whether c is a reader.
func (c *Codec) Reading() bool { return c.reading }

// Result returns the output of a writer, or the input that a reader has not read.
func (c *Codec) Result() ([]byte, error) { return c.buf, c.err }

// Fail records an error, unless there is one.
func (c *Codec) Fail(err error) {
	if c.err == nil && err != nil {
		c.buf, c.err = nil, err
	}
}

// Append lets f append bytes that are not fields to the output of a writer.
func (c *Codec) Append(f func(dst []byte) []byte) {
	if c.err == nil {
		c.buf = f(c.buf)
	}
}

// skips reports whether the next field is left as it is.
func (c *Codec) skips() bool { return c.err != nil || c.reading && len(c.buf) == 0 }

type integer interface {
	~int | ~int64 | ~uint8 | ~uint16 | ~uint32 | ~uint64
}

// Int is an integer field.
func Int[T integer](c *Codec, v *T) {
	switch {
	case c.skips():
	case c.reading:
		u, size := binary.Uvarint(c.buf)
		if size <= 0 || uint64(T(u)) != u {
			c.Fail(ErrMalformed)
			return
		}
		*v, c.buf = T(u), c.buf[size:]
	default:
		c.buf = binary.AppendUvarint(c.buf, uint64(*v))
	}
}

// Flags is one field with up to 64 booleans. A later release may add more.
func Flags(c *Codec, flags ...*bool) {
	var bits uint64
	for i, f := range flags {
		if *f {
			bits |= 1 << i
		}
	}
	if Int(c, &bits); c.reading {
		for i, f := range flags {
			*f = bits&(1<<i) != 0
		}
	}
}

// take reads a length, and returns that many bytes.
func (c *Codec) take() []byte {
	var size uint64
	if Int(c, &size); size > uint64(len(c.buf)) {
		c.Fail(ErrMalformed)
		return nil
	}
	b := c.buf[:size:size]
	c.buf = c.buf[size:]
	return b
}

// String is a string field.
func String[T ~string](c *Codec, v *T) {
	switch {
	case c.skips():
	case c.reading:
		*v = T(c.take())
	default:
		c.buf = append(binary.AppendUvarint(c.buf, uint64(len(*v))), *v...)
	}
}

// Bytes is a field of bytes. A reader returns a part of its input, or nil if the field is empty.
func Bytes[T ~[]byte](c *Codec, v *T) {
	switch {
	case c.skips():
	case c.reading:
		if *v = c.take(); len(*v) == 0 {
			*v = nil
		}
	default:
		c.buf = append(binary.AppendUvarint(c.buf, uint64(len(*v))), *v...)
	}
}

// Group is a field that consists of those that content lists.
func Group(c *Codec, content func(*Codec)) {
	switch {
	case c.skips():
	case c.reading:
		inner := c.take()
		rest := c.buf
		c.buf = inner
		if content(c); c.err == nil {
			c.buf = rest
		}
	default:
		start := len(c.buf)
		c.buf = append(c.buf, 0) // most lengths take one byte
		if content(c); c.err != nil {
			return
		}
		if size := len(c.buf) - start - 1; size <= math.MaxInt8 {
			c.buf[start] = byte(size)
		} else {
			c.buf = slices.Replace(c.buf, start, start+1, binary.AppendUvarint(nil, uint64(size))...)
		}
	}
}

// Optional is a group that is empty for a nil pointer.
func Optional[T any](c *Codec, v **T, content func(*T, *Codec)) {
	Group(c, func(c *Codec) {
		if c.reading && len(c.buf) > 0 {
			*v = new(T)
		}
		if *v != nil {
			content(*v, c)
		}
	})
}

// List is a group of elements, each of which is the one field that element lists.
func List[T any](c *Codec, v *[]T, element func(*Codec, *T)) {
	count := len(*v)
	Group(c, func(c *Codec) {
		if !c.reading && count == 0 {
			return
		}
		if Int(c, &count); c.reading && count != 0 {
			if count < 0 || count > len(c.buf) {
				c.Fail(ErrMalformed)
				return
			}
			*v = make([]T, count)
		}
		for i := range *v {
			element(c, &(*v)[i])
		}
	})
}

// JSON is a field for a rare or complex value. It is empty for a nil pointer.
func JSON[T any](c *Codec, v **T) {
	var text []byte
	if !c.reading && *v != nil {
		var err error
		text, err = json.Marshal(*v)
		c.Fail(err)
	}
	if Bytes(c, &text); c.reading && text != nil {
		decoded := new(T)
		c.Fail(json.Unmarshal(text, decoded))
		*v = decoded
	}
}
