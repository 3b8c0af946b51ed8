package textblock

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
)

// The keys of an owner in an index. No key of another kind of index starts with a zero byte.
const (
	blockPrefix = "\x00b"
	// DirectoryKey is the key of the list of segments. Loose entries (see textindex) follow it.
	DirectoryKey = "\x00c"
)

// The kinds of block.
const (
	rowBlock  = 'r'
	wordBlock = 'w'
)

const (
	directoryVersion = 1
	maxSegmentRows   = 1 << 21 // more than MaxWeight allows
)

// IsPackedKey reports whether an owner's key in any index belongs to a segment or directory.
func IsPackedKey(key []byte) bool {
	return bytes.HasPrefix(key, []byte(blockPrefix)) || string(key) == DirectoryKey
}

// Scan calls visit for an owner's keys in [lo, hi) of an index, until it returns false. A nil hi is
// the end. The arguments of visit are valid during the call.
type Scan func(lo, hi []byte, visit func(key, value []byte) bool) error

// Index is one owner's segments. Its methods, and those of its segments and lists, keep the first
// error for [Index.Err]. It is not safe for concurrent use.
type Index struct {
	Scan     Scan
	Segments []*Segment
	// Loose says that the owner has entries of the earlier format. The segments must not be searched
	// then: they are a conversion's copies of the rows with a short hash below Converted.
	Loose     bool
	Converted int
	// Charge, if not nil, is told of the memory of each block that is kept.
	Charge func(bytes int)

	nextID   int
	pk, word []byte // buffers
	err      error
}

// Segment has some of an owner's rows, numbered in the order of their hashes, and their words. A
// row is outdated in all segments but at most one.
type Segment struct {
	Rows int
	Base int // the rows of the earlier segments of an index that was just opened

	index             *Index
	id, checksum      int
	weight            int // see Builder.Weight
	blockShift        int // a block has 1<<blockShift rows
	firstKey, lastKey []byte
	outdated          []uint64 // a bit for each row, or nil
	outdatedRows      int
	outdatedWeight    int // an estimate
	tables            []*rowTable
}

func (s *Segment) key(kind byte) []byte {
	const room = 32
	key := append(make([]byte, 0, room), blockPrefix...)
	return append(binary.BigEndian.AppendUint32(key, uint32(s.id)), kind)
}

// Open reads an owner's directory.
func Open(scan Scan) (*Index, error) {
	x := &Index{Scan: scan}
	x.scan([]byte(DirectoryKey), nil, func(key, value []byte) bool {
		if x.Loose = string(key) != DirectoryKey; !x.Loose {
			x.parse(slices.Clone(value))
		}
		return !x.Loose
	})
	return x, x.err
}

func (x *Index) parse(directory []byte) {
	in := byteReader{rest: directory}
	in.require(in.number() == directoryVersion)
	x.nextID, x.Converted = in.number(), in.number()
	for base := 0; len(in.rest) > 0; {
		s := &Segment{index: x, Base: base, id: in.number(), Rows: in.number(), weight: in.number(),
			blockShift: in.number(), checksum: in.number(), firstKey: in.bytes(), lastKey: in.bytes(),
			outdatedWeight: in.number()}
		in.require(s.Rows > 0 && s.Rows <= maxSegmentRows && s.blockShift < maxBits)
		for n, row := in.number(), -1; n > 0 && in.err == nil; n-- {
			row += 1 + in.number()
			if in.require(row < s.Rows); in.err == nil {
				s.setOutdated(row)
			}
		}
		x.Segments, base = append(x.Segments, s), base+s.Rows
	}
	x.require(in.err == nil)
}

func (x *Index) encode() []byte {
	b := appendNumbers(nil, directoryVersion, x.nextID, x.Converted)
	for _, s := range x.Segments {
		b = appendNumbers(b, s.id, s.Rows, s.weight, s.blockShift, s.checksum)
		b = appendBytes(appendBytes(b, s.firstKey), s.lastKey)
		b = appendNumbers(b, s.outdatedWeight, s.outdatedRows)
		for row, next := 0, 0; row < s.Rows && s.outdatedRows > 0; row++ {
			if s.IsOutdated(row) {
				b, next = appendNumbers(b, row-next), row+1
			}
		}
	}
	return b
}

// Err returns the first error of reading the index.
func (x *Index) Err() error { return x.err }

func (x *Index) require(ok bool) bool {
	if !ok && x.err == nil {
		x.err = ErrDamaged
	}
	return ok
}

func (x *Index) scan(lo, hi []byte, visit func(key, value []byte) bool) {
	if x.err == nil {
		err := x.Scan(lo, hi, visit)
		x.err = cmp.Or(err, x.err)
	}
}

func (x *Index) charge(bytes int) {
	if x.Charge != nil {
		x.Charge(bytes)
	}
}

// MayHave reports whether the segments or the loose entries may have a row. It reads nothing.
func (x *Index) MayHave(pk []byte) bool {
	return x.Loose || slices.ContainsFunc(x.Segments, func(s *Segment) bool { return s.mayHave(pk) })
}

// Remove marks the rows with some primary keys as outdated.
func (x *Index) Remove(keys [][]byte) {
	for _, s := range x.Segments {
		for _, pk := range keys {
			if s.mayHave(pk) {
				s.remove(pk)
			}
		}
		s.tables = nil
	}
}

// HasOutdated reports whether a segment has outdated rows.
func (x *Index) HasOutdated() bool {
	return slices.ContainsFunc(x.Segments, func(s *Segment) bool { return s.outdatedRows > 0 })
}
