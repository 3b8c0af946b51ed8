package backup

import (
	"context"
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// Until a full backup is taken, an increment could still save every moment since the previous
// backup. Afterwards, increments build on the new one. So a full backup also closes the previous
// chain with one last increment. That is taken after the full backup, which leaves no moment
// between the two, and doesn't delay the more important one.
//
// A closing increment is part of its base: it has no record, is dropped with the base, and serves
// only restores with UNTIL. Making it an ordinary backup was rejected: DROP BACKUP would refuse
// every full backup but the newest, which breaks the scripts that rotate them.
const closing Kind = "closing"

// closeChain writes the closing increment for the full backup r. all are the packs from before r.
// A permanent failure is only a warning in the note, because the full backup is sound.
func (b *Backups) closeChain(ctx context.Context, at *place, r *record, all []*entry) (
	note string, _ error,
) {
	base, _, err := b.base(ctx, at, r, all)
	var size int64
	if base != nil {
		_, size, err = b.write(ctx, at, About{ID: b.Gen.ULID(), Kind: closing, Scope: r.Scope}, base)
	}
	switch {
	case err == nil && base == nil:
		return "", nil
	case err == nil:
		return fmt.Sprintf("; the changes since backup %s were added to that backup, in %d bytes",
			base.ID, size), nil
	case fault.Is(err, fault.CursorTooOld):
		return "; the history does not go back to the previous backup, so the moments in between " +
			"are not saved", nil
	case ctx.Err() != nil || fault.CodeOf(retryIfMoved(err)).Info().Retryable:
		return "", err
	}
	return fmt.Sprintf("; warning: failed to save the moments since the previous backup (%v)", err),
		nil
}

// hasOldFormat reports whether the chain that ends with this pack began in the format of release
// 0.4 or earlier. Such a chain never gets history or pending changes, so it is closed, and a full
// backup follows.
func (a *About) hasOldFormat() bool { return !a.FlowPositions && a.Owner == "" }

// NeededHistory returns the seq from which the next full or incremental backups need the history,
// or clock.MaxSeq. It ignores those whose base is older than since.
func (b *Backups) NeededHistory(since time.Time) (clock.Seq, error) {
	all, err := b.openLineages()
	from := clock.MaxSeq
	for _, l := range all {
		if !l.Continuous && l.earliest.After(since) {
			from = min(from, clock.SeqAt(l.earliest)-1)
		}
	}
	return from, err
}
