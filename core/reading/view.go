package reading

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// InView reports whether a shard can be read from the state's view, if necessary after a barrier.
// A transaction's view is fixed, so it has only the shards that caught up when it began.
func (s *State) InView(shard ident.ShardID) bool {
	switch w := s.waited; {
	case w == nil:
	case slices.Contains(w.shards, shard), w.validated && s.reader.CanReach(shard):
		return true
	case w.st.Frozen != nil:
		return false
	}
	return s.reader.alone || s.reader.Log.Holds(shard) && !s.reader.Remote.Stalled(shard)
}

// ValidateReads says that the commit will validate all that is read from now on. It can do that
// only for the shards of the view, so any shard is then added to it, even in a transaction.
func (s *State) ValidateReads() {
	w := s.waited
	if w == nil {
		return
	}
	w.validated, w.st.Forwardable = true, false
	if f := w.st.Frozen; f != nil {
		w.shards = slices.Concat(f.caughtUp, f.late)
	}
}
