package owner_test

import (
	"context"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/job"
)

func TestErase_findsIDsInAnyWording(t *testing.T) {
	t.Parallel()
	kind := job.Kind{Name: "reworded", Run: func(_ context.Context, w *job.Work) error {
		w.Say("%s and %s share a user table", ident.UserID(leaver), ident.UserID("ana"))
		return fault.Wrap(fault.Internal, fault.New(fault.NotFound, "sadly %s left", ident.UserID(leaver)), "read a user table")
	}}
	b := open(t, t.TempDir(), engine.Options{Shards: 1, JobKinds: []job.Kind{kind}})
	rec, err := b.DB.Owners().Jobs.Start(t.Context(), job.Request{Kind: kind.Name})
	if err != nil {
		t.Fatal(err)
	}
	b.Run(root, "WAIT FOR JOB '"+string(rec.ID)+"'")
	const from = " FROM system.jobs WHERE kind = 'reworded'"
	before := b.Rows(root, "SELECT *"+from)
	b.erased(b.Run(asUser("table"), "ERASE USER 'table'"))
	b.Want(root, before, "SELECT *"+from)

	b.erased(b.Run(asUser(leaver), "ERASE USER $1", leaver))
	b.wantNoLeaver()
	b.erased(b.Run(asUser("ana"), "ERASE USER 'ana'"))
	b.Want(root, "1", "SELECT COUNT(*)"+from+" AND message LIKE 'erased-% and erased-% share a user table'")
}
