package scan

import (
	"bytes"
	"hash/maphash"
	"slices"
)

// matches are the rows of one owner that a search has seen. Those that match have a score above 0.
//
// A common word adds tens of thousands of rows, so this is a hash table without pointers, which
// allocates nothing per row and grows without hashing its keys again. The zero value is empty.
type matches struct {
	rows  []match
	keys  []byte
	slots []slot // a power of two of them, at most half in use

	// While a search for the best rows is unfinished, rows may be missing or have a partial score.
	// None of those has a score above the ceiling.
	unfinished *collector
	ceiling    float64
}

type match struct {
	score  float64
	keyEnd int   // in matches.keys; the key starts where the previous row's ends
	length int32 // in words
	// last is the row's latest element of collector.postings, 0 for none, or ignored.
	last int32
	// place is the row's number among those of all segments, or recent.
	place int32
}

// recent marks a row whose postings are those of its recent entry.
const recent = -1

// isOverridden reports whether the row's postings in segments and loose entries don't count.
func (r *match) isOverridden() bool { return r.last == ignored || r.place == recent }

// ignored marks a row whose index entries are not needed: they may be out of date, so its text is
// analyzed instead, or its score is final already.
const ignored = -1

type slot struct {
	hash uint32
	row  int32 // position plus one, or 0 if the slot is free
}

var matchSeed = maphash.MakeSeed()

// key returns the primary key of a row. The caller must not modify it.
func (m *matches) key(row int32) []byte {
	start, end := 0, m.rows[row].keyEnd
	if row > 0 {
		start = m.rows[row-1].keyEnd
	}
	return m.keys[start:end:end]
}

// probe returns the slot of a key, or the free slot where it belongs.
func (m *matches) probe(key []byte, hash uint32) *slot {
	mask := uint32(len(m.slots) - 1)
	for i := hash & mask; ; i = (i + 1) & mask {
		if s := &m.slots[i]; s.row == 0 || s.hash == hash && bytes.Equal(m.key(s.row-1), key) {
			return s
		}
	}
}

// find returns the row with a key, or nil.
func (m *matches) find(key []byte) *match {
	if len(m.rows) == 0 {
		return nil
	}
	if s := m.probe(key, uint32(maphash.Bytes(matchSeed, key))); s.row != 0 {
		return &m.rows[s.row-1]
	}
	return nil
}

// insert returns the position of the row with a key, which it adds if it is new.
func (m *matches) insert(key []byte) (row int32, added bool) {
	if 2*len(m.rows) >= len(m.slots) {
		m.grow()
	}
	hash := uint32(maphash.Bytes(matchSeed, key))
	s := m.probe(key, hash)
	if added = s.row == 0; added {
		m.keys = append(m.keys, key...)
		m.rows = append(m.rows, match{keyEnd: len(m.keys)})
		*s = slot{hash, int32(len(m.rows))}
	}
	return s.row - 1, added
}

// grow doubles the capacity.
func (m *matches) grow() {
	const minSlots = 16
	old := m.slots
	m.slots = make([]slot, max(2*len(old), minSlots))
	m.rows, m.keys = slices.Grow(m.rows, len(m.rows)), slices.Grow(m.keys, len(m.keys))
	mask := uint32(len(m.slots) - 1)
	for _, s := range old {
		if s.row == 0 {
			continue
		}
		i := s.hash & mask
		for m.slots[i].row != 0 {
			i = (i + 1) & mask
		}
		m.slots[i] = s
	}
}
