package importer

import (
	"hash/fnv"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

// A request has one INSERT for each owner, and an INSERT costs the server several times as much as
// a row. If the owners of a file alternate, each row would get its own. So the batches of an import
// with owners are large windows of the file, which are sorted by owner and sent in many requests.
// Each owner's rows keep their order.
//
// The progress still advances by whole batches, and an interrupted one is repeated with the same
// request ids. Only after a refused row does the user edit the file, so that the requests change.
// The state then lists the hashes of the batch's rows that have arrived, and later runs skip those.
//
// If the server generates the keys, batches stay small and unsorted: once the request ids have
// expired, the user must be able to resume at a row number.

// Limits of a batch that is sorted by owner.
const (
	windowRows   = 100_000
	windowValues = 1_000_000
	windowSize   = 16 << 20
)

// batchLimits are the limits of a batch, or of a request.
type batchLimits struct{ rows, size, owners int }

func (l batchLimits) reached(rows, size, owners int) bool {
	return rows >= l.rows || size >= l.size || owners >= l.owners
}

func (s *sender) requestLimits() batchLimits {
	return batchLimits{max(1, min(batchRows, batchValues/max(1, len(s.targets)))), batchSize,
		batchOwners}
}

func (s *sender) batchLimits() batchLimits {
	if !s.sortsByOwner {
		return s.requestLimits()
	}
	return batchLimits{min(windowRows, windowValues/max(1, len(s.targets))), windowSize, windowRows}
}

func sortByOwner(rows []batchRow) {
	slices.SortStableFunc(rows, func(a, b batchRow) int { return strings.Compare(a.owner, b.owner) })
}

// nextRequest returns the first of a batch's remaining rows that fit into a request.
func (s *sender) nextRequest(rows []batchRow) []batchRow {
	if !s.sortsByOwner {
		return rows
	}
	limits, size, owners := s.requestLimits(), 0, 0
	for i, r := range rows {
		if i == 0 || r.owner != rows[i-1].owner {
			owners++
		}
		if size += r.size; limits.reached(i+1, size, owners) {
			return rows[:i+1]
		}
	}
	return rows
}

// hashOf identifies the content of a record.
func hashOf(rec *record) uint64 {
	h := fnv.New64a()
	for _, x := range rec.cells {
		if x.form != absent { // a later record may add fields
			h.Write([]byte(x.text))
			h.Write([]byte{0})
		}
	}
	return h.Sum64()
}

// rowSet counts rows by their hashes.
type rowSet map[uint64]int

// take removes a row, and reports whether the set had it.
func (s rowSet) take(hash uint64) bool {
	n := s[hash]
	if n > 1 {
		s[hash] = n - 1
	} else {
		delete(s, hash)
	}
	return n > 0
}

func (s rowSet) count() (n int64) {
	for _, rows := range s {
		n += int64(rows)
	}
	return n
}

// errArrivedChanged is the error for rows of state.Ahead that the file no longer has.
func (j *job) errArrivedChanged(missing rowSet) error {
	return fault.New(fault.InvalidParameter, "%s no longer has %s that an earlier run imported; "+
		"undo that change, or keep those rows as they are with --from %d --skip-existing",
		j.name, units.Count(missing.count(), "row"), j.state.Rows+1)
}
