package table

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Scan reads long runs of cold rows, without those that a filter excludes. It is
// used by one goroutine and must be closed.
type Scan interface {
	// Take sets a cold record's Values, which are valid until the next call. ok is
	// false if the filter excludes the row. After an error the record is unchanged.
	Take(rec *row.Record) (ok bool, err error)
	Close()
}

// Wanted describes a long read of a user's cold rows.
type Wanted struct {
	Part    store.Partition
	User    ident.UserID
	Lo, Hi  []byte // primary keys [Lo, Hi); a nil Hi is the end
	Columns []ident.ColumnID
	Filter  *row.Filter
	Reverse bool
	Batches bool // the read will use a BatchScan, if it gets one
	Passed  int  // how many cold rows were read already
}

// Outlook estimates how many segments and rows a read of a user's rows would use.
type Outlook struct {
	Segments     int   // the user's segments that have live rows
	ByKey        int   // segments skipped because no key is in the range
	ByStatistics int   // further segments skipped because their statistics rule out the filter
	Groups       int   // Parquet row groups in the segments that are not skipped
	GroupsPruned int   // row groups that the filter excludes by their statistics
	Rows         int64 // live rows in the segments that are not skipped
	Scans        bool  // the read would use a Scan rather than Fetch
	Unknown      bool  // the segments' statistics could not be read
}

// scanner holds the Scan of a Rows. It requests one at the first cold row, and
// again as the iteration gets longer; Cold.Scan decides whether it is worthwhile.
type scanner struct {
	scan     Scan
	batches  BatchScan // the same scan, if it is used for batches
	disabled bool      // scanning has failed or is impossible
	passed   int       // number of cold rows read without a scan
	asked    int       // number of scanThresholds that have been tried
}

// After reading this many cold rows one by one, a scanner tries to scan their segments instead.
var scanThresholds = [...]int{0, firstWindow, longWindow}

func (s *scanner) due() bool {
	return !s.disabled && s.asked < len(scanThresholds) && s.passed >= scanThresholds[s.asked]
}

func (s *scanner) open(ctx context.Context, t Table, v *store.View, w Wanted) bool {
	for s.due() {
		s.asked++
	}
	if t.Cold == nil {
		s.disabled = true
		return false
	}
	w.Passed = s.passed
	scan, err := t.Cold.Scan(ctx, v, w)
	s.scan, s.disabled = scan, err != nil // on an error, rows are read with Fetch, which reports it
	if w.Batches {
		s.batches, _ = scan.(BatchScan)
	}
	return scan != nil
}

// abandon stops scanning for good after an error. The remaining rows are fetched,
// so that a damaged or unavailable row fails only a read that reaches it.
func (s *scanner) abandon() {
	s.close()
	s.disabled = true
}

func (s *scanner) close() {
	if s.scan != nil {
		s.scan.Close()
		s.scan, s.batches = nil, nil
	}
}
