package live

import "slices"

// A materialized result has one account. While the result is computed, the keeper charges each
// new entry, so that a refusal comes before the memory is taken. Afterwards the account is set to
// what is still referenced. The subscriber who caused the latest computation pays.

// resultOverhead is the memory of a materialized result apart from its entries.
const resultOverhead = 1 << 10

// size returns the memory of an entry.
func (e *entry) size() int64 {
	return int64(entryOverhead + len(e.id) + len(e.sort) + rowSize(e.row) + rowSize(e.routeKeys))
}

// retainedSize returns the memory that the result keeps alive: the keeper's state, the current and
// previous versions, and older versions that slow subscribers still have. Entries that several of
// them share count once.
//
// REQUIRES: the caller holds r.turn.
func (r *materializedResult) retainedSize() int64 {
	older := r.olderVersions()
	var head, tail int // entries that all lists have in common, which are counted in total
	var total int64
	if m, ok := r.maintainer.(*incremental); ok && r.prev != nil {
		head, tail, total = m.commonEnds(append([]*version{r.prev, r.cur}, older...))
	}
	r.sweep++
	count := func(entries []*entry) (n int64) {
		for _, e := range entries[head : len(entries)-tail] {
			if e.sweep != r.sweep {
				e.sweep, n = r.sweep, n+e.size()
			}
		}
		return n
	}
	total += resultOverhead
	if r.prev != nil {
		// The events from prev to cur hold an encoded copy of each changed row.
		total += count(r.prev.entries)
		total += 2 * count(r.cur.entries)
	} else if r.cur != nil {
		total += count(r.cur.entries)
	}
	for _, v := range older {
		total += count(v.entries) + 8*int64(len(v.entries))
	}
	switch k := r.maintainer.(type) {
	case *window:
		total += count(k.rows)
	case *incremental:
		total += count(k.rows) + int64(k.publishedBytes)
	case *aggregates:
		total += int64(k.bytes)
	}
	return total
}

// olderVersions returns the versions before prev that subscribers still have.
func (r *materializedResult) olderVersions() (older []*version) {
	r.shard.mu.Lock()
	defer r.shard.mu.Unlock()
	for _, s := range r.group.subs {
		v := s.resultSub.sharedVersion
		if v != nil && v != r.cur && v != r.prev && !slices.Contains(older, v) {
			older = append(older, v)
		}
	}
	return older
}
