package live

import "slices"

// A materialized result has one memory account. During an update, the maintainer charges for each
// new entry, so that a refusal comes before the memory is used. Afterwards the account is set to
// the size that is still referenced. The subscriber who triggered the latest update pays.

// resultOverhead is the size in bytes of a materialized result, apart from its rows.
const resultOverhead = 1 << 10

func (e *entry) size() int64 {
	return int64(entryOverhead + len(e.id) + len(e.sort) + rowSize(e.row) + rowSize(e.routeKeys))
}

// retainedSize returns the memory that the result keeps alive: the maintainer's
// state, the current and previous versions, and older versions that slow
// subscribers still have. Shared entries count once.
//
// REQUIRES: the caller holds r.updateLock.
func (r *materializedResult) retainedSize() int64 {
	older := r.olderVersions()
	// The lists of entries share a prefix and a suffix of these lengths, which are counted once.
	var head, tail int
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
		// Rows that are new in cur count twice, because their events hold an encoded copy.
		total += count(r.prev.entries)
		total += 2 * count(r.cur.entries)
	} else if r.cur != nil {
		total += count(r.cur.entries)
	}
	for _, v := range older {
		total += count(v.entries) + 8*int64(len(v.entries))
	}
	switch m := r.maintainer.(type) {
	case *window:
		total += count(m.rows)
	case *incremental:
		total += count(m.rows) + int64(m.publishedBytes)
	case *aggregates:
		total += int64(m.bytes)
	}
	return total
}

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
