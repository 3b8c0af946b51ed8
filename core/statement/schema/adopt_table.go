package schema

import (
	"context"
	"errors"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// A table that may replace another one is filled under a hidden name, and then published in the
// same way as the copy of a rewrite (see rewrite_run.go), whose recovery it shares:
//
//  1. Writes to the present table are paused, so that MayReplace sees every acknowledged row.
//  2. One write of the catalogue gives the name to the new table, and records the present one as
//     Rewrite.Previous. The paused writes are planned again, for the new table.
//  3. The previous table's partitions are removed.

// adoptTable is Adopt for an adoption with MayReplace.
func (s *Schema) adoptTable(ctx context.Context, a *Adoption) error {
	t := a.Tables[0]
	name, hidden := t.Name, *t
	hidden.ID, hidden.Name, hidden.CreatedAs = 0, HiddenName(name, s.Gen.ULID()), new(t.OriginalPath())
	staged := []*ddl.Table{&hidden}
	_, err := s.changeEach(ctx, staged, (*steps).prepare)
	defer s.building.Delete(hidden.ID)
	if err == nil {
		*t = hidden
		t.Name = name // the paths of its segments have it
		err = a.Fill(ctx)
	}
	if err == nil {
		_, err = s.change(ctx, func(ctx context.Context, in *steps) (string, error) {
			return "", in.publishAdopted(ctx, a, &hidden)
		})
	}
	if err == nil {
		a.BrokenPolicies = s.brokenPolicies(ctx, a.Tables)
		return nil
	}
	_, undo := s.changeEach(context.WithoutCancel(ctx), staged, (*steps).dropUnpublished)
	return errors.Join(err, undo)
}

// dropUnpublished drops a hidden table, unless it was published before the failure.
func (s *steps) dropUnpublished(ctx context.Context, hidden *ddl.Table) error {
	if stored, err := s.storedTable(hidden); stored == nil {
		return err
	}
	return s.drop(ctx, hidden)
}

func (s *steps) publishAdopted(ctx context.Context, a *Adoption, hidden *ddl.Table) (err error) {
	next, err := s.withCurrentModels(new(*a.Tables[0]))
	if err != nil {
		return err
	}
	next.State = ddl.Ready
	if err := s.admitAdopted(next); err != nil {
		return err
	}
	present, err := s.settleNamed(ctx, next)
	if err != nil {
		return err
	}
	defer func() { // ends the pause after a failure, and otherwise does step 3
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
		defer cancel()
		_, failed := s.settleNamed(ctx, next)
		err = errors.Join(err, failed)
	}()
	replaced := []*ddl.Table{hidden}
	if present != nil && a.Inherit != nil {
		inherited, err := a.Inherit(next, present)
		if err != nil {
			return err
		}
		next, a.Tables[0].Rules = inherited, inherited.Rules // for BrokenPolicies
	}
	if present != nil {
		if err := s.pauseToReplace(ctx, present, next); err != nil {
			return err
		}
		if err := a.MayReplace(ctx, present); err != nil {
			return err
		}
		previous := *present
		previous.State = ddl.Dropping
		next.Rewrite = &ddl.Rewrite{ID: next.ID, Work: ddl.CopyRows, Previous: &previous}
		replaced = append(replaced, present)
	}
	if next.Since, err = s.fence(ctx, next, false); err != nil {
		return err
	}
	s.building.Delete(next.ID)
	if err := s.replace(ctx, replaced, []*ddl.Table{next}); err != nil {
		return err
	}
	return s.fenceParents(ctx, nil, next)
}

// admitAdopted refuses a table that does not fit the present namespaces and foreign keys.
func (s *steps) admitAdopted(t *ddl.Table) error {
	cat := s.Catalog.Snapshot()
	if _, ok := cat.Namespace(t.Namespace); !ok {
		return statement.NoNamespace(t.Namespace)
	}
	for i := range t.ForeignKeys {
		k := &t.ForeignKeys[i]
		ns, name := t.ParentOf(k)
		if catalog.TableKey(ns, name) == t.FullName() {
			continue
		}
		parent, err := cat.Table(ns, string(name))
		if err != nil {
			continue // it may be restored next
		}
		if _, err := ddl.NewLink(t, k, parent); err != nil {
			return fault.Wrap(fault.InUse, err, "table %s has changed since the backup, so restore %s "+
				"with AS", parent.FullName(), t.FullName())
		}
		if err := s.notBuilding(parent); err != nil {
			return err
		}
	}
	return s.checkChildren(nil, t)
}

// settleNamed settles and returns the visible table with the name of t. It returns nil if there is
// none.
func (s *steps) settleNamed(ctx context.Context, t *ddl.Table) (*ddl.Table, error) {
	var stored ddl.Table
	_, err := s.Get(catalog.KeptTables, catalog.TableKey(t.Namespace, t.Name), &stored)
	if err != nil || stored.State != ddl.Ready {
		return nil, err
	}
	if err := errors.Join(s.Catalog.Refresh(), s.notBuilding(&stored)); err != nil {
		return nil, err
	}
	if err := s.settle(ctx, &stored); err != nil {
		return nil, err
	}
	return s.storedTable(&stored)
}

// pauseToReplace pauses the writes to t, unless a policy or webhook could not work with next.
func (s *steps) pauseToReplace(ctx context.Context, t, next *ddl.Table) error {
	if err := errors.Join(s.keepWebhookEvents(t, next), s.keepPolicies(ctx, next, t)); err != nil {
		return err
	}
	err := s.restate(ctx, t, func(t *ddl.Table) { t.Rewrite = &ddl.Rewrite{ID: t.ID, Paused: true} })
	if err == nil {
		_, err = s.fencePaused(ctx, t)
	}
	return err
}
