// Package rowuse records which rows were read recently, so that an automatic flush can leave them
// hot. See docs/adr/0133-idle-rows-become-cold.md.
//
// The rows that one owner wrote to a partition on one day count together. A fixed hash table has
// the time of the last read of each such group. When it is full, it forgets the groups that were
// read longest ago.
package rowuse

import (
	"encoding/binary"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
)

const (
	sets       = 1 << 17
	cellsInSet = 4
	// An encoded cell is its set's number, followed by its content.
	encodedCellBytes = 4 + 8
	format           = 1
)

// Source is a reader of cold rows that has a Tracker, or nil.
type Source interface{ RowUse() *Tracker }

// Tracker is safe for concurrent use. The zero Tracker, and nil, record nothing.
type Tracker struct {
	table   atomic.Pointer[table]
	changed atomic.Bool
}

type table struct {
	// A cell has a group's tag in its upper half, and the Unix time of its last read in the lower.
	// The tag's upper half depends only on the partition.
	cells [][cellsInSet]atomic.Uint64
	now   func() time.Time
}

// Start begins to record reads.
func (t *Tracker) Start(now func() time.Time) {
	t.table.Store(&table{cells: make([][cellsInSet]atomic.Uint64, sets), now: now})
}

func (t *Tracker) started() *table {
	if t == nil {
		return nil
	}
	return t.table.Load()
}

// Day returns the number of the day on which a row was written.
func Day(seq clock.Seq) int64 {
	const secondsPerDay = 24 * 60 * 60
	return seq.Time().Unix() / secondsPerDay
}

// Record notes a read of an owner's row, which was written at seq.
func (t *Tracker) Record(partition keyspace.Name, owner ident.UserID, seq clock.Seq) {
	if table := t.started(); table != nil {
		set, tag := locate(partition, owner, seq)
		t.put(&table.cells[set], tag<<32|uint64(uint32(table.now().Unix())))
	}
}

// put stores a cell in place of an older one with its tag, or else of the oldest one. Of two
// concurrent calls, one may be lost.
func (t *Tracker) put(cells *[cellsInSet]atomic.Uint64, content uint64) {
	target := &cells[0]
	for i := range cells {
		present := cells[i].Load()
		if present>>32 == content>>32 {
			target = &cells[i]
			if present >= content {
				return
			}
			break
		}
		if uint32(present) < uint32(target.Load()) {
			target = &cells[i]
		}
	}
	if target.Store(content); !t.changed.Load() {
		t.changed.Store(true)
	}
}

// ReadSince reports whether a read of the row's group was recorded at or after a time.
func (t *Tracker) ReadSince(
	partition keyspace.Name, owner ident.UserID, seq clock.Seq, since time.Time,
) bool {
	table := t.started()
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

// Changed reports whether anything was recorded since the last call.
func (t *Tracker) Changed() bool { return t.changed.Swap(false) }

// Encode returns the reads since a time in the format of docs/format/shard.md. If partition is not
// empty, it leaves out nearly all reads of other partitions.
func (t *Tracker) Encode(partition keyspace.Name, since time.Time) []byte {
	encoded, table := []byte{format}, t.started()
	_, tag := locate(partition, "", 0)
	for set := 0; table != nil && set < sets; set++ {
		for i := range table.cells[set] {
			content := table.cells[set][i].Load()
			if content != 0 && int64(uint32(content)) >= since.Unix() &&
				(partition == "" || content>>48 == tag>>16) {
				encoded = binary.BigEndian.AppendUint32(encoded, uint32(set))
				encoded = binary.BigEndian.AppendUint64(encoded, content)
			}
		}
	}
	return encoded
}

// Merge adds the result of Encode, from an earlier run or another node. It ignores other formats,
// since the loss only lets rows become cold sooner.
func (t *Tracker) Merge(encoded []byte) {
	table := t.started()
	if table == nil || len(encoded) == 0 || encoded[0] != format {
		return
	}
	for rest := encoded[1:]; len(rest) >= encodedCellBytes; rest = rest[encodedCellBytes:] {
		t.put(&table.cells[binary.BigEndian.Uint32(rest)%sets], binary.BigEndian.Uint64(rest[4:]))
	}
}

// locate returns the set and the tag of a row's group. They are the same on every node.
func locate(partition keyspace.Name, owner ident.UserID, seq clock.Seq) (set uint32, tag uint64) {
	ofPartition := hash(0, string(partition))
	h := hash(ofPartition+uint64(Day(seq))<<8, string(owner))
	return uint32(h) % sets, ofPartition>>48<<16 | h>>48
}

// hash is FNV-1a from a seed, followed by the finalizer of SplitMix64.
func hash(h uint64, text string) uint64 {
	for i := range len(text) {
		h = (h ^ uint64(text[i])) * 1099511628211
	}
	h = (h ^ h>>30) * 0xbf58476d1ce4e5b9
	h = (h ^ h>>27) * 0x94d049bb133111eb
	return h ^ h>>31
}
