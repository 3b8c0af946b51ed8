package reading

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
)

// A rewrite copies a table to new partitions before the catalogue shows them. A view from before
// the end of that copy has only some of the rows, so it must not be read with the new definition.

// readAlone is Read on a server alone. A statement outside a transaction gets a new view if needed.
func (r *Reader) readAlone(frozen *Frozen, plan func(*State) error) (*State, error) {
	for range maxPlannings {
		s := r.localState(frozen)
		err := plan(s)
		if err == nil {
			return s, nil
		}
		if s.Release(); frozen != nil || !s.missedCopy {
			return nil, err
		}
	}
	return nil, ErrAgain
}

// localState returns the state of a statement on a server alone.
func (r *Reader) localState(frozen *Frozen) *State {
	if frozen != nil {
		s := r.On(frozen.View.Retain())
		s.olderView = s.Catalog != frozen.catalog
		return s
	}
	before := r.Catalog.Snapshot()
	for {
		s := r.On(r.DB.View())
		if s.Catalog == before {
			return s
		}
		before = s.Catalog
		s.Release()
	}
}

// copyInView refuses a table whose rows were copied after the view was taken.
func (s *State) copyInView(t *ddl.Table, shard ident.ShardID, _ bool) error {
	if !copiedOn(t, shard) {
		return nil
	}
	part, err := s.reader.Machine.Partition(shard)
	if err != nil {
		return err
	}
	err = checkCopy(s.View, part, t)
	s.missedCopy = s.missedCopy || err != nil
	return err
}

// copiedOn reports whether a rewrite has copied the rows that t has on a shard. A statement over
// several owners also opens t on the system shard, which has none of them.
func copiedOn(t *ddl.Table, shard ident.ShardID) bool {
	return t.CopiedAt != 0 && shard != ident.SystemShard
}

func checkCopy(v *store.View, shard store.Partition, t *ddl.Table) error {
	fence, _, err := apply.Told(v, shard, t.ID)
	if err == nil && fence.Min < t.CopiedAt {
		err = fault.New(fault.TransactionConflict, "table %s was rewritten after the transaction or "+
			"statement began; run it again", t.FullName())
	}
	return err
}
