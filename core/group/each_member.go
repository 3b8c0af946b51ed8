package group

import (
	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
)

// EachMember calls f with the id of each member of a group, until f returns an error. A dropped
// group has members until they are removed.
func (r Reader) EachMember(v *store.View, g ident.GroupID, f func(ident.UserID) error) error {
	const afterAllIDs = "\xff" // ids are valid UTF-8
	return inView(v, catalog.KeptMembers, g.Owner()).Between(r.DB, v, "", afterAllIDs, false,
		func(name string, _ clock.Seq, _ func(any) error) error { return f(ident.UserID(name)) })
}
