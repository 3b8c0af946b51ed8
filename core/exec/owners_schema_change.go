package exec

import (
	"cmp"
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/bulk"
	"github.com/kalamdb/kalamdb-go/core/internal/request/transaction"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/mysqlschema"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/migrationlock"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/plan"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// awaitOwnerJobs makes a schema change wait for the running writes to ns.*.t that it could break.
// It refuses the change if that would destroy data that a failed job has not yet copied.
func (r *run) awaitOwnerJobs(ctx context.Context) error {
	jobs, tables := r.x.owners.Jobs, r.x.Reader.Catalog.Snapshot()
	var changed []ident.TableID
	var losses []bulk.Loss
	for _, ref := range transaction.AlteredTables(r.st) {
		if t, err := tables.Table(cmp.Or(ref.Namespace, r.req.Namespace), string(ref.Name)); err == nil {
			changed = append(changed, t.ID)
			losses = append(losses, r.alterLosses(t)...)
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
	// A migration is locking tables. Wait for their jobs first: a job blocked by the lock would in
	// turn block the migration's own statements.
	case *ast.AlterNamespace:
		ns := cmp.Or(n.Name, r.req.Namespace)
		for _, name := range migrationlock.Tables(n.Set) {
			if t, err := tables.Table(ns, name); err == nil && tables.MigrationLocks().On(ns, name) == nil {
				changed = append(changed, t.ID)
			}
		}
	case *ast.DropNamespace:
		removes = true
		for _, t := range tables.Tables(n.Name) {
			changed = append(changed, t.ID)
		}
	}
	if len(changed) == 0 || jobs == nil {
		return nil
	}
	isChanged := func(id ident.TableID) bool { return slices.Contains(changed, id) }
	err := jobs.AwaitConflicting(ctx, func(u bulk.Use) bool {
		switch {
		case insertsOnly && u.Kind != bulk.Insert:
			return false
		case isChanged(u.Target):
			return !removes // if the target is dropped, the job's result is not needed
		}
		return slices.ContainsFunc(u.Reads, isChanged)
	})
	if err != nil {
		return err
	}
	if removes {
		for _, id := range changed {
			losses = append(losses, bulk.Loss{Table: id, Dropped: true})
		}
	}
	return jobs.CheckLosses(losses)
}

// alterLosses returns the parts of t that a statement destroys, if it is an ALTER TABLE.
func (r *run) alterLosses(t *ddl.Table) (losses []bulk.Loss) {
	alter, ok := r.st.Node.(*ast.AlterTable)
	if !ok {
		return nil
	}
	wholeSeconds := r.x.MySQLExact && t.MySQL &&
		!slices.ContainsFunc(t.Columns, mysqlschema.LacksPrecision)
	oldNames := make(map[string]string)
	for _, action := range alter.Actions {
		switch a := action.(type) {
		case *ddl.RenameColumn:
			oldNames[a.To] = a.From
		case *ddl.ModifyColumn:
			next := a.Column
			if wholeSeconds && mysqlschema.LacksPrecision(next) {
				next.Type.Coarse = ddl.SecondDigits
			}
			i := t.Column(cmp.Or(oldNames[next.Name], next.Name))
			if i >= 0 && !keepsValues(&t.Columns[i], &next) {
				losses = append(losses, bulk.Loss{Table: t.ID, Column: t.Columns[i].ID})
			}
		case *ddl.DropColumn:
			if i := t.Column(a.Name); i >= 0 {
				losses = append(losses, bulk.Loss{Table: t.ID, Column: t.Columns[i].ID, Dropped: true})
			}
		case *ddl.SetOptions:
			if a.Retain != nil && *a.Retain > 0 {
				losses = append(losses, bulk.Loss{Table: t.ID})
			}
		}
	}
	return losses
}

// keepsValues reports whether a MODIFY COLUMN is sure not to round or replace values. Values that
// are too large or too long don't matter here, because they fail the statement.
func keepsValues(old, next *ddl.Column) bool {
	from, to := old.Type, next.Type
	isExact := func(t ddl.Type) bool { return t.Kind == value.Decimal || t.WidensInteger(t) }
	switch {
	case next.Generated != nil && old.Generated == nil:
		return false
	case from.Kind == to.Kind, isExact(from) && isExact(to):
		return to.Scale >= from.Scale && to.Coarse <= from.Coarse &&
			(to.Restriction == nil || to.Declared == from.Declared)
	}
	return to.Kind == value.Text || to.Kind == value.Bytes
}

// checkEmptying refuses a script's DELETE of all rows of a SHARED table that a job still needs.
func (r *run) checkEmptying(writes *writeset.Set) error {
	if r.st.Kind != dialect.Delete || r.id.Role == ident.RoleUser || r.stepOf != nil ||
		r.x.owners.Jobs == nil {
		return nil
	}
	var checked []ident.TableID
	for w := range writes.All() {
		if w.Table.Kind != ddl.SharedTable || slices.Contains(checked, w.Table.ID) {
			continue
		}
		if plan.Summarize(r.st.Text).Uses().Filter != "" {
			return nil
		}
		if err := r.x.owners.Jobs.CheckEmptying(w.Table.ID); err != nil {
			return err
		}
		checked = append(checked, w.Table.ID)
	}
	return nil
}

// changesExisting reports whether an action changes a name, key or value that a job may depend on.
func changesExisting(action ddl.Action) bool {
	switch action.(type) {
	case *ddl.DropColumn, *ddl.RenameColumn, *ddl.ModifyColumn, *ddl.RenameTable, *ddl.AddPrimaryKey:
		return true
	}
	return false
}
