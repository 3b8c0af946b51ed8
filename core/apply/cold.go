package apply

import (
	"fmt"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// useColdPayload takes the old payload from w.Old if write i changes a row in the cold tier, which
// this package never reads. It refuses the write if w.Old is missing, or if it is an append.
func (a *admission) useColdPayload(i int, w *command.Write) Outcome {
	present := a.present[i]
	switch {
	case present == nil || !present.Cold || !command.ChangesRow(w.Op):
		return Outcome{}
	case w.Old == nil || w.Op == row.Append:
		return needsColdRow
	}
	if a.oldSegments == nil {
		a.oldSegments = make(map[int]ident.SegmentID)
	}
	a.oldSegments[i] = present.Place().Segment
	*present = present.Thaw(w.Old.Schema, w.Old.Codec, w.Old.Payload)
	return Outcome{}
}

// needsColdRow refuses a change to a cold row that does not carry the row's old payload.
var needsColdRow = Outcome{Reread: true, Err: fault.New(fault.TransactionConflict,
	"the row moved to the cold tier while the statement ran; run the statement again")}

// releaseSegment records that a segment has one live row less, if write i has changed a cold row.
func (s *shard) releaseSegment(
	b *store.Batch, v *store.View, w *command.Write, a *admission, i int, seq clock.Seq,
) error {
	id, ok := a.oldSegments[i]
	if !ok {
		return nil
	}
	t := s.tables[w.Table].table
	if err := t.Lose(v, b, w.User, id, seq); err != nil {
		return fmt.Errorf("partition %s: %w", t.Part.Name, err)
	}
	return nil
}

// stageColdTier stages a command's changes to segments, and its swaps of hot rows for pointers
// into segments. It returns the number of each that took effect, and skips dropped tables.
func (s *shard) stageColdTier(
	b *store.Batch, v *store.View, c *command.Command, seq clock.Seq,
) (edited, swapped int, err error) {
	for i := range c.Segments {
		g := &c.Segments[i]
		t := s.tables[g.Table]
		if t == nil || t.fence.Dropped {
			continue
		}
		done, err := t.table.EditSegment(v, b, g.User, g.Entry)
		if err != nil {
			return 0, 0, fmt.Errorf("partition %s: %w", t.table.Part.Name, err)
		}
		if done {
			edited++
		}
	}
	for i := range c.Swaps {
		t := s.tables[c.Swaps[i].Table]
		if t == nil || t.fence.Dropped {
			continue
		}
		n, err := t.table.Swap(v, b, s.withoutLockedRows(c.Swaps[i]), seq)
		if err != nil {
			return 0, 0, fmt.Errorf("partition %s: %w", t.table.Part.Name, err)
		}
		swapped += n
	}
	return edited, swapped, nil
}
