// Package readset records which ranges of keys a check has read, so that a commit can be refused if
// one of them has changed since. See docs/adr/0065-validated-reads.md.
//
// A set may cover more than was read, but never less. The package has no goroutines.
package readset

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
)

// Limits of one [Keys], beyond which it covers all rows.
const (
	maxSpans     = 256
	maxSpanBytes = 32 << 10
)

// MaxEntries bounds the index entries that one condition covers, since a shard may have to scan
// them. A larger read is validated like one of all the owner's rows.
const MaxEntries = 1024

// Estimates of the memory of a Read and of a Span, without keys.
const (
	readBytes = 300
	spanBytes = 80
)

// Span is a range [Lo, Hi) of the keys of an index. An empty Hi is the end.
type Span struct {
	Index  ident.IndexID // 0 for the primary key
	Lo, Hi []byte
	// Entries is the number of entries that a secondary index had in the range.
	Entries int
}

// Contains reports whether a key is in the span.
func (s *Span) Contains(key []byte) bool {
	return bytes.Compare(s.Lo, key) <= 0 && (len(s.Hi) == 0 || bytes.Compare(key, s.Hi) < 0)
}

// Target identifies the rows of one table in one shard, as of a seq.
type Target struct {
	Table     ident.TableID
	Schema    ident.SchemaVersion
	Shard     ident.ShardID
	Partition keyspace.Name
	Owner     ident.UserID // "" for a table that is not per user, or with AnyOwner
	AnyOwner  bool
	// Since is the seq that the shard had applied when it was read. The commit path sets it.
	Since clock.Seq
}

// Keys lists spans. Without any, it covers all rows.
type Keys []Span

// Read is what was read of a target.
type Read struct {
	Target
	Keys Keys

	keyBytes int
}

// Set holds the reads of a statement or transaction. The zero value is empty. It is not safe for
// concurrent use.
type Set struct{ *contents } // every statement has one, and few add to it

type contents struct {
	reads    []*Read
	byTarget map[Target]*Read
	bytes    int
}

// All returns the reads in the order of their first use. A nil Set has none.
func (s *Set) All() []*Read {
	if s == nil || s.contents == nil {
		return nil
	}
	return s.reads
}

// Bytes estimates the memory of the set.
func (s *Set) Bytes() int {
	if s.contents == nil {
		return 0
	}
	return s.bytes
}

// Add records that spans of a target were read, or all of its rows if there are none. It copies the
// keys.
func (s *Set) Add(t Target, spans ...Span) {
	if s.contents == nil {
		s.contents = &contents{byTarget: make(map[Target]*Read)}
	}
	r, known := s.byTarget[t]
	if known && len(r.Keys) == 0 {
		return
	}
	if !known {
		r = &Read{Target: t}
		s.byTarget[t], s.reads, s.bytes = r, append(s.reads, r), s.bytes+readBytes
	}
	s.bytes -= r.keyBytes + len(r.Keys)*spanBytes
	if !r.extend(spans) {
		r.Keys, r.keyBytes = nil, 0
	}
	s.bytes += r.keyBytes + len(r.Keys)*spanBytes
}

// extend adds spans, and returns false if the read has to cover all rows instead.
func (r *Read) extend(spans []Span) bool {
	for _, span := range spans {
		if len(span.Lo) == 0 && len(span.Hi) == 0 || r.AnyOwner && span.Index != 0 {
			return false
		}
		if slices.ContainsFunc(r.Keys, func(known Span) bool {
			return known.Index == span.Index && bytes.Equal(known.Lo, span.Lo) &&
				bytes.Equal(known.Hi, span.Hi)
		}) {
			continue
		}
		if r.keyBytes += len(span.Lo) + len(span.Hi); len(r.Keys) == maxSpans ||
			r.keyBytes > maxSpanBytes {
			return false
		}
		span.Lo, span.Hi = bytes.Clone(span.Lo), bytes.Clone(span.Hi)
		r.Keys = append(r.Keys, span)
	}
	return len(spans) > 0
}

// Merge adds the reads of another set.
func (s *Set) Merge(other *Set) {
	for _, r := range other.All() {
		s.Add(r.Target, r.Keys...)
	}
}

// Condition is the part of a Read that a command carries as a payload.
type Condition struct {
	AnyOwner bool
	Keys     Keys
}

// Append appends the encoding of c; see docs/format/command.md.
func (c Condition) Append(dst []byte) []byte {
	if dst = append(dst, 0); c.AnyOwner {
		dst[len(dst)-1] = 1
	}
	for _, s := range c.Keys {
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(s.Index)), uint64(s.Entries))
		dst = append(binary.AppendUvarint(dst, uint64(len(s.Lo))), s.Lo...)
		dst = append(binary.AppendUvarint(dst, uint64(len(s.Hi))), s.Hi...)
	}
	return dst
}

// ParseCondition decodes a condition, whose keys alias b.
func ParseCondition(b []byte) (c Condition, ok bool) {
	if len(b) == 0 || b[0] > 1 {
		return c, false
	}
	c.AnyOwner, b, ok = b[0] == 1, b[1:], true
	number := func(most int) int {
		n, size := binary.Uvarint(b)
		if size <= 0 || n > uint64(most) {
			ok = false
			return 0
		}
		b = b[size:]
		return int(n)
	}
	key := func() (k []byte) {
		if n := number(maxSpanBytes); n > len(b) {
			ok = false
		} else if n > 0 {
			k, b = b[:n:n], b[n:]
		}
		return k
	}
	for ok && len(b) > 0 {
		const most = 1<<31 - 1
		c.Keys = append(c.Keys,
			Span{Index: ident.IndexID(number(most)), Entries: number(most), Lo: key(), Hi: key()})
	}
	return c, ok
}
