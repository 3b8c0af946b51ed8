// Package trace identifies a request in the logs of all nodes, by the header traceparent of
// https://www.w3.org/TR/trace-context. It records nothing.
package trace

import (
	"encoding/binary"
	"encoding/hex"
	"math/rand/v2"
	"strings"
)

// Context is the place of a request in a trace. The zero value is none.
type Context struct {
	trace [16]byte
	span  [8]byte
	flags byte
}

// length is that of a traceparent of version 00.
const length = 2 + 1 + 32 + 1 + 16 + 1 + 2

// New returns the first place of a new trace.
func New() (c Context) {
	binary.BigEndian.PutUint64(c.trace[:8], rand.Uint64())
	binary.BigEndian.PutUint64(c.trace[8:], rand.Uint64()|1) // never all zeros
	return c.Next()
}

// Parse reads the value of a header traceparent. Of a version to come it reads what version 00 has.
func Parse(header string) (c Context, ok bool) {
	if len(header) < length || len(header) > length && (header[:2] == "00" || header[length] != '-') ||
		header[:2] == "ff" || strings.ToLower(header) != header {
		return Context{}, false
	}
	var version, flags [1]byte
	for _, part := range []struct {
		at  int
		dst []byte
	}{{0, version[:]}, {3, c.trace[:]}, {36, c.span[:]}, {53, flags[:]}} {
		end := part.at + 2*len(part.dst)
		if _, err := hex.Decode(part.dst, []byte(header[part.at:end])); err != nil ||
			end < length && header[end] != '-' {
			return Context{}, false
		}
	}
	c.flags = flags[0] & 1 // whether the caller records it; others are not ours to pass on
	return c, c.trace != [16]byte{} && c.span != [8]byte{}
}

// Next returns another place in the same trace.
func (c Context) Next() Context {
	binary.BigEndian.PutUint64(c.span[:], rand.Uint64()|1)
	return c
}

// ID returns the id of the trace in hex, "" for none.
func (c Context) ID() string {
	if c.trace == [16]byte{} {
		return ""
	}
	return hex.EncodeToString(c.trace[:])
}

// String returns the value of a header traceparent, "" for none.
func (c Context) String() string {
	if c.trace == [16]byte{} {
		return ""
	}
	text := make([]byte, 0, length)
	text = append(hex.AppendEncode(append(text, "00-"...), c.trace[:]), '-')
	text = append(hex.AppendEncode(text, c.span[:]), '-')
	return string(hex.AppendEncode(text, []byte{c.flags}))
}

// MarshalText implements encoding.TextMarshaler.
func (c Context) MarshalText() ([]byte, error) { return []byte(c.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler. What is no traceparent is none.
func (c *Context) UnmarshalText(text []byte) error {
	*c, _ = Parse(string(text))
	return nil
}
