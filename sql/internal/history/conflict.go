package history

import (
	"cmp"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// A row conflicts if its values differ from those that the label left, either now or when the label
// changed it the next time. Restoring it would then discard somebody else's edit.
//
// A label may be used again after its undo, as when a turn is regenerated. The changes that were
// undone no longer belong to it. Only an undo counts here, and not an edit with the same result: an
// account that has spent what a transfer paid into it has not paid it back.

// reversal returns the way back over the label's changes of one row, which are newest first.
func (l *changeLog) reversal(changes []*change) (*Reversal, error) {
	newest := changes[0]
	r := &Reversal{Table: l.def, Owner: l.Owner, PK: newest.pk, changedAt: newest.last,
		missing: newest.op == row.Delete}
	interrupted, err := l.findStart(r, changes)
	if err != nil {
		return nil, err
	}
	if links := l.frame.Env.Catalog.Links(l.def.ID); links != nil && len(links.Children) > 0 {
		if r.after, err = newest.after(); err != nil {
			return nil, err
		}
	}
	if w := l.Pending(r.PK); w != nil && w.Op != 0 {
		r.Conflict = "was changed in this transaction"
		return r, nil
	}
	present, _, err := l.Store.Peek(l.frame.Env.View, l.Owner, r.PK)
	if err != nil {
		return nil, err
	}
	same, undoneAt, err := l.compareSince(newest, present.Seq, r.Before)
	if err != nil || same && !interrupted {
		return r, err
	}
	now, err := l.rowAt(r.PK, present.Seq)
	switch r.UndoneAt = undoneAt; {
	case l.sameRow(now, r.Before):
		r.Conflict, r.missing, r.after = "has already been changed back", false, nil
	case now == nil:
		r.Conflict = "was deleted since"
	default:
		r.Conflict = "was changed since"
	}
	return r, err
}

// findStart sets r.Before and r.Deleted from the changes that have not been undone. It reports
// whether somebody else has edited the row between two of them.
func (l *changeLog) findStart(r *Reversal, changes []*change) (interrupted bool, err error) {
	for i, c := range slices.Backward(changes) {
		starts := i == len(changes)-1
		if !starts {
			same, undoneAt, err := l.compareSince(changes[i+1], c.prev, r.Before)
			if err != nil {
				return false, err
			}
			starts, interrupted = undoneAt != 0, interrupted || !same
		}
		if starts {
			if r.Before, err = c.before(); err != nil {
				return false, err
			}
			r.Deleted, interrupted = false, false
		}
		r.Deleted = r.Deleted || c.op == row.Delete
	}
	return interrupted, nil
}

// compareSince reports whether a row's version at seq has the values that c left. If not, undoneAt
// is the seq of an undo that has changed those values to start and was not redone, or 0.
func (l *changeLog) compareSince(c *change, seq clock.Seq, start []value.Value) (
	same bool, undoneAt clock.Seq, err error,
) {
	if seq == c.last {
		return true, 0, nil
	}
	left, err1 := c.after()
	later, err2 := l.rowAt(c.pk, seq)
	if err := cmp.Or(err1, err2); err != nil || l.sameRow(left, later) {
		return true, 0, err
	}
	for seq > c.last && l.frame.Tick() {
		e, _, err := l.Store.Change(l.frame.Env.View, l.Owner, seq)
		if err != nil {
			return false, 0, err
		}
		if originOf(&e).Kind == row.ByUndo {
			from, err1 := l.rowAt(c.pk, seq-1)
			to, err2 := l.rowAt(c.pk, seq)
			if err := cmp.Or(err1, err2); err != nil || l.sameRow(to, left) {
				return false, 0, err
			}
			if l.sameRow(from, left) && l.sameRow(to, start) {
				return false, seq, nil
			}
		}
		seq = e.Prev
	}
	return false, 0, l.frame.Err()
}

// withoutEarlierTries removes the rows that were undone before the label's last change.
func withoutEarlierTries(list []*Reversal) []*Reversal {
	var last clock.Seq
	for _, r := range list {
		last = max(last, r.changedAt)
	}
	return slices.DeleteFunc(list, func(r *Reversal) bool {
		return r.UndoneAt != 0 && r.UndoneAt < last
	})
}

// sameRow compares two rows, which may be nil, without their EMBED columns.
func (l *changeLog) sameRow(a, b []value.Value) bool {
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] && l.def.Columns[i].Embed == nil {
			return false
		}
	}
	return len(a) == len(b)
}
