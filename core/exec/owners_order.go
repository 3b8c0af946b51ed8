package exec

import (
	"cmp"
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/bulk"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// awaitOwnerJobs makes a schema change wait for the writes to ns.*.t that it could cut short.
func (r *run) awaitOwnerJobs(ctx context.Context) error {
	jobs, tables := r.x.owners.Jobs, r.x.Reader.Catalog.Snapshot()
	var changed []ident.TableID
	for _, ref := range alteredTables(r.st) {
		if t, err := tables.Table(cmp.Or(ref.Namespace, r.req.Namespace), string(ref.Name)); err == nil {
			changed = append(changed, t.ID)
		}
	}
	removes, insertsOnly := false, false
	switch n := r.st.Node.(type) {
	case *ast.CreateIndex, *ast.DropIndex:
		return nil
	case *ast.AlterTable: // a new or moved column breaks only an INSERT without a list of columns
		insertsOnly = !slices.ContainsFunc(n.Actions, changesExisting)
	case *ast.DropTable, *ast.DropTables, *ast.TruncateTable:
		removes = true
	case *ast.DropNamespace:
		removes = true
		for _, t := range tables.Tables(n.Name) {
			changed = append(changed, t.ID)
		}
	}
	// A new leader of a cluster may not have resumed the stored jobs yet.
	if len(changed) == 0 || jobs == nil || r.x.Reader.Alone() && jobs.Idle() {
		return nil
	}
	isChanged := func(id ident.TableID) bool { return slices.Contains(changed, id) }
	return jobs.AwaitConflicting(ctx, func(u bulk.Use) bool {
		switch {
		case insertsOnly && u.Kind != bulk.Insert:
			return false
		case isChanged(u.Target):
			return !removes // otherwise the job's result is not wanted
		}
		return slices.ContainsFunc(u.Reads, isChanged)
	})
}

// changesExisting reports whether an action changes a name, key or value that a job may depend on.
func changesExisting(action ddl.Action) bool {
	switch action.(type) {
	case *ddl.DropColumn, *ddl.RenameColumn, *ddl.ModifyColumn, *ddl.RenameTable, *ddl.AddPrimaryKey:
		return true
	}
	return false
}
