package segment

import (
	"context"
	"slices"
	"sync"

	"github.com/apache/arrow-go/v18/parquet/file"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Reader reads long runs of a segment's rows, wherever the caller is, a window at
// a time. First it reads the columns that conditions are about, and the others
// only of rows that meet them; row groups that can have none by their statistics
// are not read at all. It holds these columns of one row group as they are in the
// file, is used by one goroutine and must be closed.
type Reader struct {
	file   *File
	at     []int // positions in the file of what is read: columns, and the seq
	order  []int // of at: columns with conditions first
	judged int   // how many of order have conditions
	meets  []func(value.Value) bool
	prune  Prune
	stats  ReaderStats

	number int // of the open row group, -1 for none
	parts  [2]loaded
	pages  [][]page
	from   []decoder // by at; nil until it is read
	last   []int     // page that the decoder has read

	all, rows []int64
	seqs      []clock.Seq
	kept      []int
	on        []int // positions in a page
	vals      [][]value.Value
}

// ReaderStats count what a Reader has done.
type ReaderStats struct {
	Groups, Pruned int   // row groups that it was at, and of them those not read
	Rows           int64 // of which at least one column was read
}

// loaded is what was read of a row group: of columns with conditions, or of the
// others.
type loaded struct {
	span *span
	rows *file.RowGroupReader
}

// Reader returns a Reader of the given columns, nil for all of the layout.
func (f *File) Reader(columns []ident.ColumnID, conditions []row.Condition) *Reader {
	r := &Reader{file: f, at: f.wanted(columns), prune: Prune{Conditions: conditions}, number: -1}
	r.meets = make([]func(value.Value) bool, len(r.at))
	for i := range conditions {
		c := &conditions[i]
		p := f.layout.position(c.Column)
		if p < 0 || c.Meets == nil || f.layout.Schema.Kinds[p] != c.Kind {
			continue
		}
		n := slices.Index(r.at, p)
		if n < 0 {
			continue // the caller judges what it does not read
		}
		if first := r.meets[n]; first != nil {
			r.meets[n] = func(v value.Value) bool { return first(v) && c.Meets(v) }
			continue
		}
		r.meets[n] = c.Meets
		r.order = append(r.order, n)
	}
	r.judged = len(r.order)
	for n, p := range r.at {
		if p >= 0 && r.meets[n] == nil {
			r.order = append(r.order, n)
		}
	}
	r.vals = make([][]value.Value, len(r.at))
	return r
}

// Stats returns what r has done so far.
func (r *Reader) Stats() ReaderStats { return r.stats }

// Close gives back memory, that of a window that r has read too: what was taken
// out of it stays as it is, and it has no rows any more.
func (r *Reader) Close(windows ...*Window) {
	r.leave()
	for i := range r.vals {
		giveBack(r.vals[i])
		r.vals[i] = nil
	}
	for _, w := range windows {
		for i := range w.Columns {
			giveBack(w.Columns[i])
		}
		*w = Window{}
	}
}

// columns are columns of windows between two scans.
var columns sync.Pool

func borrow() []value.Value {
	if c, ok := columns.Get().(*[]value.Value); ok {
		return (*c)[:0]
	}
	return make([]value.Value, 0, windowRows)
}

func giveBack(c []value.Value) {
	if cap(c) != windowRows {
		return
	}
	c = c[:windowRows]
	clear(c) // lets go of strings
	columns.Put(&c)
}

func (r *Reader) leave() {
	for _, d := range r.from {
		if d != nil {
			d.close()
		}
	}
	for i := range r.parts {
		if s := r.parts[i].span; s != nil {
			s.release()
		}
		r.parts[i] = loaded{}
	}
	r.number, r.from = -1, nil
}

// Read makes w the window that has the row of an ordinal. What w had before is
// written over, but not its strings. After an error w has no rows.
func (r *Reader) Read(ctx context.Context, ordinal uint32, w *Window) error {
	w.empty(0, 0)
	if err := ctx.Err(); err != nil {
		return fault.From(err)
	}
	if pruned, err := r.Prune(ordinal, w); pruned || err != nil {
		return err
	}
	g := &r.file.groups[r.number]
	first, end := r.file.WindowBounds(ordinal)
	return r.window(w, g, int64(first)-g.first, int64(end-first))
}

// Prune reports whether the statistics of a row's row group rule out the conditions. If so, w
// becomes a window of that row group without any row that meets them; otherwise it has no rows.
func (r *Reader) Prune(ordinal uint32, w *Window) (pruned bool, err error) {
	w.empty(0, 0)
	f := r.file
	if int64(ordinal) >= f.rows {
		return false, f.damage("row %d was requested, but it has only %d rows", ordinal, f.rows)
	}
	number := f.groupOf(ordinal)
	if number == r.number {
		return false, nil
	}
	keep, err := r.enter(number)
	if err != nil || keep {
		return false, err
	}
	w.empty(f.groups[number].first, f.groups[number].rows)
	return true, nil
}

// enter leaves the open row group for another, and reports whether that may have
// rows that meet the conditions.
func (r *Reader) enter(number int) (keep bool, err error) {
	r.leave()
	r.stats.Groups++
	err = r.file.guard(func() error {
		keep, err = r.file.keeps(number, &r.prune)
		return err
	})
	if err != nil || !keep {
		r.stats.Pruned++
		return false, err
	}
	if r.pages, err = r.file.pages(number); err != nil {
		return false, err
	}
	r.number = number
	r.from, r.last = make([]decoder, len(r.at)), make([]int, len(r.at))
	return true, nil
}

// window reads n rows of the open row group from one on.
func (r *Reader) window(w *Window, g *group, from, n int64) error {
	r.stats.Rows += n
	r.all = slices.Grow(r.all[:0], int(n))[:n]
	for i := range r.all {
		r.all[i] = from + int64(i)
	}
	rows := r.all
	for i, c := range r.order {
		if len(rows) == 0 {
			break
		}
		part := 0
		if i >= r.judged {
			part = 1
		}
		if err := r.load(part, g); err != nil {
			return err
		}
		err := r.file.guard(func() error { return r.column(part, c, rows) })
		if err != nil {
			return err
		}
		if part == 0 {
			rows = r.narrow(r.order[:i], rows)
		}
	}
	r.deliver(w, rows)
	w.first, w.rows = uint32(g.first+from), uint32(n)
	w.fill(rows, from)
	return nil
}

// load reads the columns with conditions, part 0, or the others of the open row
// group.
func (r *Reader) load(part int, g *group) error {
	p := &r.parts[part]
	if p.rows != nil {
		return nil
	}
	list := r.order[:r.judged]
	if part == 1 {
		list = r.order[r.judged:]
	}
	var all []extent
	for _, n := range list {
		k := g.chunks[r.at[n]]
		all = append(all, extent{lo: k.lo, hi: k.hi})
	}
	if p.span == nil {
		p.span = &span{file: r.file}
	}
	if err := p.span.load(all); err != nil {
		return err
	}
	return r.file.guard(func() error {
		in, err := r.file.reader(p.span)
		if err == nil {
			p.rows = in.RowGroup(r.number)
		}
		return err
	})
}

// column reads those values of a column that meet its condition, of ascending
// rows of the row group, into vals and kept, or into seqs.
func (r *Reader) column(part, n int, rows []int64) error {
	if err := r.open(part, n); err != nil {
		return err
	}
	read := r.pageValues
	switch {
	case n == len(r.at)-1:
		read, r.seqs = r.pageSeqs, slices.Grow(r.seqs[:0], len(rows))
	case r.meets[n] == nil && cap(r.vals[n]) < len(rows):
		r.vals[n] = borrow()
	}
	r.vals[n], r.kept = r.vals[n][:0], r.kept[:0]
	pages, total := r.pages[r.at[n]], r.file.groups[r.number].rows
	for done := 0; done < len(rows); {
		p := pageOf(pages, rows[done])
		first, end := pages[p].first, total
		if p+1 < len(pages) {
			end = pages[p+1].first
		}
		if p != r.last[n]+1 {
			if err := r.from[n].seek(first); err != nil {
				return err
			}
		}
		r.last[n] = p
		count, _ := slices.BinarySearch(rows[done:], end)
		if err := read(n, first, int(end-first), rows[done:done+count], done); err != nil {
			return err
		}
		done += count
	}
	return nil
}

// pageValues reads some rows of the next page of a column. The page has size rows from first
// on, and done rows of the window were read from earlier pages.
func (r *Reader) pageValues(n int, first int64, size int, rows []int64, done int) (err error) {
	if d, ok := r.from[n].(pageDecoder); ok && r.meets[n] == nil && len(rows) == size {
		vals := r.vals[n][:done+size]
		if ok, err := d.page(vals[done:]); ok {
			r.vals[n] = vals
			return err
		}
	}
	r.on = slices.Grow(r.on[:0], len(rows))[:len(rows)]
	for i, row := range rows {
		r.on[i] = int(row - first)
	}
	r.vals[n], r.kept, err = r.from[n].sift(size, r.on, r.meets[n], done, r.vals[n],
		slices.Grow(r.kept, len(rows)))
	return err
}

// pageSeqs is pageValues for the seqs, which need not become values.
func (r *Reader) pageSeqs(n int, first int64, size int, rows []int64, done int) error {
	d, ok := r.from[n].(*scalarDecoder[int64])
	if !ok {
		return errChunk
	}
	page, _, err := d.read(size, d.chunk.ReadBatchInPage)
	if err != nil {
		return err
	}
	r.seqs = r.seqs[:done+len(rows)]
	seqs := r.seqs[done:]
	for i, row := range rows {
		seqs[i] = clock.Seq(page[row-first])
	}
	return nil
}

// open makes the decoder of a column of the open row group.
func (r *Reader) open(part, n int) error {
	if r.from[n] != nil {
		return nil
	}
	var err error
	r.from[n], err = r.file.pageDecoderOf(r.parts[part].rows, r.at[n])
	r.last[n] = -2
	return err
}

// narrow leaves of rows, and of the columns that were read of them, those that
// the last column has kept.
func (r *Reader) narrow(read []int, rows []int64) []int64 {
	if len(r.kept) == len(rows) {
		return rows
	}
	for _, n := range read {
		for i, k := range r.kept {
			r.vals[n][i] = r.vals[n][k]
		}
		r.vals[n] = r.vals[n][:len(r.kept)]
	}
	r.rows = slices.Grow(r.rows[:0], len(r.kept))[:len(r.kept)]
	for i, k := range r.kept {
		r.rows[i] = rows[k] // which may be in r.rows, further behind
	}
	return r.rows
}

// deliver gives w what was read of the rows that are left.
func (r *Reader) deliver(w *Window, rows []int64) {
	last := len(r.at) - 1
	if w.Columns == nil {
		w.Columns = make([][]value.Value, last)
	}
	if len(rows) == 0 {
		return
	}
	for i := range w.Columns {
		if r.at[i] >= 0 { // the two exchange their memory
			w.Columns[i], r.vals[i] = r.vals[i], w.Columns[i]
		}
	}
	w.Seqs, r.seqs = r.seqs, w.Seqs
}
