package schema

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/internal/records/applied"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/migrationlock"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// lockTables commits put, which stores the namespace ns with a lock, together with a new version of
// each table that was not locked before. It then fences those tables.
//
// A crash in between leaves them Unfenced, which recovery completes. A repeated request must not be
// answered before that, so the write does not get its mark. A second run is harmless.
func (s *steps) lockTables(
	ctx context.Context, c *statement.Call, ns *ddl.Namespace, put writeset.Write,
) error {
	var before, after []*ddl.Table
	tables, names := s.Catalog.Snapshot(), migrationlock.Tables(ns.Options)
	for _, t := range tables.Tables(ns.Name) {
		isLocked := tables.MigrationLocks().On(ns.Name, string(t.Name)) != nil
		if !slices.Contains(names, string(t.Name)) ||
			isLocked && (!t.Unfenced || s.notBuilding(t) != nil) {
			continue
		}
		t, err := s.ownTable(ctx, c, &ast.TableRef{Namespace: ns.Name, Name: t.Name}, "", false)
		if err != nil {
			return err
		}
		next, err := s.lockedVersion(ctx, t)
		if err != nil {
			return err
		}
		before, after = append(before, t), append(after, next)
	}
	if len(after) == 0 {
		return s.Write(applied.Mark(ctx), put)
	}
	if err := s.replace(ctx, before, after, put); err != nil {
		return err
	}
	if err := s.Catalog.Refresh(); err != nil {
		return err
	}
	for _, t := range after {
		if err := s.finishAlter(ctx, t); err != nil {
			return err
		}
	}
	return nil
}

// lockedVersion returns t with a version that only serves as a fence.
func (s *steps) lockedVersion(ctx context.Context, t *ddl.Table) (*ddl.Table, error) {
	next := *t
	next.Version, next.Locks, next.LockedAt = t.Version+1, t.Locks+1, s.Now().UTC()
	if active, err := upgrade.Release06.Active(ctx, s.Tables); active || err != nil {
		return &next, err
	}
	if next.Past = t.Versions(); len(next.Past) < ddl.MaxVersions { // release 0.5 needs each version
		return &next, nil
	}
	return nil, upgrade.Release06.Require(ctx, s.Tables,
		"locking table "+t.FullName()+" at its limit of schema versions")
}

// listAllVersions gives a restored table an entry for each past version, if release 0.5 may have to
// read its rows.
func (s *steps) listAllVersions(ctx context.Context, t *ddl.Table) error {
	if len(t.Past)+1 >= int(t.Version) {
		return nil
	}
	if active, err := upgrade.Release06.Active(ctx, s.Tables); active || err != nil {
		return err
	}
	var all []ddl.Version
	for _, v := range t.Versions() {
		for last := v.Number; len(all) < int(last); {
			v.Number = ident.SchemaVersion(len(all) + 1)
			all = append(all, v)
		}
	}
	t.Past = all[:len(all)-1]
	return nil
}
