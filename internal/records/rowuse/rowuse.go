// Package rowuse records which rows were read recently, so that an automatic flush can leave them
// hot. See docs/adr/0133-idle-rows-become-cold.md.
//
// The rows that one owner wrote to a table on one day count together. A fixed hash table has the
// time of the last sampled read of each such group. Because reads are sampled, a stray read rarely
// keeps a day of rows hot, and regular reads always do. When the table is full, it forgets the
// groups that were read longest ago.
package rowuse

import (
	"encoding/binary"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

const (
	// SampleEvery is the average number of reads for one that is recorded.
	SampleEvery = 8

	sets       = 1 << 17
	cellsInSet = 4
	// A stored cell is its set's number, followed by its content.
	storedCellBytes = 4 + 8
	format          = 1
)

// Tracker is safe for concurrent use. The zero Tracker records nothing until Start.
type Tracker struct {
	table   atomic.Pointer[table]
	changed atomic.Bool // since the last call of Encode
}

type table struct {
	// A cell has a group's tag in its upper half, and the Unix time of its last read in the lower.
	cells [][cellsInSet]atomic.Uint64
	now   func() time.Time
}

// Start begins to record reads, after loading the result of an earlier Encode. It ignores other
// formats, since the loss only lets rows become cold sooner.
func (t *Tracker) Start(stored []byte, now func() time.Time) {
	loaded := &table{cells: make([][cellsInSet]atomic.Uint64, sets), now: now}
	if len(stored) > 0 && stored[0] == format {
		for rest := stored[1:]; len(rest) >= storedCellBytes; rest = rest[storedCellBytes:] {
			loaded.put(binary.BigEndian.Uint32(rest)%sets, binary.BigEndian.Uint64(rest[4:]))
		}
	}
	t.table.Store(loaded)
}

// Sample reports whether the caller should pass a read to Record.
func Sample() bool { return rand.Uint32()%SampleEvery == 0 }

// Record notes a read of an owner's row, which was written at seq.
func (t *Tracker) Record(partition uint32, owner ident.UserID, seq clock.Seq) {
	table := t.table.Load()
	if table == nil {
		return
	}
	set, tag := locate(partition, owner, seq)
	if table.put(set, tag<<32|uint64(uint32(table.now().Unix()))) && !t.changed.Load() {
		t.changed.Store(true)
	}
}

// put stores a cell in place of the one with its tag, or else of the oldest one, and reports
// whether that changed anything. Of two concurrent calls, one may be lost.
func (t *table) put(set uint32, content uint64) bool {
	cells := &t.cells[set]
	target := &cells[0]
	for i := range cells {
		present := cells[i].Load()
		if present == content {
			return false
		}
		if present>>32 == content>>32 {
			target = &cells[i]
			break
		}
		if uint32(present) < uint32(target.Load()) {
			target = &cells[i]
		}
	}
	target.Store(content)
	return true
}

// ReadSince reports whether a read of the row's group was recorded at or after a time.
func (t *Tracker) ReadSince(
	partition uint32, owner ident.UserID, seq clock.Seq, since time.Time,
) bool {
	table := t.table.Load()
	if table == nil {
		return false
	}
	set, tag := locate(partition, owner, seq)
	for i := range table.cells[set] {
		if content := table.cells[set][i].Load(); content>>32 == tag {
			return int64(uint32(content)) >= since.Unix()
		}
	}
	return false
}

// Encode returns the reads since a time in the format of docs/format/shard.md, or nil if none was
// recorded since the last call.
func (t *Tracker) Encode(since time.Time) []byte {
	if !t.changed.Swap(false) {
		return nil
	}
	stored, cells := []byte{format}, t.table.Load().cells
	for set := range cells {
		for i := range cells[set] {
			if content := cells[set][i].Load(); content != 0 && int64(uint32(content)) >= since.Unix() {
				stored = binary.BigEndian.AppendUint32(stored, uint32(set))
				stored = binary.BigEndian.AppendUint64(stored, content)
			}
		}
	}
	return stored
}

// locate returns the set and the tag of a row's group. The hash must not change between restarts:
// it is FNV-1a of the owner, mixed with the rest by the finalizer of SplitMix64.
func locate(partition uint32, owner ident.UserID, seq clock.Seq) (set uint32, tag uint64) {
	const secondsPerDay = 24 * 60 * 60
	h := uint64(14695981039346656037)
	for i := range len(owner) {
		h = (h ^ uint64(owner[i])) * 1099511628211
	}
	h += uint64(partition)<<32 | uint64(seq.Time().Unix()/secondsPerDay)
	h = (h ^ h>>30) * 0xbf58476d1ce4e5b9
	h = (h ^ h>>27) * 0x94d049bb133111eb
	h ^= h >> 31
	return uint32(h) % sets, h >> 32
}
