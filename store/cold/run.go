package cold

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/store/manifest"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Dense ranges
//
// Every cold row has a record in the store, and stepping over that record costs several times
// as much as decoding the row. A range of a segment's ordinals is dense in a view if the
// owner's records from its first key to its last are exactly the records of those rows. A
// scan can read such a range from the file alone. Nothing on disk says which ranges are dense,
// so scans note them while they step over records, and later scans check that the notes still
// hold. A note that is lost or rejected costs one scan at the usual speed.
//
// Notes are taken at a position in the owner's history: the higher of the owner's last change
// and the partition's last trimmed change. Every later write has a higher seq. A scan uses a
// noted range only if all of the following are true in its own view:
//
//  1. Its position is not below that of the notes. An older view may have rows that were
//     deleted and trimmed before the notes were taken.
//  2. The change index is complete since the notes' position, and names no key within the
//     range. Table.Stage writes a change for every insert, update and delete, including those
//     of imports and of the restore of one owner. Trimming removes an owner's changes oldest
//     first and raises Trimmed, so the index is complete if Trimmed has not passed the
//     position, or if the owner's change at that position is still there.
//  3. The manifest counts as many live rows in the segment as it did then. This covers what
//     moves or removes records without a change: compaction and erasure. (An erasure also
//     removes changes, but with a change that is later than the notes it removes every row
//     that they describe, and nobody reads the owner's rows until it is done.)
//  4. The file has not been reopened, and has the first and last key that the manifest lists.
//
// The remaining writers can't invalidate notes. A flush replaces only hot records, and a dense
// range has none. Trimming removes only tombstones, and a tombstone ends a range; at most, a
// view from just before the trimming misses one whose history has expired. The restore of a
// table writes records without changes, but into a new partition that nobody reads yet, and
// partition ids are never reused. A Raft snapshot replaces a partition by another state of the
// same history, with its change index, counters and manifest, so the rules above apply to it
// as to any view, and readers are turned away while it is installed.

const (
	// A range is cut after maxRangeRows, so that a write, or the end of a scan's keys, makes
	// only few rows unusable.
	maxRangeRows = 1024
	// Stepping over fewer than minRunRows records costs about as much as seeking past them.
	minRunRows = 64
	// notesBytes bounds the memory of all notes. It suffices for about 60 million rows.
	notesBytes = 8 << 20
)

// denseRange is the rows of a segment from first to last, inclusive. Two ranges that share a
// row are dense together.
type denseRange struct {
	first, last       uint32
	firstKey, lastKey []byte
}

// notes are the known dense ranges of a segment. They are immutable.
type notes struct {
	position clock.Seq
	live     uint32
	ranges   []denseRange // ascending; at most one row is shared by two of them
}

// tracker uses and extends the notes on one segment during a forward scan.
type tracker struct {
	entry   *manifest.Entry // nil if the segment is not tracked
	known   []denseRange    // dense in the scan's view
	next    int             // the first of known that does not end before the current row
	learned []denseRange
	stale   bool // the cached notes should be replaced even if nothing is learned

	open   denseRange // being learned, if number is not 0
	number int        // of the record of open.last in the walk
}

var _ table.BatchScan = (*scan)(nil)

// track returns a tracker with the notes on a segment that hold in the scan's view.
func (s *scan) track(p *part) *tracker {
	i := slices.IndexFunc(s.within, func(e manifest.Entry) bool { return e.ID == p.id })
	if i < 0 || s.within[i].Live <= minRunRows || !s.history.load() {
		return &tracker{}
	}
	e := &s.within[i]
	first, last := p.file.Keys()
	if !bytes.Equal(first, e.MinKey) || !bytes.Equal(last, e.MaxKey) {
		return &tracker{}
	}
	t := &tracker{entry: e}
	n, ok := s.from.notes.get(p.file.serial)
	if !ok || n.live != e.Live {
		return t
	}
	changed, ok := s.history.since(n.position)
	if !ok {
		return t
	}
	t.known, t.stale = n.ranges, n.position != s.history.position
	if len(changed) > 0 {
		t.known = slices.DeleteFunc(slices.Clone(n.ranges), func(r denseRange) bool {
			i, _ := slices.BinarySearchFunc(changed, r.firstKey, bytes.Compare)
			return i < len(changed) && bytes.Compare(changed[i], r.lastKey) <= 0
		})
	}
	return t
}

// Run implements table.BatchScan.
func (s *scan) Run(pk []byte, number int) (rows int, last []byte) {
	p, ordinal := s.taken, s.ordinal
	if p.tracker == nil {
		p.tracker = s.track(p)
	}
	t := p.tracker
	if t.entry == nil {
		return 0, nil
	}
	for t.next < len(t.known) && t.known[t.next].last <= ordinal {
		t.next++
	}
	t.extend(pk, ordinal, number)
	if t.next == len(t.known) || ordinal < t.known[t.next].first {
		if t.number == 0 {
			t.begin(pk, ordinal, number)
		}
		return 0, nil
	}
	t.finish()
	end := ordinal
	for _, r := range t.known[t.next:] {
		if r.first > end || s.want.Hi != nil && bytes.Compare(r.lastKey, s.want.Hi) >= 0 {
			break
		}
		end, last = r.last, r.lastKey
	}
	if rows = int(end - ordinal); rows < minRunRows {
		return 0, nil
	}
	s.runEnd = end
	t.begin(last, end, number+rows)
	return rows, last
}

func (t *tracker) begin(pk []byte, ordinal uint32, number int) {
	t.open.first, t.open.last, t.number = ordinal, ordinal, number
	t.open.firstKey = append(t.open.firstKey[:0], pk...)
}

// extend adds a row to the open range if both its record and its ordinal come next, and
// finishes the range otherwise, or when it is full.
func (t *tracker) extend(pk []byte, ordinal uint32, number int) {
	r := &t.open
	if t.number == 0 || number != t.number+1 || ordinal != r.last+1 {
		t.finish()
		return
	}
	r.last, r.lastKey, t.number = ordinal, append(r.lastKey[:0], pk...), number
	if r.last-r.first == maxRangeRows {
		t.finish()
	}
}

func (t *tracker) finish() {
	if r := t.open; t.number != 0 && r.last-r.first >= minRunRows {
		r.firstKey, r.lastKey = bytes.Clone(r.firstKey), bytes.Clone(r.lastKey)
		t.learned = append(t.learned, r)
	}
	t.number = 0
}

// saveNotes caches what the scan knows of a segment.
func (s *scan) saveNotes(p *part) {
	t := p.tracker
	if t == nil {
		return
	}
	if t.finish(); len(t.learned) == 0 && !t.stale {
		return
	}
	n := &notes{position: s.history.position, live: t.entry.Live,
		ranges: slices.Concat(t.known, t.learned)}
	slices.SortFunc(n.ranges, func(a, b denseRange) int { return cmp.Compare(a.first, b.first) })
	const overhead = 100 // bytes of a range, and of the notes
	size := overhead
	for _, r := range n.ranges {
		size += overhead + len(r.firstKey) + len(r.lastKey)
	}
	s.from.notes.put(p.file.serial, n, int64(size))
}

// Read implements table.BatchScan.
func (s *scan) Read(b *table.Batch) (rows int, err error) {
	p, first := s.taken, s.ordinal+1
	if !p.current.Has(first) {
		if err := s.move(p, first); err != nil {
			return 0, err
		}
	}
	w := p.current
	_, end := w.Bounds()
	end = min(end, s.runEnd+1)
	lo, hi := w.Range(first, end)
	if e := p.tracker.entry; lo < hi && (w.Seqs[lo] < e.MinSeq || w.Seqs[lo] > e.MaxSeq) {
		return 0, p.file.another(first)
	}
	if b.Columns == nil {
		b.Columns = make([][]value.Value, len(p.vals))
	}
	b.Schema, b.Seqs = p.file.Layout().Schema.Version, w.Seqs[lo:hi:hi]
	for c := 0; c < len(p.at) && lo < hi; c++ {
		b.Columns[p.at[c]] = w.Columns[c][lo:hi:hi]
	}
	s.ordinal = end - 1
	return int(end - first), nil
}
