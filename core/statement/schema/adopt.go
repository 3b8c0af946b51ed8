package schema

import (
	"context"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/internal/records/applied"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// Adoption is a set of tables that come with their rows.
type Adoption struct {
	Namespaces []*ddl.Namespace // that are made with the tables
	// Tables keep what they were as, but for their ids, which Adopt gives them.
	Tables []*ddl.Table
	// Fill puts the rows in. Nobody else sees the tables then, and it may take its time.
	Fill func(ctx context.Context) error
	// Hidden tables go once they are filled, instead of being seen.
	Hidden bool
	// Also returns writes of system tables that are committed together with the tables becoming
	// visible. It may be nil.
	Also func(ctx context.Context) ([]writeset.Write, error)
	// MayReplace, if set, lets the only table take the place of one with its name, unless it returns
	// an error for that one. Writes to that table wait during the call.
	MayReplace func(context.Context, *ddl.Table) error
	// Inherit, if set with MayReplace, returns the definition that t gets when it replaces present.
	// It must not modify t, or change its columns.
	Inherit func(t, present *ddl.Table) (*ddl.Table, error)
	// BrokenPolicies is set by Adopt. It describes the policies of Tables that can't be evaluated.
	BrokenPolicies []string
}

// Adopt makes tables and has them filled. They are there for others all at once, or, when something
// fails, not at all.
func (s *Schema) Adopt(ctx context.Context, a *Adoption) error {
	if a.MayReplace != nil {
		return s.adoptTable(ctx, a)
	}
	if len(a.Tables) == 0 {
		if err := s.free(a); err != nil {
			return err
		}
	}
	made, err := s.changeEach(ctx, a.Tables, func(in *steps, ctx context.Context, t *ddl.Table) error {
		if err := in.free(a); err != nil {
			return err
		}
		return in.prepare(ctx, t)
	})
	defer func() {
		for _, t := range a.Tables {
			s.building.Delete(t.ID)
		}
	}()
	if err == nil {
		err = a.Fill(ctx)
	}
	if err == nil && !a.Hidden {
		_, err = s.change(ctx, func(ctx context.Context, in *steps) (string, error) {
			return "", in.show(ctx, a)
		})
	}
	if err == nil && !a.Hidden {
		a.BrokenPolicies = s.brokenPolicies(ctx, a.Tables)
		return nil
	}
	_, undo := s.changeEach(context.WithoutCancel(ctx), a.Tables[:made], (*steps).finishDrop)
	return errors.Join(err, undo)
}

// changeEach takes a turn for each table, so that a large restore does not hold up other changes.
// It returns the number of tables that it has completed.
func (s *Schema) changeEach(ctx context.Context, tables []*ddl.Table,
	f func(*steps, context.Context, *ddl.Table) error,
) (int, error) {
	for i, t := range tables {
		_, err := s.change(ctx, func(ctx context.Context, in *steps) (string, error) {
			return "", f(in, ctx, t)
		})
		if err != nil {
			return i, err
		}
	}
	return len(tables), nil
}

// Taken is the error of a namespace that can't be adopted since there is one of its name.
func Taken(n ident.NamespaceID) error {
	return fault.New(fault.AlreadyExists, "namespace %s already exists; drop it first, or use "+
		"RESTORE NAMESPACE %[1]s AS another_name", n)
}

// free refuses tables and namespaces whose names are taken, and tables that need an upgrade.
func (s *Schema) free(a *Adoption) error {
	if a.Hidden {
		return nil
	}
	cat := s.Catalog.Snapshot()
	for _, n := range a.Namespaces {
		if _, ok := cat.Namespace(n.Name); ok {
			return Taken(n.Name)
		}
	}
	for _, t := range a.Tables {
		_, ok := cat.Namespace(t.Namespace)
		if !ok && !slices.ContainsFunc(a.Namespaces, func(n *ddl.Namespace) bool {
			return n.Name == t.Namespace
		}) {
			return statement.NoNamespace(t.Namespace)
		}
		if _, err := cat.Table(t.Namespace, string(t.Name)); err == nil {
			return fault.New(fault.AlreadyExists, "table %s already exists", t.FullName())
		}
	}
	return nil
}

// prepare makes a table that nobody sees.
func (s *steps) prepare(ctx context.Context, t *ddl.Table) error {
	key := catalog.TableKey(t.Namespace, t.Name)
	if err := s.clearUnfinished(ctx, key); err != nil {
		return err
	}
	v := s.DB.View()
	id, taken, err := catalog.NextTableID(s.DB, v)
	v.Release()
	if err != nil {
		return err
	}
	if err := s.listAllVersions(ctx, t); err != nil {
		return err
	}
	t.ID, t.State = id, ddl.Creating
	t.Successor, t.Former, t.Unfenced, t.Gone = 0, 0, false, nil
	t.Rewrite, t.LastRewrite = nil, 0
	t.Indexes = slices.DeleteFunc(slices.Clone(t.Indexes), func(x ddl.Index) bool {
		return x.Building
	})
	t.Checks, t.ForeignKeys = t.VerifiedChecks(), t.VerifiedForeignKeys()
	s.building.Store(id, struct{}{})
	if err := s.Put(ctx, catalog.KeptTables, key, t, 0, taken); err != nil {
		return err
	}
	t.Since, err = s.fence(ctx, t, false)
	return err
}

// show has all tables be seen at once.
func (s *steps) show(ctx context.Context, a *Adoption) error {
	if err := s.free(a); err != nil {
		return err
	}
	var writes []writeset.Write
	for _, n := range a.Namespaces {
		w, err := catalog.KeptNamespaces.Put(string(n.Name), n, 0)
		if err != nil {
			return err
		}
		writes = append(writes, w)
	}
	for _, t := range a.Tables {
		var stored ddl.Table
		key := catalog.TableKey(t.Namespace, t.Name)
		seq, err := s.Get(catalog.KeptTables, key, &stored)
		if err != nil {
			return err
		}
		if seq == 0 || stored.ID != t.ID {
			return fault.New(fault.TransactionConflict,
				"another node abandoned the unfinished table %s; run the statement again",
				t.FullName())
		}
		stored.State, stored.Since = ddl.Ready, t.Since
		// Nobody has used the table yet, so a new version needs no fence.
		shown, err := s.withCurrentModels(&stored)
		if err != nil {
			return err
		}
		w, err := catalog.KeptTables.Put(key, shown, seq)
		if err != nil {
			return err
		}
		writes = append(writes, w)
	}
	if a.Also != nil {
		also, err := a.Also(ctx)
		if err != nil {
			return err
		}
		writes = append(writes, also...)
	}
	return s.Write(applied.Mark(ctx), writes...)
}

// Names of hidden tables have a sign that no statement can write.
const hiddenSign = "~"

// HiddenName returns the name of a hidden table.
func HiddenName(t ident.TableName, id string) ident.TableName {
	return t + ident.TableName(hiddenSign+id)
}
