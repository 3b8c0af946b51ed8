package cold

import "sync/atomic"

// meter counts what a Reader does.
type meter struct {
	fetches, rows, hits, read, bytes, opened atomic.Int64

	scans, scanned, prunedByKey        atomic.Int64
	groups, prunedByStats, rowsScanned atomic.Int64
}

// Figures are what a Reader has done since it was made, and what it holds.
type Figures struct {
	Fetches     int64 // from one segment each
	RowsFetched int64 // that were asked for
	RowsCached  int64 // of these, those that were in memory
	RowsRead    int64 // out of files, neighbours included
	BytesRead   int64 // of files
	FilesOpened int64
	OpenFiles   int64
	CacheBytes  int64

	Scans          int64 // reads that went over to scanning
	SegmentsRead   int64 // by scans; one counts once for each
	SegmentsPruned int64 // of users of scans, that have no key in their range
	GroupsRead     int64 // row groups that scans came to
	GroupsPruned   int64 // of these, those whose statistics met no condition
	RowsScanned    int64
}

// Figures returns what r has done.
func (r *Reader) Figures() Figures {
	open, held := r.files.size()
	_, rows := r.blocks.size()
	_, single := r.rows.size()
	return Figures{
		Fetches: r.meter.fetches.Load(), RowsFetched: r.meter.rows.Load(),
		RowsCached: r.meter.hits.Load(), RowsRead: r.meter.read.Load(),
		BytesRead: r.meter.bytes.Load(), FilesOpened: r.meter.opened.Load(),
		OpenFiles: int64(open), CacheBytes: held + rows + single,
		Scans: r.meter.scans.Load(), SegmentsRead: r.meter.scanned.Load(),
		SegmentsPruned: r.meter.prunedByKey.Load(), GroupsRead: r.meter.groups.Load(),
		GroupsPruned: r.meter.prunedByStats.Load(), RowsScanned: r.meter.rowsScanned.Load(),
	}
}
