package quota

import (
	"context"
	"math"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Any writer of a group can fill its history, and nobody can delete that. With
// Options.GroupHistory, a group's creator is therefore charged only for its current data. The group
// also has an account of its own, for its current data and its history together. A delete doesn't
// change that sum, so the history is bounded although deletes are never refused.

// current returns an amount without its history.
func (a Amount) current() Amount {
	return Amount{Rows: a.Rows, Bytes: a.Bytes - a.OldBytes, Files: a.Files,
		FileBytes: a.FileBytes - a.OldFileBytes}
}

// reserveForGroup is Reserve for a group whose creator pays for its current data.
func (l *Ledger) reserveForGroup(ctx context.Context, group, creator ident.UserID, change Amount) (
	Reservation, error,
) {
	r, err := l.reserve(ctx, creator, l.opts.Limits, change.current(), excess.creatorRefusal)
	if err != nil {
		return r, err
	}
	limits := Amount{Bytes: l.opts.Limits.Bytes, FileBytes: l.opts.Limits.FileBytes}
	if change.Moderates { // hiding a message adds a version too
		limits.Bytes = 2 * min(limits.Bytes, math.MaxInt64/2)
	}
	own, err := l.reserve(ctx, group, limits, change, excess.historyRefusal)
	if err != nil {
		r.Cancel()
		return own, err
	}
	r.next = &own
	return r, nil
}

// CheckGroupFile returns an error if a group has no room for a file that its creator has paid for.
func (l *Ledger) CheckGroupFile(ctx context.Context, group ident.UserID, size int64) error {
	if l == nil || !l.opts.GroupHistory {
		return nil
	}
	return l.Check(ctx, group, Amount{FileBytes: size, OldFileBytes: size})
}

func (e excess) historyRefusal() error {
	return fault.New(fault.QuotaExceeded, "with the old versions that HISTORY keeps, the group uses "+
		"%d of its %d %s, and this would add %d; wait until they expire, use another group, or ask "+
		"for %s to be raised", e.used, e.limit, e.unit, e.more, e.setting)
}
