package cold

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/store/segment"
)

// Sizes in memory.
const (
	valueBytes = 32 // without its string
	seqBytes   = 8
)

// seqColumn stands for a window's seqs in a blockKey. No column has this id.
const seqColumn ident.ColumnID = 0

// columnKey names a column of the window that starts at an ordinal.
func (p *part) columnKey(first uint32, id ident.ColumnID) blockKey {
	return blockKey{number: first, serial: p.file.serial, column: id}
}

// cachedWindow sets p.cached to the window of a row, and reports whether it could. It takes
// the decoded columns from the cache, or puts them there if they are needed repeatedly. The
// window has all its rows, since the next scan has other conditions.
func (s *scan) cachedWindow(p *part, ordinal uint32) bool {
	first, end := p.file.WindowBounds(ordinal)
	seqs, all := s.from.blocks.get(p.columnKey(first, seqColumn))
	columns := slices.Grow(p.cached.Columns[:0], len(p.columns))
	for i := 0; all && i < len(p.columns); i++ {
		var b *block
		if b, all = s.from.blocks.get(p.columnKey(first, p.columns[i])); all {
			columns = append(columns, b.column)
		}
	}
	p.cached = segment.Window{}
	switch {
	case all:
		p.cached = segment.WholeWindow(first, seqs.Seqs, columns)
	case !s.repeats(p, first, end) || !s.cacheWindow(p, first):
		return false
	}
	s.from.meter.rowsScanned.Add(int64(end - first))
	return true
}

// repeats notes that a window is missing from the cache, and reports whether it should be
// put there; see Reader.repeats.
func (s *scan) repeats(p *part, first, end uint32) bool {
	const prime = 1099511628211
	size, set := int64(seqBytes), uint64(0)
	for i, at := range p.at {
		size += valueBytes
		if p.file.Layout().Schema.Kinds[at].Form() == value.FormString {
			size += p.file.ValueBytes(at)
		}
		set = (set + uint64(p.columns[i])) * prime
	}
	return s.from.repeats(missKey{p.columnKey(first, seqColumn), set}, size*int64(end-first))
}

// cacheWindow reads a window into the cache and p.cached. If it fails, the ordinary read that
// follows reports the error, unless that needs less of the file.
func (s *scan) cacheWindow(p *part, first uint32) bool {
	if p.loader == nil {
		p.loader = p.file.Reader(p.columns, nil)
	}
	if p.loader.Read(s.ctx, first, &p.loaded) != nil {
		return false
	}
	seqs := &block{}
	seqs.Seqs = slices.Clone(p.loaded.Seqs)
	s.from.meter.read.Add(int64(len(seqs.Seqs)))
	s.from.blocks.put(p.columnKey(first, seqColumn), seqs,
		blockOverhead+seqBytes*int64(len(seqs.Seqs)))
	columns := make([][]value.Value, len(p.columns))
	for i, id := range p.columns {
		columns[i] = slices.Clone(p.loaded.Columns[i])
		size := blockOverhead
		for _, v := range columns[i] {
			size += valueBytes + len(v.Str())
		}
		s.from.blocks.put(p.columnKey(first, id), &block{column: columns[i]}, int64(size))
	}
	p.cached = segment.WholeWindow(first, seqs.Seqs, columns)
	return true
}
