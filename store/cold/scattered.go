package cold

import (
	"github.com/kalamdb/kalamdb-go/commons/clock"
)

// Scattered rows
//
// With random primary keys, each row of a page that is read through an index is in another block.
// The blocks of 60 messages take 4 MiB, so a few pages would fill the cache with neighbours that
// nobody reads. Reader.rows therefore caches such rows singly, as blocks of one row.
//
// It has its own eviction order, since whole blocks would soon displace the rows in a common one.
// Its bytes are subtracted from the budget of the blocks, which lose nothing while it is empty.
const (
	singleRowsShare = 4   // single rows take at most one part in so many of the cache
	maxSingleRows   = 256 // of one fetch, so that a long read displaces few rows
	// singleOverhead is the memory of a cache entry and a block's header, beyond Block.Bytes.
	singleOverhead = 120
)

// takeSingleRows fills the records that are cached singly, and appends the others to rest.
func (r *Reader) takeSingleRows(f *file, key fileKey, list, rest []wanted) ([]wanted, error) {
	for _, w := range list {
		if b, ok := r.rows.get(rowsKey(key, w.place.Ordinal)); !ok {
			rest = append(rest, w)
		} else if err := w.take(f, b, 0); err != nil {
			return nil, err
		}
	}
	return rest, nil
}

// cacheSingleRows caches records that were fetched with all their columns, unless they are many,
// or the file has so few blocks that those serve as well.
func (r *Reader) cacheSingleRows(f *file, key fileKey, list []wanted) {
	if len(list) > maxSingleRows || f.NumRows() <= scatteredBlocks*int64(f.rows) {
		return
	}
	for _, w := range list {
		b := f.newBlock(w.place, []clock.Seq{w.rec.Seq}, [][]byte{w.rec.Payload})
		r.rows.put(rowsKey(key, w.place.Ordinal), b, b.Bytes+singleOverhead)
	}
	_, bytes := r.rows.size()
	r.blocks.reserve(bytes)
}
