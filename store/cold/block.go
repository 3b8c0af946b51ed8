package cold

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

var _ table.BlockCache = (*Reader)(nil)

// Rows are fetched and kept in blocks of neighbours, so that who reads the next
// ones finds them. A block has a power of two of rows, as many as have about
// blockBytes in the file.
const (
	blockBytes = 16 << 10
	mostRows   = 256 // of a block
	// maxDecodedBytes bounds a block of large rows that compress well.
	maxDecodedBytes = 1 << 20
)

// Memory beside the payloads or values.
const (
	blockOverhead = 200
	rowOverhead   = 40
)

// block is what the cache holds of a segment: whole rows for fetches, or one decoded column
// of a window for scans. Both kinds share one budget.
type block struct {
	table.Block
	partial bool // the rows lack some columns, and are not cached
	column  []value.Value
}

// blockKey names a block of rows by file and number, or a column by serial, first ordinal
// and column.
type blockKey struct {
	file   fileKey
	serial uint64
	number uint32
	column ident.ColumnID
}

func rowsKey(f fileKey, number uint32) blockKey { return blockKey{file: f, number: number} }

// newBlock returns a block of whole rows. It copies the slices, which would otherwise keep
// the rows of evicted neighbours in memory.
func (f *file) newBlock(first row.Place, seqs []clock.Seq, payloads [][]byte) *block {
	s := f.Layout().Schema
	b := table.Block{First: first, Schema: s.Version, Codec: s.Codec, Seqs: slices.Clone(seqs),
		Payloads: slices.Clone(payloads), Bytes: blockOverhead}
	for _, p := range payloads {
		b.Bytes += int64(rowOverhead + len(p))
	}
	return &block{Block: b}
}

// blockSize estimates the memory of a block of rows.
func (f *file) blockSize() int64 {
	size := int64(rowOverhead)
	for i := range f.Layout().Columns {
		size += f.ValueBytes(i)
	}
	return size * min(int64(f.rows), f.NumRows())
}

// CachedBlock implements table.BlockCache.
func (r *Reader) CachedBlock(p store.Partition, at row.Place) *table.Block {
	key := fileKey{p.ID, at.Segment}
	if f, ok := r.files.get(key); ok {
		if b, ok := r.blocks.get(rowsKey(key, at.Ordinal/f.rows)); ok {
			return &b.Block
		}
		if b, ok := r.rows.get(rowsKey(key, at.Ordinal)); ok {
			return &b.Block
		}
	}
	return nil
}

// CountCached implements table.BlockCache.
func (r *Reader) CountCached(rows int) {
	r.meter.rows.Add(int64(rows))
	r.meter.hits.Add(int64(rows))
}

// missKey names what a large read has not found in the cache.
type missKey struct {
	block   blockKey
	columns uint64 // a hash of the ids of a window's columns
}

// repeats notes that a large read has missed the cache, and reports whether it should fill
// it. This is the admission rule of the 2Q policy: the keys of recent misses are remembered,
// as many as would fill half of the cache, and data is cached only when it is missed again
// within that distance. A read that is too large for the cache therefore never displaces
// anything, and one that is repeated is served from memory from the third time on.
func (r *Reader) repeats(k missKey, bytes int64) bool {
	const least = 4 << 10 // keeps the memory of the keys themselves small
	if _, ok := r.missed.get(k); ok {
		r.missed.remove(k)
		return true
	}
	r.missed.put(k, struct{}{}, max(bytes, least))
	return false
}
