package files

import (
	"cmp"
	"context"
	"errors"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// historyOf returns the table whose history still has the version that a note is about, or nil.
// It depends on the table's present HISTORY, so a shorter one frees contents at the next sweep.
func (f *Files) historyOf(v *store.View, owner ident.UserID, n *labels.FileNote, seq clock.Seq) (
	*ddl.Table, error,
) {
	t, ok := f.Catalog.Snapshot().TableByID(n.Table)
	if !ok || t.State != ddl.Ready && t.State != ddl.Creating || // a restore is filling it
		t.History == 0 ||
		cmp.Or(n.At, seq).Time().Before(f.Guard.RemovableBefore(f.Clock.Time(), t.History)) {
		return nil, nil
	}
	part, ok := v.Partition(t.Partition(v.Layout().Of(owner)))
	if !ok {
		return nil, nil
	}
	erased, err := table.Table{Part: part}.ErasedUpTo(v, owner)
	if err != nil || seq <= erased { // the user or group was dropped
		return nil, err
	}
	return t, nil
}

// eachInHistory calls visit with the unexpired notes about an owner's content, or about all of them
// if sum is "". It stops when visit returns false.
func (f *Files) eachInHistory(ctx context.Context, v *store.View, owner ident.UserID, sum string,
	visit func(*ddl.Table, *labels.FileNote) bool,
) error {
	lo, hi := labels.FileNotePrefix, labels.FileNotePrefix+"~"
	if sum != "" {
		lo, hi = labels.FileNoteNames(sum)
	}
	err := catalog.KeptUploads.On(v.Layout().Of(owner)).Of(owner).Between(f.DB, v, lo, hi, false,
		func(_ string, seq clock.Seq, decode func(any) error) error {
			var n labels.FileNote
			if err := decode(&n); err != nil {
				return err
			}
			t, err := f.historyOf(v, owner, &n, seq)
			if t != nil && !visit(t, &n) {
				return errEnough
			}
			return errors.Join(err, ctx.Err())
		})
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

// usedInHistory is usedIn for the old versions of rows.
func (f *Files) usedInHistory(ctx context.Context, owner ident.UserID, sum string) (
	found string, err error,
) {
	v := f.DB.View()
	defer v.Release()
	err = f.eachInHistory(ctx, v, owner, sum, func(t *ddl.Table, _ *labels.FileNote) bool {
		found = t.FullName()
		return false
	})
	return found, err
}
