package history

import (
	"cmp"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// storedNote is a note of the caller's label; see package labels.
type storedNote struct {
	labels.Note
	storedWith ident.UserID
	seq        clock.Seq
}

// readNotes returns the notes of the caller's label, with all owners.
func readNotes(f *expr.Frame, label string) (notes []storedNote, err error) {
	author := f.Env.Author()
	owners, prefix := []ident.UserID{author}, labels.Prefix(author, label)
	seen := map[ident.UserID]bool{author: true}
	for i := 0; i < len(owners); i++ {
		own, err := notesWith(f, owners[i], prefix)
		if err != nil {
			return nil, err
		}
		for _, n := range own {
			if n.Use == labels.Elsewhere && !seen[n.Owner] {
				owners, seen[n.Owner] = append(owners, n.Owner), true
			}
		}
		notes = append(notes, own...)
	}
	// The oldest note of each table is the one that matters.
	slices.SortStableFunc(notes, func(a, b storedNote) int { return cmp.Compare(a.At, b.At) })
	return notes, nil
}

func notesWith(f *expr.Frame, owner ident.UserID, prefix string) (notes []storedNote, err error) {
	env, like := f.Env, tableOf(owner)
	shard := like.ShardIn(env.Layout(), owner)
	if err := env.ReadsOwner(like, owner, false); err != nil {
		return nil, err
	}
	err = catalog.KeptLabels.On(shard).Of(owner).Between(env.DB, env.View, prefix, labels.End(prefix),
		false, func(_ string, seq clock.Seq, decode func(any) error) error {
			notes = append(notes, storedNote{labels.Note{At: seq}, owner, seq}) // a restored one has At
			if !f.Tick() || !f.Grow(changeBytes) {
				return f.Err()
			}
			return decode(&notes[len(notes)-1].Note)
		})
	return notes, err
}

// tableOf returns a table whose rows are in the shard of an owner's notes.
func tableOf(owner ident.UserID) *ddl.Table {
	if owner == "" {
		return &ddl.Table{Kind: ddl.SharedTable}
	}
	return &ddl.Table{Kind: ddl.UserTable}
}

// pointsToLostShard reports whether the shard that a note points to has been rebuilt since, and so
// has lost its notes. A shard gets its table of notes right after the first pointer to it.
//
// REQUIRES: readNotes has returned the pointer.
func pointsToLostShard(f *expr.Frame, pointer *storedNote) (bool, error) {
	shard := tableOf(pointer.Owner).ShardIn(f.Env.Layout(), pointer.Owner)
	notes, ok := f.Env.View.Partition(catalog.KeptLabels.Table().Partition(shard))
	if !ok {
		return true, nil
	}
	begun, err := table.Table{Part: notes}.Begun(f.Env.View)
	return begun.Time().Sub(pointer.seq.Time()) > time.Minute, err
}

// part identifies an owner's rows of a table.
type part struct {
	table ident.TableID
	owner ident.UserID
}
