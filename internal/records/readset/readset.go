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
	maxSpans     = 4096
	maxSpanBytes = 32 << 10  // the bounds of one span
	maxKeyBytes  = 512 << 10 // those of all spans
)

// MaxEntries bounds the index entries that one condition covers, since a shard may have to scan
// them. A larger read is validated like one of all the owner's rows. It is also a command's
// allowance for Condition.Large, and so a part of the command format.
const MaxEntries = 250_000

// FewEntries is the number of index entries that are cheap enough to scan for any read.
const FewEntries = 1024

// Limits of [Read.IsSmall].
const (
	fewSpans    = 256
	fewKeyBytes = 32 << 10
)

// Estimates of the memory of a Read and of a Span, without keys.
const (
	readBytes = 300
	spanBytes = 80
)

// Span is a range [Lo, Hi) of the keys of an index. An empty Hi is the end.
type Span struct {
	Index ident.IndexID // 0 for the primary key
	// Scanned is set if the reader has visited all entries, so that counting them costs less than
	// the read did. It is not encoded.
	Scanned bool
	Lo, Hi  []byte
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

// Entries returns the sum of the spans' entries.
func (k Keys) Entries() (n int) {
	for i := range k {
		n += k[i].Entries
	}
	return n
}

// Read is what was read of a target.
type Read struct {
	Target
	Keys Keys // sorted by their bounds

	keyBytes int
}

// Bytes estimates the memory of the read's spans.
func (r *Read) Bytes() int { return r.keyBytes + len(r.Keys)*spanBytes }

// IsSmall reports whether the spans are few enough to keep for every statement of a transaction.
func (r *Read) IsSmall() bool { return len(r.Keys) <= fewSpans && r.keyBytes <= fewKeyBytes }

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
	s.bytes -= r.Bytes()
	if !r.extend(spans) {
		r.Keys, r.keyBytes = nil, 0
	}
	s.bytes += r.Bytes()
}

// extend adds spans, and returns false if the read has to cover all rows instead.
func (r *Read) extend(spans []Span) bool {
	for _, span := range spans {
		if len(span.Lo) == 0 && len(span.Hi) == 0 || r.AnyOwner && span.Index != 0 {
			return false
		}
		at, known := slices.BinarySearchFunc(r.Keys, span, compareBounds)
		if known {
			r.Keys[at].Scanned = r.Keys[at].Scanned || span.Scanned
			continue
		}
		size := len(span.Lo) + len(span.Hi)
		if r.keyBytes += size; len(r.Keys) == maxSpans || size > maxSpanBytes ||
			r.keyBytes > maxKeyBytes {
			return false
		}
		span.Lo, span.Hi = bytes.Clone(span.Lo), bytes.Clone(span.Hi)
		r.Keys = slices.Insert(r.Keys, at, span)
	}
	return len(spans) > 0
}

// Implies reports whether the set has a span with the same bounds and number of entries, as of
// t.Since or earlier. If that one is unchanged, so is this one.
func (s *Set) Implies(t Target, span Span) bool {
	return slices.ContainsFunc(s.All(), func(r *Read) bool {
		earlier := t
		if earlier.Since = min(t.Since, r.Since); r.Target != earlier {
			return false
		}
		at, found := slices.BinarySearchFunc(r.Keys, span, compareBounds)
		return found && r.Keys[at].Entries == span.Entries
	})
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
	// Large lets the shard scan the spans' entries on top of its usual limit. It excludes AnyOwner,
	// and needs the command format of release 0.5.
	Large bool
	Keys  Keys
}

// The first byte of a condition.
const (
	oneOwner byte = iota
	anyOwner
	oneOwnerLarge
)

// IsLarge returns Condition.Large of an encoded condition.
func IsLarge(b []byte) bool { return len(b) > 0 && b[0] == oneOwnerLarge }

// Append appends the encoding of c; see docs/format/command.md.
func (c Condition) Append(dst []byte) []byte {
	switch {
	case c.AnyOwner:
		dst = append(dst, anyOwner)
	case c.Large:
		dst = append(dst, oneOwnerLarge)
	default:
		dst = append(dst, oneOwner)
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
	if len(b) == 0 || b[0] > oneOwnerLarge {
		return c, false
	}
	c.AnyOwner, c.Large, b, ok = b[0] == anyOwner, IsLarge(b), b[1:], true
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
