// Package cold reads rows from segments, by their positions or in a scan. What writes segments is
// core/cold.
//
// A Reader is safe for concurrent use. What it holds in memory is bounded, whatever
// the number of rows, users and segments. Its only goroutines read ahead, and end with
// the scan or the fetch that started them.
package cold

import (
	"context"
	"path"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/internal/records/rowuse"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/manifest"
	"github.com/kalamdb/kalamdb-go/store/object"
	"github.com/kalamdb/kalamdb-go/store/segment"
)

// Options are what a Reader works with. Bucket is required.
type Options struct {
	// Bucket returns the files of a storage.
	Bucket func(context.Context, ident.StorageID) (object.Bucket, error)
	// Mend has the file of a segment be whole again that is missing or damaged, and
	// reports whether it is; an error is why the rows can't be read. nil where there is
	// no other copy.
	Mend func(context.Context, store.Partition, ident.UserID, *manifest.Entry) (bool, error)

	CacheBytes int64 // bounds the rows that are kept in memory after they were fetched
	FileBytes  int64 // bounds what is kept in memory of open segments
	Reads      Reads // how long reads go, for comparing

	// Memory is charged for the owners that are loaded ahead of a scan. It may be nil.
	Memory *memory.Budget
}

// Reads is a way in which long reads take rows out of segments.
type Reads uint8

// The ways of long reads.
const (
	ReadsEither  Reads = iota // as it is cheaper
	ReadsByPlace              // each row by its place, as short ones do
	ReadsByScan               // all rows
)

// Reader reads the segments of a database.
type Reader struct {
	opts   Options
	files  *cache[fileKey, *file]
	blocks *cache[blockKey, *block]
	rows   *cache[blockKey, *block]  // by ordinal; see scattered.go
	missed *cache[missKey, struct{}] // see repeats
	notes  *cache[uint64, *notes]    // by file.serial
	serial atomic.Uint64             // of the last file
	meter  meter

	preloads *fair.Slots // one is held for each owner that is being preloaded

	stalled stalledFiles
	use     rowuse.Tracker
}

// NewReader returns a Reader.
func NewReader(o Options) *Reader {
	return &Reader{
		opts:   o,
		files:  newCache[fileKey, *file](o.FileBytes),
		blocks: newCache[blockKey, *block](o.CacheBytes),
		rows:   newCache[blockKey, *block](o.CacheBytes / singleRowsShare),
		missed: newCache[missKey, struct{}](o.CacheBytes / 2),
		notes:  newCache[uint64, *notes](notesBytes),

		preloads: fair.NewSlots(fair.Limits{Shared: maxPreloads}),
	}
}

// RowUse returns the record of the rows that were read from tables with this Reader.
func (r *Reader) RowUse() *rowuse.Tracker { return &r.use }

// fileKey names a segment.
type fileKey struct {
	part store.PartitionID
	id   ident.SegmentID
}

// file is an open segment.
type file struct {
	*segment.File
	name   string
	rows   uint32 // of a block
	serial uint64 // differs each time that a file is opened, and is not 0

	memory  int64 // in bytes
	distant bool  // reads go to a bucket
}

// pauseIfDistant gives up the caller's processor before a read that may wait for a bucket.
func (f *file) pauseIfDistant(ctx context.Context) {
	if f.distant {
		fair.Pause(ctx)
	}
}

// Forget lets go of a segment whose file is another now, or none.
func (r *Reader) Forget(p store.PartitionID, id ident.SegmentID) { r.files.remove(fileKey{p, id}) }

// mends reports whether a segment that could not be read because of damage has been
// mended, and is to be read again. It sets err to why not, if there is more to say.
func (r *Reader) mends(ctx context.Context, v *store.View, p store.Partition, u ident.UserID,
	id ident.SegmentID, err *error,
) bool {
	if r.opts.Mend == nil || !fault.Is(*err, fault.Corruption) {
		return false
	}
	e, found, failed := manifest.Get(v, nil, p, u, id)
	if failed != nil || !found {
		return false
	}
	ok, failed := r.opts.Mend(ctx, p, u, &e)
	if failed != nil {
		*err = failed
		return false
	}
	r.Forget(p.ID, id)
	return ok
}

// ListingPath returns where the listing of a segment's folder lies in its storage.
func ListingPath(e *manifest.Entry) string {
	return path.Join(path.Dir(e.Path), segment.ListingName)
}

// Listed returns what is listed of a segment.
func Listed(e *manifest.Entry) segment.Listed {
	return segment.Listed{File: path.Base(e.Path), Schema: e.Schema, Info: InfoOf(e)}
}

// InfoOf returns what was in the file of a segment when it was written.
func InfoOf(e *manifest.Entry) segment.Info {
	return segment.Info{Rows: int64(e.Rows), Bytes: e.Bytes, MinKey: e.MinKey, MaxKey: e.MaxKey,
		MinSeq: e.MinSeq, MaxSeq: e.MaxSeq, Checksum: e.Checksum}
}
