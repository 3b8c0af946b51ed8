package group_test

import (
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// The account is dropped and no successor promoted, as after a crash or a DROP USER of release 0.2.
func TestGroups_ReplaceDroppedAdmins(t *testing.T) {
	t.Parallel()
	w := open(t)
	w.does(w.as("boss", group.Create, "", ""))
	w.does(w.as("boss", group.Add, "zoe", ident.Reader))
	w.does(w.as("boss", group.Add, "amy", ident.Writer))
	w.does(w.as("boss", group.Set, "zoe", ident.Writer))
	must(t, w.Put(t.Context(), catalog.KeptUsers, "boss", ddl.User{ID: "boss", Deleted: new(time.Time)}, 0))
	for range 2 {
		must(t, w.ReplaceDroppedAdmins(t.Context()))
		if g, m := w.look("zoe"); m.Role != ident.Admin || g.Admins != 2 || g.Members != 3 {
			t.Errorf("the group is %+v, and its longest-standing member %+v", g, m)
		}
	}
}
