package textblock

import (
	"cmp"
	"crypto/sha256"
	"math"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

const (
	// MaxWeight bounds a merge, and so its memory and its command. It is about 30,000 chat messages.
	MaxWeight = 1 << 20
	// smallWeight is the weight up to which a segment is merged with any new rows.
	smallWeight = 2048
	// A segment is rewritten once more than one in outdatedShare parts of it is outdated.
	outdatedShare = 8
)

// Pair is a key of a partition and its value.
type Pair struct{ Key, Value []byte }

// Edit changes how one owner's part of an index is stored, but not what it contains. It is computed
// from a view, and does nothing if the keys that it depends on have changed since.
type Edit struct {
	Table  ident.TableID
	Schema ident.SchemaVersion // the shard must refuse writes of older ones
	Owner  ident.UserID
	// Expect has keys with the [Digest] that their values must have.
	Expect []Pair
	// Consume has recent entries, which must exist. Each is deleted if it still has the digest.
	// Otherwise it stays, and overrides its older copy in the new segment.
	Consume []Pair
	// Delete has keys, or ranges if Value is not empty: it is then the end.
	Delete []Pair
	Put    []Pair
}

// Lists returns the edit's lists in the order in which they are encoded.
func (e *Edit) Lists() []*[]Pair { return []*[]Pair{&e.Expect, &e.Consume, &e.Delete, &e.Put} }

// Size estimates the bytes of the edit in a log.
func (e *Edit) Size() (n int) {
	for _, list := range e.Lists() {
		for _, p := range *list {
			n += 8 + len(p.Key) + len(p.Value)
		}
	}
	return n
}

// Digest identifies a key's value, or its absence.
func Digest(value []byte, found bool) []byte {
	if !found {
		return nil
	}
	sum := sha256.Sum256(value)
	return sum[:16]
}

func (s *Segment) needsRewrite(purge bool) bool {
	return s.outdatedRows > 0 && (purge || s.weight <= smallWeight ||
		s.outdatedRows > s.Rows/outdatedShare || s.outdatedWeight > s.weight/outdatedShare)
}

// Merge adds the keys of a new segment and of the directory to an edit, with a prefix. The segment
// has the rows of b, and replaces segments that are not much larger or have many outdated rows.
// With purge, one outdated row is enough. more reports whether others did not fit.
func (x *Index) Merge(e *Edit, prefix []byte, b *Builder, purge bool) (more bool) {
	put := func(key, value []byte) { e.Put = append(e.Put, Pair{slices.Concat(prefix, key), value}) }
	remove := func(key []byte) { e.Delete = append(e.Delete, Pair{Key: slices.Concat(prefix, key)}) }
	slices.SortFunc(x.Segments, func(a, b *Segment) int { return cmp.Compare(a.weight, b.weight) })
	read := b.Weight()
	x.Segments = slices.DeleteFunc(x.Segments, func(s *Segment) bool {
		needed := s.needsRewrite(purge)
		similar := b.Weight() > 0 && s.weight <= max(b.Weight()*3/2, smallWeight)
		if !needed && !similar || read > 0 && read+s.weight > MaxWeight {
			more = more || needed
			return false
		}
		read += s.weight
		for _, key := range b.AddSegment(s) {
			remove(key)
		}
		return true
	})
	if len(b.rows) > 0 && x.err == nil {
		s := &Segment{index: x, id: x.nextID}
		b.build(s, put)
		x.Segments, x.nextID = append(x.Segments, s), (x.nextID+1)%math.MaxInt32
	}
	if len(x.Segments) == 0 && x.Converted == 0 {
		remove([]byte(DirectoryKey))
	} else {
		put([]byte(DirectoryKey), x.encode())
	}
	return more
}
