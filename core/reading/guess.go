package reading

import (
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
)

// A write needs no barrier if its commit checks everything that its result depends on. It then
// takes effect at its position in the log, however old the rows were that it was planned on.

// Guessed reports whether the plan has opened a table for writing without a barrier, so that the
// rows which it has found there may be outdated.
func (s *State) Guessed() bool { return s.waited != nil && len(s.waited.skipped) > 0 }

// RequireCurrent implements result.Replica.
func (s *State) RequireCurrent() error {
	if !s.Guessed() {
		return nil
	}
	s.waited.missing = append(s.waited.missing, s.waited.skipped...)
	return ErrAgain
}

// MayLagCatalog reports whether guessed rows may be older than the catalogue, and so lack the work
// of a schema change, such as the entries of a new index. REQUIRES: s.Guessed().
func (s *State) MayLagCatalog() bool {
	passed := s.reader.passed.Load()
	for _, shard := range s.waited.skipped {
		if passed == nil || passed.catalog != s.Catalog {
			return true
		}
		if n := passed.shards[shard].Load(); n == 0 || n > s.waited.barriersBefore {
			return true
		}
	}
	return false
}

// passedBarriers records the shards that have passed a barrier since a catalogue was loaded.
type passedBarriers struct {
	catalog *catalog.Snapshot
	// shards has the value of Reader.firstBarriers after each one's first barrier, or 0.
	shards [store.MaxShards + 2]atomic.Uint64
}

// noteBarriers records barriers that began after c was loaded. A lost update only costs a barrier.
func (r *Reader) noteBarriers(c *catalog.Snapshot, shards []ident.ShardID) {
	for _, shard := range shards {
		passed := r.passed.Load()
		if passed == nil || passed.catalog != c {
			passed = &passedBarriers{catalog: c}
			r.passed.Store(passed)
		}
		if passed.shards[shard].Load() == 0 {
			passed.shards[shard].Store(r.firstBarriers.Add(1))
		}
	}
}
