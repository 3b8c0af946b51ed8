package table

import (
	"math/bits"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/serde"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// BlockCache is a [Cold] whose cached rows an iterator can read directly, with one lookup per block
// rather than a Fetch.
type BlockCache interface {
	Cold

	// CachedBlock returns the block that contains a row, or nil if it is not in memory.
	CachedBlock(p store.Partition, at row.Place) *Block

	// CountCached records how many rows an iterator has read from cached blocks.
	CountCached(rows int)
}

// Block holds consecutive rows of a segment with all their columns. It is immutable.
type Block struct {
	First    row.Place
	Schema   ident.SchemaVersion
	Codec    serde.ID
	Seqs     []clock.Seq
	Payloads [][]byte
	Bytes    int64 // approximate size in memory
}

func (b *Block) has(at row.Place) bool {
	return b != nil && b.First.Segment == at.Segment &&
		at.Ordinal-b.First.Ordinal < uint32(len(b.Seqs))
}

// Limits on the blocks that one iterator keeps alive, even if the cache evicts them.
const (
	pinnedBlocks = 64
	pinnedBytes  = 4 << 20
)

// blockPins holds an iterator's recently used blocks, so that most rows need no block cache lock.
type blockPins struct {
	last   *Block
	recent *[pinnedBlocks]*Block // one block per hash slot; nil until a second block is used
	bytes  int64                 // total size of the blocks in recent
	shift  int                   // log2 of the most rows in a block so far
	rows   int                   // rows read, and not yet reported to CountCached
}

// fill sets a cold record's payload from a cached block, and reports whether it could. A row that
// does not match its record is left to Fetch, which reports the damage.
func (p *blockPins) fill(t *Table, rec *row.Record) bool {
	at := rec.Place()
	if !p.last.has(at) && !p.find(t, at) {
		return false
	}
	b := p.last
	i := at.Ordinal - b.First.Ordinal
	if b.Seqs[i] != rec.Seq {
		return false
	}
	rec.Schema, rec.Codec, rec.Payload = b.Schema, b.Codec, b.Payloads[i]
	rec.Cold, rec.Thawed = false, true
	p.rows++
	return true
}

// find sets p.last to the block that contains a row, and reports whether that block is cached.
func (p *blockPins) find(t *Table, at row.Place) bool {
	if p.recent != nil {
		if b := *p.slot(at); b.has(at) {
			p.last = b
			return true
		}
	}
	cache, ok := t.Cold.(BlockCache)
	if !ok {
		return false
	}
	b := cache.CachedBlock(t.Part, at)
	if !b.has(at) {
		return false
	}
	p.shift = max(p.shift, bits.Len(uint(len(b.Seqs)-1)))
	if p.last != nil {
		if p.recent == nil || p.bytes+b.Bytes > pinnedBytes {
			p.recent, p.bytes = new([pinnedBlocks]*Block), 0
		}
		slot := p.slot(at)
		if *slot != nil {
			p.bytes -= (*slot).Bytes
		}
		*slot, p.bytes = b, p.bytes+b.Bytes
	}
	p.last = b
	return true
}

func (p *blockPins) slot(at row.Place) **Block {
	const spread = 23 // an offset per segment, so that their first blocks get different slots
	return &p.recent[(uint64(at.Ordinal>>p.shift)+spread*uint64(at.Segment))%pinnedBlocks]
}

func (p *blockPins) release(t *Table) {
	if p.rows > 0 {
		t.Cold.(BlockCache).CountCached(p.rows)
	}
	*p = blockPins{}
}
