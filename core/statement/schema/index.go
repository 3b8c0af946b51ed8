package schema

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/internal/records/applied"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// An index is built while its table is written, in steps that a restart finds:
//
//  1. The definition has the index as Building, under a new schema version, and
//     the shards are fenced: from here on every write keeps the index.
//  2. The rows with an older schema version, which are those that nobody has
//     written since, are filled in, a bounded piece at a time.
//  3. The shards are told that it is complete, and then the definition.
//
// A failure before the end takes the index out of the definition again, as DROP
// INDEX does. So does a restart. The record of this decision in docs/adr says why.

// buildTimeout bounds the building of an index.
const buildTimeout = 6 * time.Hour

func (s *Schema) changeTable(ctx context.Context, c *statement.Call, n *ast.AlterTable) (
	string, error,
) {
	switch {
	case addsIndexes(n):
		return s.addIndexes(ctx, c, n)
	case ddl.AddsConstraints(n.Actions):
		return s.addChecks(ctx, c, n)
	}
	var earlier []string
	if c.Warnings != nil {
		earlier = slices.Clone(*c.Warnings)
	}
	message, err := s.alterOrRewrite(ctx, c, n)
	if errors.Is(err, errNoLongerEmpty) {
		if c.Warnings != nil {
			*c.Warnings = earlier
		}
		return s.alterOrRewrite(ctx, c, n)
	}
	return message, err
}

func (s *Schema) alterOrRewrite(ctx context.Context, c *statement.Call, n *ast.AlterTable) (
	string, error,
) {
	var begun *ddl.Table
	message, err := inTurn(s, func(
		in *steps, ctx context.Context, c *statement.Call, _ dialect.Node,
	) (message string, err error) {
		message, begun, err = in.alterOrBeginRewrite(ctx, c, n)
		return message, err
	})(ctx, c)
	if begun != nil {
		return s.completeRewrite(ctx, c, begun)
	}
	return message, err
}

func (s *Schema) createIndex(ctx context.Context, c *statement.Call, n *ast.CreateIndex) (
	string, error,
) {
	return s.changeTable(ctx, c,
		&ast.AlterTable{TableRef: n.TableRef, Actions: []ddl.Action{&n.Index}})
}

func (s *Schema) dropIndex(ctx context.Context, c *statement.Call, n *ast.DropIndex) (
	string, error,
) {
	return s.change(ctx, func(ctx context.Context, in *steps) (string, error) {
		return in.alterTable(ctx, c, &ast.AlterTable{TableRef: n.TableRef,
			Actions: []ddl.Action{&n.Index}})
	})
}

// addsIndexes reports whether an ALTER TABLE does nothing but add indexes on columns.
func addsIndexes(n *ast.AlterTable) bool {
	return len(n.Actions) > 0 && !slices.ContainsFunc(n.Actions, func(a ddl.Action) bool {
		add, ok := a.(*ddl.AddIndex)
		return !ok || len(add.Expressions) > 0
	})
}

// addIndexes defines indexes and builds them. Other changes of the catalogue
// may run meanwhile, but of this table.
func (s *Schema) addIndexes(ctx context.Context, c *statement.Call, n *ast.AlterTable) (
	string, error,
) {
	var t *ddl.Table
	message, err := s.change(ctx, func(ctx context.Context, in *steps) (message string, err error) {
		message, err = in.alterTable(ctx, c, n)
		if err == nil {
			t, err = c.Table(&n.TableRef)
		}
		if fault.Is(err, fault.TableNotFound) && n.IfExists {
			t, err = nil, nil
		}
		if t != nil && t.Building() {
			s.building.Store(t.ID, struct{}{})
		}
		return message, err
	})
	if err != nil || t == nil || !t.Building() {
		return message, err
	}
	defer s.building.Delete(t.ID)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), buildTimeout)
	defer cancel()
	if err := s.fillIndexes(ctx, c, t); err != nil {
		_, undo := s.change(ctx, func(ctx context.Context, in *steps) (string, error) {
			return "", in.giveUpIndexes(ctx, t)
		})
		if undo != nil {
			undo = fmt.Errorf("remove the unfinished index: %w", undo)
		}
		return "", errors.Join(err, undo)
	}
	return s.change(ctx, func(ctx context.Context, in *steps) (string, error) {
		return message + "; the index is built and in use", in.completeIndexes(ctx, t)
	})
}

// fillIndexes adds the existing rows to the new indexes of t. If two are duplicates, the error
// names them to a caller who may read them.
func (s *Schema) fillIndexes(ctx context.Context, c *statement.Call, t *ddl.Table) error {
	return explainMisfit(s.Indexing.Fill(ctx, t), t, func(owner ident.UserID) bool {
		return mayReadRow(c, t, owner)
	})
}

// notBuilding refuses to change a table whose index is being built or whose rows are being
// verified.
func (s *Schema) notBuilding(t *ddl.Table) error {
	if _, ok := s.building.Load(t.ID); ok {
		return fault.New(fault.InUse,
			"an index of table %s is being built, or a CHECK constraint is being verified; run the "+
				"statement again when that is complete", t.FullName())
	}
	return s.notRewriting(t)
}

// completeIndexes makes built indexes readable. REQUIRES: no other change of
// the catalogue runs.
func (s *steps) completeIndexes(ctx context.Context, t *ddl.Table) error {
	known, err := s.Catalog.Snapshot().Table(t.Namespace, string(t.Name))
	if err != nil || known.ID != t.ID || !known.Building() {
		return fault.New(fault.TransactionConflict, "another node became the leader of the "+
			"system tables and abandoned the new index of table %s; run the statement again",
			t.FullName())
	}
	done := *t
	done.Indexes = completed(t.Indexes)
	if _, err := s.fence(ctx, &done, false); err != nil {
		return err
	}
	if !t.Verifying() {
		ctx = applied.Mark(ctx)
	}
	return s.restate(ctx, t, func(t *ddl.Table) { t.Indexes = completed(t.Indexes) })
}

func completed(list []ddl.Index) []ddl.Index {
	out := append([]ddl.Index(nil), list...)
	for i := range out {
		out[i].Building = false
	}
	return out
}

// giveUpIndexes drops the indexes of a table that are not complete. REQUIRES:
// no other change of the catalogue runs.
func (s *steps) giveUpIndexes(ctx context.Context, t *ddl.Table) error {
	var stored ddl.Table
	seq, err := s.Get(catalog.KeptTables, catalog.TableKey(t.Namespace, t.Name), &stored)
	if err != nil || seq == 0 || stored.ID != t.ID {
		return err
	}
	next, err := ddl.Alter(&stored, []ddl.Action{ddl.WithoutBuilding{}},
		ddl.Origin{Now: s.Now().UTC(), By: stored.ChangedBy})
	if err != nil || next == &stored {
		return err
	}
	return s.alter(ctx, &stored, next)
}
