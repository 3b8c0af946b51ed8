package textblock

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"slices"
	"sort"
)

// Hash returns the number by which an index orders a row. Hashes are spread evenly, so the first
// rows of an index, or of a word's postings, are a sample of them.
func Hash(pk []byte) uint64 {
	h := uint64(14695981039346656037) // FNV-1a
	for _, c := range pk {
		h = (h ^ uint64(c)) * 1099511628211
	}
	// FNV alone keeps consecutive keys close together. This is the last step of SplitMix64.
	h = (h ^ h>>30) * 0xbf58476d1ce4e5b9
	h = (h ^ h>>27) * 0x94d049bb133111eb
	return h ^ h>>31
}

// rowBlockBytes is the size that a block of rows would have with whole keys.
const rowBlockBytes = 16 << 10

// column holds numbers of one width, so that each can be read directly.
type column struct {
	width int // in bits
	data  []byte
}

func appendColumn(dst []byte, numbers []int) []byte {
	var w bitWriter
	width := bits.Len(uint(slices.Max(numbers)))
	for _, n := range numbers {
		w.bits(n, width)
	}
	return w.finish(appendNumbers(dst, width))
}

func (r *byteReader) column(rows int) column {
	width := r.number()
	r.require(width <= maxBits)
	return column{width, r.take((width*rows + 7) / 8)}
}

func (c column) at(i int) int { return (&bitReader{c.data, i * c.width}).bits(c.width) }

// rowTable is a parsed block of rows.
type rowTable struct {
	prefix, suffixes []byte
	shortest         int    // of the suffixes
	excess           column // by how much the suffixes up to each are longer than that, in total
	lengths          column
}

func encodeRows(rows []builderRow) []byte {
	prefix, shortest := rows[0].pk, len(rows[0].pk)
	for _, r := range rows {
		prefix, shortest = prefix[:commonPrefix(prefix, r.pk)], min(shortest, len(r.pk))
	}
	excess, lengths, sum := make([]int, len(rows)), make([]int, len(rows)), 0
	for i, r := range rows {
		sum += len(r.pk) - shortest
		excess[i], lengths[i] = sum, r.length
	}
	block := appendNumbers(appendBytes(nil, prefix), shortest-len(prefix))
	block = appendColumn(appendColumn(block, excess), lengths)
	for _, r := range rows {
		block = append(block, r.pk[len(prefix):]...)
	}
	return block
}

func (s *Segment) rowBlockKey(n int) []byte {
	return binary.BigEndian.AppendUint16(s.key(rowBlock), uint16(n))
}

func (s *Segment) rowBlocks() int { return (s.Rows-1)>>s.blockShift + 1 }

// table returns a block of rows, or nil after an error.
func (s *Segment) table(n int) *rowTable {
	if s.tables == nil {
		s.tables = make([]*rowTable, s.rowBlocks())
	}
	if s.tables[n] != nil {
		return s.tables[n]
	}
	var in byteReader
	hi := append(s.rowBlockKey(n), 0)
	s.index.scan(hi[:len(hi)-1], hi, func(_, block []byte) bool {
		in.rest = slices.Clone(block)
		return false
	})
	s.index.charge(len(in.rest))
	rows := min(s.Rows-n<<s.blockShift, 1<<s.blockShift)
	t := &rowTable{prefix: in.bytes(), shortest: in.number(), excess: in.column(rows),
		lengths: in.column(rows)}
	if t.suffixes = in.rest; s.index.require(in.err == nil) {
		s.tables[n] = t
	}
	return s.tables[n]
}

// Row returns the primary key of a row and its length in words. The key is valid until the next
// call for any segment of the index, and is nil after an error.
func (s *Segment) Row(n int) (pk []byte, length int) {
	x, t, i := s.index, s.table(n>>s.blockShift), n&(1<<s.blockShift-1)
	if t == nil {
		return nil, 0
	}
	start, end := i*t.shortest, (i+1)*t.shortest
	if t.excess.width > 0 {
		if end += t.excess.at(i); i > 0 {
			start += t.excess.at(i - 1)
		}
	}
	if !x.require(start <= end && end <= len(t.suffixes)) {
		return nil, 0
	}
	x.pk = append(append(x.pk[:0], t.prefix...), t.suffixes[start:end]...)
	return x.pk, t.lengths.at(i)
}

// IsOutdated reports whether a row has changed since the segment was written.
func (s *Segment) IsOutdated(row int) bool {
	return len(s.outdated) > 0 && s.outdated[row/64]>>(row%64)&1 != 0
}

func (s *Segment) setOutdated(row int) {
	if s.outdated == nil {
		s.outdated = make([]uint64, s.Rows/64+1)
	}
	s.outdated[row/64] |= 1 << (row % 64)
	s.outdatedRows++
}

// boundBytes is how much of its first and last primary key a segment's description has.
const boundBytes = 32

func bound(pk []byte) []byte { return pk[:min(len(pk), boundBytes)] }

func (s *Segment) mayHave(pk []byte) bool {
	return bytes.Compare(bound(pk), s.lastKey) <= 0 && bytes.Compare(pk, s.firstKey) >= 0
}

// remove marks the row with a primary key as outdated, if the segment has it.
func (s *Segment) remove(pk []byte) {
	hash := Hash(pk)
	n, found := sort.Find(s.Rows, func(i int) int {
		other, _ := s.Row(i)
		return compareRows(builderRow{hash: hash, pk: pk}, builderRow{hash: Hash(other), pk: other})
	})
	if found && !s.IsOutdated(n) {
		_, length := s.Row(n)
		s.setOutdated(n)
		s.outdatedWeight = min(s.outdatedWeight+len(pk)+length, s.weight)
	}
}
