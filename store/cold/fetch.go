package cold

import (
	"cmp"
	"context"
	"crypto/sha256"
	"io"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/outbound/readahead"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/manifest"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/segment"
)

// wanted is a record that is to be fetched.
type wanted struct {
	place row.Place
	rec   *row.Record
}

// Fetch implements table.Cold.
func (r *Reader) Fetch(ctx context.Context, v *store.View, p store.Partition, u ident.UserID,
	columns []ident.ColumnID, recs []*row.Record,
) error {
	if w := readahead.WindowOf(ctx); w != nil && r.misses(p, recs) {
		r.preload(ctx, v, w.Advance(readahead.Owner{Partition: p.Name, User: u}), w.LastRows)
	}
	list := make([]wanted, len(recs))
	for i, rec := range recs {
		list[i] = wanted{rec.Place(), rec}
	}
	slices.SortFunc(list, func(a, b wanted) int {
		return cmp.Or(cmp.Compare(a.place.Segment, b.place.Segment),
			cmp.Compare(a.place.Ordinal, b.place.Ordinal))
	})
	for len(list) > 0 {
		id := list[0].place.Segment
		n := slices.IndexFunc(list, func(w wanted) bool { return w.place.Segment != id })
		if n < 0 {
			n = len(list)
		}
		err := r.fetch(ctx, v, p, u, columns, list[:n])
		if r.mends(ctx, v, p, u, id, &err) {
			err = r.fetch(ctx, v, p, u, columns, list[:n])
		}
		if err != nil {
			return fault.From(err)
		}
		list = list[n:]
	}
	return nil
}

// fetch makes the records of one segment whole.
func (r *Reader) fetch(ctx context.Context, v *store.View, p store.Partition, u ident.UserID,
	columns []ident.ColumnID, list []wanted,
) error {
	key := fileKey{p.ID, list[0].place.Segment}
	f, err := r.open(ctx, v, p, u, key)
	if err != nil {
		return err
	}
	r.meter.fetches.Add(1)
	r.meter.rows.Add(int64(len(list)))
	var missing []uint32 // numbers of blocks
	rest := list[:0:0]
	for left := list; len(left) > 0; {
		number, rows := f.firstBlock(left)
		left = left[len(rows):]
		b, ok := r.blocks.get(rowsKey(key, number))
		if !ok {
			before := len(rest)
			if rest, err = r.takeSingleRows(f, key, rows, rest); err != nil {
				return err
			}
			if len(rest) > before {
				missing = append(missing, number)
			}
			continue
		}
		for _, w := range rows {
			if err := w.take(f, b, w.place.Ordinal-number*f.rows); err != nil {
				return err
			}
		}
	}
	r.meter.hits.Add(int64(len(list) - len(rest)))
	if len(rest) == 0 {
		return nil
	}
	f.pauseIfDistant(ctx)
	return r.stalled.try(key, func() error {
		if columns != nil {
			return r.fetchSparingly(ctx, f, key, rest, columns)
		}
		return r.fetchComplete(ctx, f, key, rest, missing)
	})
}

// fetchComplete reads all columns of rows that are not cached. numbers are their blocks.
func (r *Reader) fetchComplete(
	ctx context.Context, f *file, key fileKey, list []wanted, numbers []uint32,
) (err error) {
	sparse := len(list) < len(numbers)*int(f.rows)/scattered
	if sparse && len(numbers) > scatteredBlocks {
		err = r.fetchSparingly(ctx, f, key, list, nil)
	} else {
		err = r.fetchBlocks(ctx, f, key, list, numbers)
	}
	if err == nil && sparse {
		r.cacheSingleRows(f, key, list)
	}
	return err
}

// firstBlock returns the block of the first row of a sorted list, and the rows in it.
func (f *file) firstBlock(list []wanted) (number uint32, rows []wanted) {
	number = list[0].place.Ordinal / f.rows
	n := 1
	for n < len(list) && list[n].place.Ordinal-number*f.rows < f.rows {
		n++
	}
	return number, list[:n]
}

// fetchSparingly reads no more than the given rows and columns, except for blocks that are
// needed repeatedly, which it reads whole and caches.
func (r *Reader) fetchSparingly(
	ctx context.Context, f *file, key fileKey, list []wanted, columns []ident.ColumnID,
) error {
	var once, again []wanted
	var numbers []uint32
	size := f.blockSize()
	for left := list; len(left) > 0; {
		number, rows := f.firstBlock(left)
		left = left[len(rows):]
		if r.repeats(missKey{block: rowsKey(key, number)}, size) {
			again, numbers = append(again, rows...), append(numbers, number)
		} else {
			once = append(once, rows...)
		}
	}
	if len(again) > 0 && r.fetchBlocks(ctx, f, key, again, numbers) != nil {
		once = list // the damage may be in what is not needed; if not, it is met again
	}
	if len(once) == 0 {
		return nil
	}
	return r.fetchRows(ctx, f, once, columns)
}

// Rows that lie scattered over many blocks are fetched without their neighbours.
const (
	scatteredBlocks = 8
	scattered       = 8 // one row of so many is wanted, or less
)

// fetchRows fetches just the rows of list, with some columns or all.
func (r *Reader) fetchRows(
	ctx context.Context, f *file, list []wanted, columns []ident.ColumnID,
) error {
	ordinals := make([]uint32, 0, len(list))
	for _, w := range list {
		ordinals = append(ordinals, w.place.Ordinal)
	}
	all, err := r.read(ctx, f, slices.Compact(ordinals), columns)
	if err != nil {
		return err
	}
	at := 0
	for i, w := range list {
		if i > 0 && w.place != list[i-1].place {
			at++
		}
		if err := w.take(f, all, uint32(at)); err != nil {
			return err
		}
	}
	return nil
}

// fetchBlocks fetches blocks and keeps them. Those that another is reading it
// waits for.
func (r *Reader) fetchBlocks(
	ctx context.Context, f *file, key fileKey, list []wanted, numbers []uint32,
) error {
	if last := numbers[len(numbers)-1]; int64(last)*int64(f.rows) >= f.NumRows() {
		return f.lacks(list[len(list)-1].place.Ordinal)
	}
	found := make(map[uint32]*block, len(numbers))
	others := make(map[uint32]<-chan struct{})
	if err := r.readClaimed(ctx, f, key, numbers, found, others); err != nil {
		return err
	}
	var again []uint32 // what was not read, or is too large to be kept
	for _, n := range numbers {
		if others[n] == nil {
			continue
		}
		select {
		case <-others[n]:
		case <-ctx.Done():
			return ctx.Err()
		}
		b, ok := r.blocks.get(rowsKey(key, n))
		if found[n] = b; !ok {
			again = append(again, n)
		}
	}
	if err := r.readBlocks(ctx, f, key, again, found); err != nil {
		return err
	}
	for i := range list {
		n := list[i].place.Ordinal / f.rows
		if err := list[i].take(f, found[n], list[i].place.Ordinal-n*f.rows); err != nil {
			return err
		}
	}
	return nil
}

// readClaimed puts blocks into found that nobody is reading, and the others into
// others.
func (r *Reader) readClaimed(ctx context.Context, f *file, key fileKey, numbers []uint32,
	found map[uint32]*block, others map[uint32]<-chan struct{},
) error {
	var mine []uint32
	defer func() {
		for _, n := range mine {
			r.blocks.release(rowsKey(key, n))
		}
	}()
	for _, n := range numbers {
		b, ok, wait := r.blocks.claim(rowsKey(key, n))
		switch {
		case ok:
			found[n] = b
		case wait != nil:
			others[n] = wait
		default:
			mine = append(mine, n)
		}
	}
	return r.readBlocks(ctx, f, key, mine, found)
}

// readBlocks reads blocks, keeps them, and puts them into found.
func (r *Reader) readBlocks(ctx context.Context, f *file, key fileKey, numbers []uint32,
	found map[uint32]*block,
) error {
	if len(numbers) == 0 {
		return nil
	}
	rows := uint32(f.NumRows())
	var ordinals []uint32
	for _, n := range numbers {
		for o := n * f.rows; o < min((n+1)*f.rows, rows); o++ {
			ordinals = append(ordinals, o)
		}
	}
	all, err := r.read(ctx, f, ordinals, nil)
	if err != nil {
		return err
	}
	at := 0
	for _, n := range numbers {
		end := at + int(min(f.rows, rows-n*f.rows))
		b := f.newBlock(row.Place{Segment: key.id, Ordinal: n * f.rows},
			all.Seqs[at:end], all.Payloads[at:end])
		r.blocks.put(rowsKey(key, n), b, b.Bytes)
		found[n], at = b, end
	}
	return nil
}

// take gives the record its payload, which is row i of b.
func (w *wanted) take(f *file, b *block, i uint32) error {
	if int(i) >= len(b.Seqs) {
		return f.lacks(w.place.Ordinal)
	}
	if b.Seqs[i] != w.rec.Seq {
		return fault.New(fault.Corruption, "row %d of segment file %s does not match the table's "+
			"record of it; restore the file from a backup", w.place.Ordinal, f.name)
	}
	s := f.Layout().Schema
	*w.rec = w.rec.Thaw(s.Version, s.Codec, b.Payloads[i])
	w.rec.Thawed = !b.partial
	return nil
}

func (f *file) lacks(ordinal uint32) error {
	return fault.New(fault.Corruption, "segment file %s has only %d rows, but row %d was "+
		"requested; restore it from a backup", f.name, f.NumRows(), ordinal)
}

// read reads rows of a segment, with ascending ordinals. Columns that are not
// among columns are NULL, unless that is nil.
func (r *Reader) read(
	ctx context.Context, f *file, ordinals []uint32, columns []ident.ColumnID,
) (*block, error) {
	if last := ordinals[len(ordinals)-1]; int64(last) >= f.NumRows() {
		return nil, f.lacks(last)
	}
	s := f.Layout().Schema
	if columns != nil { // in the order of the file, and only what it has
		columns = slices.DeleteFunc(slices.Clone(s.IDs), func(id ident.ColumnID) bool {
			return !slices.Contains(columns, id)
		})
	}
	batch, err := f.Rows(ctx, ordinals, columns)
	if err != nil {
		return nil, err
	}
	r.meter.read.Add(int64(len(ordinals)))
	vals, read := make([]value.Value, len(s.Kinds)), make([]value.Value, len(columns))
	b := &block{partial: columns != nil}
	b.Seqs, b.Payloads = batch.Seqs, make([][]byte, len(ordinals))
	at := make([]int, len(columns))
	for i, id := range columns {
		at[i] = slices.Index(s.IDs, id)
	}
	for i := range ordinals {
		if columns == nil {
			batch.Row(i, vals)
		} else {
			batch.Row(i, read)
		}
		for j, v := range read {
			vals[at[j]] = v
		}
		if b.Payloads[i], err = s.Encode(vals); err != nil {
			return nil, fault.Wrap(fault.Corruption, err, "read row %d of segment file %s",
				ordinals[i], f.name)
		}
	}
	return b, nil
}

// open opens a segment of a user's rows, or returns it as it was opened before.
func (r *Reader) open(ctx context.Context, v *store.View, p store.Partition, u ident.UserID,
	key fileKey,
) (*file, error) {
	for {
		f, ok, wait := r.files.claim(key)
		if ok {
			return f, nil
		}
		fair.Pause(ctx) // waiting for a storage is not running time
		if wait == nil {
			defer r.files.release(key)
			err := r.stalled.try(key, func() (err error) {
				f, err = r.openFirst(ctx, v, p, u, key)
				return err
			})
			return f, err
		}
		select {
		case <-wait: // it is there, or was not to be opened
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (r *Reader) openFirst(ctx context.Context, v *store.View, p store.Partition, u ident.UserID,
	key fileKey,
) (*file, error) {
	e, found, err := manifest.Get(v, nil, p, u, key.id)
	if err == nil && !found {
		err = fault.New(fault.Corruption, "a row of partition %s refers to segment %s, which is "+
			"not in the manifest; restore the data from a backup", p.Name, key.id)
	}
	if err != nil {
		return nil, err
	}
	f, err := r.openEntry(ctx, &e)
	if err != nil {
		return nil, err
	}
	if l := f.Layout(); l.User != u || f.NumRows() != int64(e.Rows) {
		return nil, fault.New(fault.Corruption, "segment file %s has a different owner or row "+
			"count than the manifest records; restore it from a backup", f.name)
	}
	r.files.put(key, f, f.memory)
	return f, nil
}

// footerBytes is the size of the first read of segment.Open.
const footerBytes = 64 << 10

// openEntry opens the file of a segment. In a bucket that takes one request, which gets all of a
// small file, or else the footer.
func (r *Reader) openEntry(ctx context.Context, e *manifest.Entry) (*file, error) {
	name := string(e.Storage) + ":" + e.Path
	bucket, err := r.opts.Bucket(ctx, e.Storage)
	if err != nil {
		return nil, err
	}
	var offset int64
	if e.Bytes > min(readahead.SmallBytes, max(r.opts.FileBytes/(2*maxWindow), footerBytes)) {
		offset = e.Bytes - footerBytes
	}
	at, data, err := readahead.Open(ctx, bucket, e.Path, offset, e.Bytes-offset)
	if fault.Is(err, fault.NotFound) {
		return nil, fault.New(fault.Corruption,
			"segment file %s is missing; restore it from a backup", name)
	}
	if err != nil {
		return nil, err
	}
	r.meter.bytes.Add(int64(len(data)))
	from := &readahead.Buffered{From: &counted{at, &r.meter}, Offset: offset, Data: data}
	s, err := segment.Open(ctx, from, at.Size(), name)
	if err != nil {
		return nil, err
	}
	r.meter.opened.Add(1)
	f := &file{File: s, name: name, rows: blockRows(e), serial: r.serial.Add(1)}
	// A damaged copy must not stay in memory, since the file may be repaired.
	if data != nil && (offset > 0 || sha256.Sum256(data) != e.Checksum) {
		from.Data, from.Distant, f.distant = nil, true, true
	}
	f.memory = int64(s.Memory() + len(from.Data))
	for f.rows > 1 && f.blockSize() > maxDecodedBytes {
		f.rows /= 2
	}
	return f, nil
}

// blockRows returns how many rows a block of a segment has.
func blockRows(e *manifest.Entry) uint32 {
	each := max(e.Bytes/max(int64(e.Rows), 1), 1)
	rows := uint32(1)
	for rows < mostRows && int64(rows)*each < blockBytes {
		rows *= 2
	}
	return rows
}

// counted counts what is read of files.
type counted struct {
	io.ReaderAt
	meter *meter
}

// ReadAt implements io.ReaderAt.
func (c *counted) ReadAt(b []byte, at int64) (int, error) {
	n, err := c.ReaderAt.ReadAt(b, at)
	c.meter.bytes.Add(int64(n))
	return n, err
}
