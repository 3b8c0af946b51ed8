package scan

import (
	"cmp"
	"math"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/text/textsearch"
)

// sampleRows is the number of rows up to which a count is exact. A higher one is estimated from so
// many rows, to within about 3%.
const sampleRows = 1024

// sample holds the rows from which the statistics of a search are computed. The owner's rows and
// the rows with each term must each include the sampleRows+1 with the lowest hashes. Others make no
// difference, so the statistics don't depend on which rows are indexed.
type sample struct {
	rows    []sampledRow
	highest uint64 // the hash above which rows are dropped, or 0
	terms   []termSample
}

type sampledRow struct {
	hash   uint64
	length int
}

// addRow adds a row, and now and then drops those that make no difference.
func (s *sample) addRow(hash uint64, length int) {
	if s.highest > 0 && hash > s.highest {
		return
	}
	if s.rows = append(s.rows, sampledRow{hash, length}); len(s.rows) == 4*sampleRows {
		s.sortRows()
		s.rows, s.highest = s.rows[:sampleRows+1], s.rows[sampleRows].hash
	}
}

// sortRows sorts the rows by hash, unless all of them count.
func (s *sample) sortRows() {
	if len(s.rows) > sampleRows {
		slices.SortFunc(s.rows, func(a, b sampledRow) int { return cmp.Compare(a.hash, b.hash) })
	}
}

// termSample holds rows with one term.
type termSample struct {
	rows        int
	shortHashes []uint16 // none for a prefix, whose rows are all counted
}

func (s *termSample) add(t textsearch.Term, shortHash uint16) {
	if s.rows++; !t.Prefix {
		s.shortHashes = append(s.shortHashes, shortHash)
	}
}

// count returns the number of rows with the term.
func (s *termSample) count() int64 {
	if len(s.shortHashes) <= sampleRows {
		return int64(s.rows)
	}
	slices.Sort(s.shortHashes)
	return int64(estimateRows((float64(s.shortHashes[sampleRows]) + 0.5) / (math.MaxUint16 + 1)))
}

// estimateRows returns the number of rows if the sample covers a fraction of all possible hashes.
func estimateRows(fraction float64) float64 {
	const minFraction = 1e-7
	return max(sampleRows/max(fraction, minFraction), sampleRows+1)
}

// statistics returns those of the owner's rows. They depend only on the rows' keys and texts.
func (s *sample) statistics() textsearch.Stats {
	s.sortRows()
	first := s.rows[:min(len(s.rows), sampleRows)]
	stats := textsearch.Stats{Docs: int64(len(first)), DocFreqs: make([]int64, len(s.terms))}
	for _, r := range first {
		stats.Tokens += int64(r.length)
	}
	for i := range s.terms {
		stats.DocFreqs[i] = s.terms[i].count()
	}
	if len(s.rows) > sampleRows {
		rows := max(estimateRows(float64(s.rows[sampleRows].hash)/math.MaxUint64),
			float64(slices.Max(stats.DocFreqs)))
		stats.Docs, stats.Tokens = int64(rows), int64(rows*float64(stats.Tokens)/sampleRows)
	}
	return stats
}
