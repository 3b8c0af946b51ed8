package files

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
)

// sweptOwners has the owners of a shard who may have notes to sweep. Every file that a row refers
// to has a permanent note in the same table, so finding them by a scan would read one key per file.
type sweptOwners struct {
	owners    map[ident.UserID]bool
	seq       clock.Seq // the position in the shard's journal
	layout    keyspace.Layout
	scannedAt time.Time
}

// rescanEvery bounds the wait of a note whose owner an erasure has removed from the journal.
const rescanEvery = 24 * time.Hour

// maxJournalNames bounds the memory for reading the journal. With more, the notes are scanned.
const maxJournalNames = 100_000

// updateSweptOwners adds the owners whose notes have changed. It scans all notes if x is new or the
// journal can't be read.
func (f *Files) updateSweptOwners(
	ctx context.Context, v *store.View, s ident.ShardID, x *sweptOwners,
) error {
	machine := f.Exec.Commits.Machine
	journal, err := machine.Journal(s)
	if err != nil {
		return err
	}
	part, err := machine.Partition(s)
	if err != nil {
		return err
	}
	applied, err := apply.AppliedSeq(v, part)
	if err != nil {
		return err
	}
	if x.layout == v.Layout() && f.Now().Sub(x.scannedAt) < rescanEvery {
		page, err := journal.ReadOf(ctx, v, x.seq, maxJournalNames, func(p apply.Part) bool {
			if p.Table == catalog.KeptUploads.Table().ID {
				x.owners[p.Owner] = true
			}
			return false // an extra owner costs less than a check of their changes
		})
		if err == nil && page.Next == applied {
			x.seq = page.Next
			return nil
		}
	}
	*x = sweptOwners{make(map[ident.UserID]bool), applied, v.Layout(), f.Now()}
	return catalog.KeptUploads.On(s).EachNamed(f.DB, v,
		func(owner ident.UserID, name string, _ clock.Seq, _ func(any) error) error {
			if !strings.HasPrefix(name, commit.HeldPrefix) {
				x.owners[owner] = true
			}
			return ctx.Err()
		})
}

// eachSweptNote calls visit for the notes of a shard, except those with commit.HeldPrefix.
func (f *Files) eachSweptNote(ctx context.Context, v *store.View, s ident.ShardID,
	visit func(owner ident.UserID, name string, seq clock.Seq, decode func(any) error) error,
) error {
	x := new(sweptOwners)
	if last, ok := f.sweptOwners.LoadAndDelete(s); ok { // a concurrent sweep builds its own
		x = last.(*sweptOwners)
	}
	if err := f.updateSweptOwners(ctx, v, s, x); err != nil {
		return err
	}
	defer f.sweptOwners.Store(s, x)
	const last = string(utf8.MaxRune)
	for _, owner := range slices.Sorted(maps.Keys(x.owners)) {
		found := false
		for _, names := range [][2]string{{"", commit.HeldPrefix}, {commit.HeldPrefix + last, last}} {
			err := catalog.KeptUploads.On(s).Of(owner).Between(f.DB, v, names[0], names[1], false,
				func(name string, seq clock.Seq, decode func(any) error) error {
					found = true
					return visit(owner, name, seq, decode)
				})
			if err != nil {
				return err
			}
		}
		if !found {
			delete(x.owners, owner)
		}
	}
	return nil
}
