package table

import (
	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/store"
)

// Batch holds consecutive live rows of an iteration, column by column. It must not be modified.
type Batch struct {
	Schema ident.SchemaVersion
	// Seqs has the seq of each row's last change, and is never empty.
	Seqs []clock.Seq
	// Columns has each column's values, indexed by the column's position in the schema version.
	// Columns that were not needed are nil. ENUM values are given as their labels.
	Columns [][]value.Value
}

// BatchScan is a [Scan] that can read consecutive rows of a segment (a run) without their records.
type BatchScan interface {
	Scan

	// Run must be called after each successful Take of a forward iteration, with the record's
	// primary key and its number among all records so far. If the records that follow are known to
	// be exactly the next rows of the same segment, it returns how many they are and the last one's
	// key, which is within the wanted range. The caller must then Read all of them, or close the
	// scan.
	Run(pk []byte, number int) (rows int, last []byte)

	// Read advances over some of the rows that Run has announced, and returns their number, which
	// is not 0. It fills b with those that pass the filter, which may be none.
	Read(b *Batch) (rows int, err error)
}

// segmentRun is a sequence of rows that Rows reads from a segment, without visiting
// their keys. Until the run ends, the cursor stays on the record before it.
type segmentRun struct {
	scan       BatchScan
	done, left int    // the numbers of rows read and remaining
	last       []byte // the primary key of the run's last row
	batch      Batch
}

// Batch returns the rows that Next has moved over, in key order, or nil if the iterator is at a
// single row. The batch is valid until the next call of Next.
func (r *Rows) Batch() *Batch {
	if r.run == nil || r.run.done == 0 {
		return nil
	}
	return &r.run.batch
}

// batches reports whether the iterator may return batches of rows. A filter with bounds on the seq
// rules that out, because it is tested on each row's record, and batches skip the records.
func (r *Rows) batches() bool {
	f := r.need.Filter
	return r.need.Batches && !r.reverse && (f == nil || f.After == 0 && f.UpTo == 0)
}

// findRun starts reading in batches if the rows after the current one are consecutive in a segment.
func (r *Rows) findRun() {
	if rows, last := r.scan.batches.Run(r.it.Key(), r.read); rows > 0 {
		r.run = &segmentRun{scan: r.scan.batches, left: rows, last: last}
	}
}

// nextBatch moves to the next batch of consecutive segment rows. If it returns false, none is left,
// and the cursor's next record is the first one that was not read.
func (r *Rows) nextBatch() bool {
	run := r.run
	for run.left > 0 && r.alive() {
		rows, err := run.scan.Read(&run.batch)
		if err != nil {
			r.abandonRun()
			return false
		}
		r.read, run.done, run.left = r.read+rows, run.done+rows, run.left-rows
		if len(run.batch.Seqs) > 0 {
			return true
		}
	}
	r.run = nil
	r.it.Seek(store.Range{Lo: append(run.last[:len(run.last):len(run.last)], 0), Hi: r.hi})
	return false
}

// abandonRun closes a scan that failed while reading batches, and moves the cursor past the rows
// already read. The rest are fetched, so an error is reported at the same row as without batches.
func (r *Rows) abandonRun() {
	done := r.run.done
	r.run = nil
	r.scan.abandon()
	for i := 0; i < done && (i%checkEvery != 0 || r.alive()) && r.it.Next(); i++ {
	}
}
