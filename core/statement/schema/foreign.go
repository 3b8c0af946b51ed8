package schema

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/rowcheck"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// A foreign key is added in the same steps as a CHECK constraint, with one more: before the rows
// are verified, the parent also gets a new schema version. The shards then refuse its writes that
// were planned without the key. A new table becomes visible only after that step.

// skipsKeys reports whether a statement runs with foreign_key_checks = 0.
func skipsKeys(c *statement.Call) bool {
	return !c.MySQL.ChecksForeignKeys() && access.MaySkipForeignKeys(c.ID.Role)
}

// isNewKey reports whether a statement has declared k. before is nil for CREATE TABLE.
func isNewKey(before *ddl.Table, k *ddl.ForeignKey) bool { return before == nil || k.Unverified }

// checkForeignKeys refuses to replace before by next if that breaks a foreign key of the table or
// towards it. before is nil for a new table. It completes the keys in next.
func (s *steps) checkForeignKeys(c *statement.Call, before, next *ddl.Table) error {
	if next == before {
		return nil
	}
	if before != nil {
		if before.Namespace != next.Namespace &&
			(len(next.ForeignKeys) > 0 || len(s.childrenOf(before)) > 0) {
			return fault.New(fault.InUse, "table %s cannot move to another namespace while it has "+
				"foreign keys or is referred to by one; drop the keys first", before.FullName())
		}
		if relinked := next.Relinked(before, next); relinked != nil {
			next.ForeignKeys = relinked.ForeignKeys
		}
	}
	next.ForeignKeys = slices.Clone(next.ForeignKeys)
	for i := range next.ForeignKeys {
		if err := s.checkParent(c, before, next, &next.ForeignKeys[i]); err != nil {
			return err
		}
	}
	s.markCrossNamespaceKey(next)
	return s.checkChildren(before, next)
}

// markCrossNamespaceKey sets t.CrossNamespaceKey if t is the child or the parent of such a key. A
// parent needs the mark too, because a dump may create it after its child.
func (s *steps) markCrossNamespaceKey(t *ddl.Table) {
	for _, other := range s.Catalog.Snapshot().All() {
		if other.Kind == t.Kind && other.Namespace != t.Namespace &&
			(t.KeyTo(other) != nil || other.KeyTo(t) != nil) {
			t.CrossNamespaceKey = true
		}
	}
}

// checkParent checks a key of next against its parent.
func (s *steps) checkParent(c *statement.Call, before, next *ddl.Table, k *ddl.ForeignKey) error {
	ns, name := next.ParentOf(k)
	parent, isNew := next, isNewKey(before, k)
	k.Trusted = k.Unverified && skipsKeys(c)
	if ns != next.Namespace || name != next.Name {
		var err error
		switch parent, err = s.Catalog.Snapshot().Table(ns, string(name)); {
		case err != nil && (!isNew || skipsKeys(c) && k.ParentColumns != nil):
			return nil // a dump creates the parent later
		case err != nil, isNew && !c.Rights().MaySee(parent):
			return fault.New(fault.TableNotFound, "foreign key %s refers to table %s.%s, which does "+
				"not exist; create that table first", k.Name, ns, name).
				WithMySQL(fault.MySQLCannotAddForeignKey)
		}
	}
	if k.ParentColumns == nil {
		for _, i := range parent.PrimaryKey {
			k.ParentColumns = append(k.ParentColumns, parent.Columns[i].Name)
		}
	}
	link, err := ddl.NewLink(next, k, parent)
	if err != nil {
		return err
	}
	if !isNew {
		return link.CheckValuesKept(before, next)
	}
	if s.isStrict(next.Namespace) {
		if err := checkStrictKey(c, link); err != nil {
			return err
		}
	}
	for i, at := range link.ChildColumns {
		if (at == next.AuthorColumn()) != (link.ParentColumns[i] == parent.AuthorColumn()) {
			warn(c, fmt.Sprintf("foreign key %s has an AUTHOR column on only one side; ERASE USER "+
				"replaces the id in that column, which leaves rows of %s without a parent", k.Name,
				next.FullName()))
		}
	}
	if parent.Kind != next.Kind {
		warn(c, fmt.Sprintf("foreign key %s refers to the SHARED table %s, so it is checked only when "+
			"a row of %s is written: changing or deleting a row of %[2]s is not restricted, and does "+
			"not cascade", k.Name, parent.FullName(), next.FullName()))
	} else if parent != next {
		return s.notBuilding(parent)
	}
	return nil
}

// checkChildren checks the keys of other tables that will refer to next.
func (s *steps) checkChildren(before, next *ddl.Table) error {
	for _, child := range s.Catalog.Snapshot().All() {
		if child.State != ddl.Ready || before != nil && child.ID == before.ID {
			continue
		}
		if before != nil {
			if relinked := child.Relinked(before, next); relinked != nil {
				child = relinked
			}
		}
		for i := range child.ForeignKeys {
			k := &child.ForeignKeys[i]
			if ns, name := child.ParentOf(k); ns != next.Namespace || name != next.Name {
				continue
			}
			link, err := ddl.NewLink(child, k, next)
			if err != nil {
				return fault.New(fault.InUse, "%s, or drop that foreign key first",
					fault.From(err).Message).WithMySQL(fault.MySQLCannotAddForeignKey)
			}
			if before == nil {
				continue
			}
			if err := link.CheckValuesKept(before, next); err != nil {
				return err
			}
		}
	}
	return nil
}

// childrenOf returns the other tables that have a foreign key towards t.
func (s *steps) childrenOf(t *ddl.Table) []*ddl.Table {
	return slices.DeleteFunc(s.Catalog.Snapshot().All(), func(child *ddl.Table) bool {
		return child.State != ddl.Ready || child.ID == t.ID || child.KeyTo(t) == nil
	})
}

// renameInChildren returns the writes that make the keys of other tables follow the renaming of a
// table or its columns. They must be committed together with next.
func (s *steps) renameInChildren(before, next *ddl.Table) (writes []writeset.Write, err error) {
	for _, child := range s.childrenOf(before) {
		var stored ddl.Table
		key := catalog.TableKey(child.Namespace, child.Name)
		seq, err := s.Get(catalog.KeptTables, key, &stored)
		if err != nil {
			return nil, err
		}
		relinked := stored.Relinked(before, next)
		if relinked == nil {
			continue
		}
		if err := s.notBuilding(child); err != nil {
			return nil, err
		}
		w, err := catalog.KeptTables.Put(key, relinked, seq)
		if err != nil {
			return nil, err
		}
		writes = append(writes, w)
	}
	return writes, nil
}

// fenceParents makes the shards refuse writes of parents that were planned without the keys that
// next adds. before is nil for a new table.
//
// REQUIRES: next is stored.
func (s *steps) fenceParents(ctx context.Context, before, next *ddl.Table) error {
	var fenced []*ddl.Table
	cat := s.Catalog.Snapshot()
	for i := range next.ForeignKeys {
		k := &next.ForeignKeys[i]
		if !isNewKey(before, k) || before != nil && before.Verifying() {
			continue
		}
		l := cat.Link(next, k)
		if l.ChildOnly || l.Parent == next || slices.Contains(fenced, l.Parent) {
			continue
		}
		fenced = append(fenced, l.Parent)
		if err := s.newVersion(ctx, l.Parent, next); err != nil {
			return err
		}
	}
	return nil
}

// newVersion gives a parent a new schema version because of a change of child.
func (s *steps) newVersion(ctx context.Context, parent, child *ddl.Table) error {
	if err := s.notBuilding(parent); err != nil {
		return err
	}
	if err := s.settle(ctx, parent); err != nil {
		return err
	}
	stored, err := s.storedTable(parent)
	if stored == nil {
		return err
	}
	by := child.ChangedBy
	if by == "" {
		by = child.CreatedBy
	}
	next, err := ddl.Alter(stored, []ddl.Action{ddl.NewVersion{}},
		ddl.Origin{Now: s.Now().UTC(), By: by})
	if err != nil {
		return err
	}
	return s.alter(ctx, stored, next)
}

// checkUnreferenced refuses to drop or truncate tables that other tables refer to.
func (s *steps) checkUnreferenced(c *statement.Call, verb string, tables ...*ddl.Table) error {
	if skipsKeys(c) {
		return nil
	}
	for _, t := range tables {
		for _, child := range s.childrenOf(t) {
			if slices.ContainsFunc(tables, func(o *ddl.Table) bool { return o.ID == child.ID }) {
				continue
			}
			advice := "drop that table or its foreign key first"
			if verb == "truncate" {
				advice = "use DELETE, or drop the foreign key first"
			}
			return fault.New(fault.InUse, "cannot %s table %s, because foreign key %s of table %s "+
				"refers to it; %s", verb, t.FullName(), child.KeyTo(t).Name, child.FullName(), advice).
				WithMySQL(fault.MySQLDropReferencedTable)
		}
	}
	return nil
}

// keyWarnings returns the warnings about actions on keys and counters that have no effect in next.
func keyWarnings(next *ddl.Table, actions []ddl.Action) (list []string) {
	for _, action := range actions {
		switch action := action.(type) {
		case *ddl.AddForeignKey:
			if warning := action.Warning(next); warning != "" {
				list = append(list, warning)
			}
		case *ddl.SetCounter:
			if next.Counter() < 0 {
				list = append(list, ddl.NoCounterWarning)
			} else if action.Start <= 1 {
				list = append(list, "AUTO_INCREMENT never lowers a counter; TRUNCATE TABLE starts it again")
			}
		}
	}
	return list
}

// orphanError returns the error for a row that violates a new foreign key of t.
func orphanError(c *statement.Call, t *ddl.Table, v *rowcheck.Violation) error {
	row := "a row that you may not read"
	if mayReadRow(c, t, v.Owner) {
		row = describeRow(v.Owner, v.Key)
	}
	return fault.New(fault.ForeignKeyViolation, "cannot add foreign key %s to %s: %s refers to a "+
		"row that does not exist; update or delete such rows, then run the statement again",
		v.ForeignKey, t.FullName(), row)
}

// normalizeCompatibility normalizes and checks the option compatibility of a namespace.
func normalizeCompatibility(c *statement.Call, options map[string]string) {
	given, ok := options[ddl.OptionCompatibility]
	switch {
	case strings.EqualFold(given, ddl.CompatibilityMySQL):
		options[ddl.OptionCompatibility] = ddl.CompatibilityMySQL
	case ok && given != "":
		warn(c, fmt.Sprintf("compatibility = %.64q has no effect; the only value is 'mysql'", given))
	}
}
