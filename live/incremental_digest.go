package live

import (
	"hash/maphash"
	"slices"
)

// rowDigests summarizes the rows of an incremental result in contiguous memory, in their order. An
// update searches it instead of the entries, each of which would cost several cache misses.
type rowDigests struct {
	rows []rowDigest
	keys []uint32 // the hashes of the keys by which changes find each row, concatenated
}

type rowDigest struct {
	identity uint32 // hash of the row's identity, which duplicate rows share
	// The bytes that the row counts toward Options.ResultBytes, and the memory that it occupies.
	resultBytes, entryBytes uint32
}

var digestSeed = maphash.MakeSeed()

func digestHash(s string) uint32 { return uint32(maphash.String(digestSeed, s)) }

func (d *rowDigests) replace(from, to int, entries []*entry, routes int) {
	rows, keys := make([]rowDigest, len(entries)), make([]uint32, 0, len(entries)*routes)
	for i, e := range entries {
		var size resultSize
		size.add(e.row)
		rows[i] = rowDigest{digestHash(e.identity()), uint32(size.bytes), uint32(e.size())}
		for _, key := range e.routeKeys {
			keys = append(keys, digestHash(key.Str()))
		}
	}
	d.rows = slices.Replace(d.rows, from, to, rows...)
	d.keys = slices.Replace(d.keys, from*routes, to*routes, keys...)
}

// hashFilter is a small Bloom filter. It is selective only while it holds few hashes.
type hashFilter [32]uint64

func filterBits(hash uint32) uint64 { return 1<<(hash>>8%64) | 1<<(hash>>16%64) }

func (f *hashFilter) add(hash uint32) { f[hash%uint32(len(f))] |= filterBits(hash) }

func (f *hashFilter) mayHave(hash uint32) bool {
	return filterBits(hash)&^f[hash%uint32(len(f))] == 0
}

// staleRows returns the stored rows whose key is in dirty, and the range of m.rows that they span.
// If there are none, from is the number of rows and to is 0.
func (m *incremental) staleRows(dirty *dirtyKeys) (stale []*entry, from, to int) {
	from = len(m.rows)
	for i, hash := range m.digests.keys {
		if !dirty.filter.mayHave(hash) {
			continue
		}
		if at := i / m.plan.Routes; at >= to && dirty.covers(m.rows[at]) {
			stale, from, to = append(stale, m.rows[at]), min(from, at), at+1
		}
	}
	return stale, from, to
}

// withDuplicates extends the range [from, to) to all rows that may be duplicates of a changed row,
// because duplicates must be renumbered together.
func (d *rowDigests) withDuplicates(from, to int, changed []*entry) (int, int) {
	var filter hashFilter
	for _, e := range changed {
		filter.add(digestHash(e.identity()))
	}
	for at, row := range d.rows {
		if filter.mayHave(row.identity) {
			from, to = min(from, at), max(to, at+1)
		}
	}
	return from, to
}

// shownSize returns the size of the rows that subscribers see: up to limit rows
// after the first skip.
func (d *rowDigests) shownSize(skip, limit int) resultSize {
	rows := d.rows[min(skip, len(d.rows)):]
	size := resultSize{rows: min(limit, len(rows))}
	for _, row := range rows[:size.rows] {
		size.bytes += int(row.resultBytes)
	}
	return size
}

// commonEnds returns the lengths of the prefix and the suffix that m.rows has in common with all
// the given versions of the result, and the memory of the rows in them.
func (m *incremental) commonEnds(versions []*version) (head, tail int, bytes int64) {
	rows := m.rows
	if len(rows) != len(m.digests.rows) {
		return 0, 0, 0
	}
	head, tail = len(rows), len(rows)
	for _, v := range versions {
		other := v.entries
		n, h, t := min(len(rows), len(other)), 0, 0
		for h < n && rows[h] == other[h] {
			h++
		}
		for t < n && rows[len(rows)-1-t] == other[len(other)-1-t] {
			t++
		}
		head, tail = min(head, h), min(tail, t)
	}
	tail = min(tail, len(rows)-head) // if all lists are equal, don't count the rows twice
	for at, row := range m.digests.rows {
		if at < head || at >= len(rows)-tail {
			bytes += int64(row.entryBytes)
		}
	}
	return head, tail, bytes
}
