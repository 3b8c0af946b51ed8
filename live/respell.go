package live

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// Under a case-insensitive collation, an UPDATE can change a primary key from 'ann' to 'Ann' and
// leave it the same key. Clients compare keys exactly, so they are sent a delete and an insert.

func (im *images) respellsKey(q *predicate.Query) bool {
	return slices.ContainsFunc(q.Table.PrimaryKey, func(k int) bool {
		return im.before[k] != im.after[k]
	})
}

// splitUpdate returns a delete and an insert to send instead of an update that changed only the
// spelling of a case-insensitive primary key, such as 'ann' to 'Ann'.
func splitUpdate(q *predicate.Query, im *images, update *Event) (
	removal, insert *Event, err error,
) {
	old, err := project(q, im.old, im.before)
	if err != nil {
		return nil, nil, err
	}
	now, err := project(q, im.new, im.after)
	if err != nil {
		return nil, nil, err
	}
	removal = &Event{Type: Delete, Reason: Leave, Seq: im.seq, rowSeq: im.seq, oldSeq: update.oldSeq,
		Columns: q.Columns}
	removal.setOld(q, im.before, old, nil)
	removal.detach(im)
	removal.measure()
	insert = &Event{Type: Insert, Reason: Enter, Seq: im.seq, rowSeq: im.seq, oldSeq: update.oldSeq,
		Columns: q.Columns}
	insert.Rows = append(insert.Rows, now)
	insert.measure()
	return removal, insert, nil
}

// withoutRespelled returns old without the rows whose case-insensitive key is spelled differently
// in now, such as 'Ann' for 'ann'.
func withoutRespelled(old, now []*entry) []*entry {
	byID := make(map[string]*entry, len(now))
	for _, e := range now {
		byID[e.id] = e
	}
	return slices.DeleteFunc(slices.Clone(old), func(e *entry) bool {
		return byID[e.id] != nil && !slices.Equal(e.key, byID[e.id].key)
	})
}
