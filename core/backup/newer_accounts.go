package backup

import (
	"errors"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// noteNewerAccounts warns about restored rows whose owner's account is newer than they are. An id
// without an account is free for sign-up while its rows are gone, so a stranger may have it now.
func (r *restoring) noteNewerAccounts(f *filling) error {
	v, err := r.openView(f.ctx, r.allShards()...)
	if err != nil {
		return err
	}
	defer v.Release()
	var names []string
	err = catalog.KeptUsers.Each(r.DB, v, func(decode func(doc any) error) error {
		var u ddl.User
		if err := decode(&u); err != nil {
			return err
		}
		if u.Role != ident.RoleUser || u.Deleted != nil || !u.Created.After(r.as) {
			return nil
		}
		found, err := f.hasRowsOf(v, u.ID)
		if found {
			names = append(names, string(u.ID))
		}
		return err
	})
	r.noteNames("warning: these users can read restored rows that are older than their accounts, so "+
		"check that they are the same people", names)
	return err
}

// hasRowsOf reports whether any of the filled tables has a row of a user.
func (f *filling) hasRowsOf(v *store.View, user ident.UserID) (bool, error) {
	for _, t := range f.tables {
		if !t.is.PerUser() || t.is.Kind == ddl.StreamTable {
			continue
		}
		p, err := restoredPartition(v, t.is, t.is.ShardIn(f.DB.Layout(), user))
		if err != nil {
			return false, err
		}
		rows := f.rowsIn(v, p).Scan(f.ctx, v, user, table.Span{})
		found := rows.Next()
		if err := errors.Join(rows.Err(), rows.Close()); found || err != nil {
			return found, err
		}
	}
	return false, nil
}
