package schema

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/internal/records/applied"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// A renamed table keeps its ID and its partitions, so no row moves. It gets a new schema version,
// which rejects the writes and ends the live queries that were planned under the old name.

// renameTables runs RENAME TABLE. All renames are stored in one write.
func (s *steps) renameTables(ctx context.Context, c *statement.Call, n *ast.RenameTables) (
	string, error,
) {
	before, after, err := s.planRenames(ctx, c, n)
	if err != nil {
		return "", err
	}
	if err := s.keepPoliciesOf(ctx, after, before); err != nil {
		return "", err
	}
	var renamed []string
	for i, t := range before {
		if t.FullName() == after[i].FullName() {
			if t.Label != after[i].Label {
				renamed = append(renamed, fmt.Sprintf("%s renamed to %s", t.Shown(), after[i].Shown()))
			}
			continue
		}
		if err := s.keepWebhookEvents(t, after[i]); err != nil {
			return "", err
		}
		if err := s.admitRename(t, after[i]); err != nil {
			return "", err
		}
		renamed = append(renamed, fmt.Sprintf("%s renamed to %s", t.FullName(), after[i].FullName()))
	}
	if err := s.replace(applied.Mark(ctx), before, after); err != nil {
		return "", err
	}
	if err := s.Catalog.Refresh(); err != nil {
		return "", err
	}
	for _, t := range after {
		s.Hub.EndTable(t.ID, live.SchemaChanged)
		if err := s.finishAlter(ctx, t); err != nil {
			return "", err
		}
	}
	if len(renamed) == 0 {
		return "all tables have their previous names", nil
	}
	return "table " + strings.Join(renamed, ", "), nil
}

// planRenames applies renames to the definitions, and returns those that change: the renamed
// tables, and the tables whose foreign keys refer to them.
func (s *steps) planRenames(ctx context.Context, c *statement.Call, n *ast.RenameTables) (
	before, after []*ddl.Table, err error,
) {
	for _, r := range n.Renames { // so that the definitions below have no unfinished change
		if t, err := c.Table(&r.From); err == nil {
			if err := access.MayRun(c.ID.Role, c.Statement.Kind, access.Creators, t.Kind); err != nil {
				return nil, nil, err
			}
			if _, err := s.ownTable(ctx, c, &r.From, "", false); err != nil {
				return nil, nil, err
			}
		}
	}
	cat, rights := s.Catalog.Snapshot(), c.Rights()
	tables := make(map[string]*ddl.Table) // by their names so far
	for _, t := range cat.All() {
		if t.State == ddl.Ready {
			tables[t.FullName()] = t
		}
	}
	for _, r := range n.Renames {
		ns, err := c.In(r.From.Namespace)
		if err != nil {
			return nil, nil, err
		}
		t := tables[catalog.TableKey(ns, r.From.Name)]
		if v := cat.View(ns, r.From.Name); v != nil && rights.MaySeeView(v) {
			return nil, nil, fault.New(fault.Unsupported, "%s is a view, which cannot be renamed; "+
				"create it with the new name, then drop it", v.FullName())
		}
		if t == nil || !rights.MaySee(t) {
			return nil, nil, cat.Missing(ns, string(r.From.Name))
		}
		rename := renameAction(c, ddl.RenameTable{To: ddl.TablePath(r.To), Label: r.Label})
		next, err := ddl.Alter(t, []ddl.Action{rename}, ddl.Origin{Now: s.Now().UTC(), By: c.ID.Caller})
		if err != nil {
			return nil, nil, err
		}
		if other := tables[next.FullName()]; other != nil && (other != t || next == t) {
			return nil, nil, fault.New(fault.AlreadyExists, "table %s already exists", next.FullName())
		}
		delete(tables, t.FullName())
		tables[next.FullName()] = next
		if err := relink(tables, t, next); err != nil {
			return nil, nil, err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(tables)) {
		if t, _ := cat.TableByID(tables[name].ID); t != tables[name] {
			if err := s.notBuilding(t); err != nil {
				return nil, nil, err
			}
			before, after = append(before, t), append(after, tables[name])
		}
	}
	return before, after, nil
}

// relink makes the foreign keys of tables follow the renaming of t to next.
func relink(tables map[string]*ddl.Table, t, next *ddl.Table) error {
	for name, child := range tables {
		if t.Namespace != next.Namespace && (len(t.ForeignKeys) > 0 || child.KeyTo(t) != nil) {
			return fault.New(fault.InUse, "table %s cannot move to another namespace while it has "+
				"foreign keys or is referred to by one; drop the keys first", t.FullName())
		}
		if relinked := child.Relinked(t, next); relinked != nil {
			tables[name] = relinked
		}
	}
	return nil
}

// renameAction returns the action for a new name as it was written. For a MySQL client a name
// without a namespace is in the current one. Otherwise the table stays where it is.
func renameAction(c *statement.Call, rename ddl.RenameTable) *ddl.RenameTable {
	if rename.To.Namespace == "" && c.MySQL != nil {
		rename.To.Namespace = c.Namespace
	}
	return &rename
}

// resolveRenames returns the actions of ALTER TABLE with renameAction applied.
func resolveRenames(c *statement.Call, actions []ddl.Action) []ddl.Action {
	actions = slices.Clone(actions)
	for i, a := range actions {
		if rename, ok := a.(*ddl.RenameTable); ok {
			actions[i] = renameAction(c, *rename)
		}
	}
	return actions
}

// admitName refuses the name of next if it differs from that of t and can't be taken.
func (s *steps) admitName(t, next *ddl.Table) error {
	if t.FullName() == next.FullName() {
		return nil
	}
	if _, err := s.Catalog.Snapshot().Table(next.Namespace, string(next.Name)); err == nil {
		return fault.New(fault.AlreadyExists, "table %s already exists", next.FullName())
	}
	return s.admitRename(t, next)
}

func (s *steps) admitRename(t, next *ddl.Table) error {
	if _, ok := s.Catalog.Snapshot().Namespace(next.Namespace); !ok {
		return statement.NoNamespace(next.Namespace)
	}
	if err := s.refuseView(catalog.TableKey(next.Namespace, next.Name)); err != nil {
		return err
	}
	if s.Rewriter != nil {
		if followers := s.Rewriter.FollowersOf(t); len(followers) > 0 {
			return fault.New(fault.InUse, "table %s cannot be renamed, because it is the source of "+
				"%s; drop these sources first, and add them again with the new name",
				t.FullName(), strings.Join(followers, ", "))
		}
	}
	s.markCrossNamespaceKey(next)
	return nil
}

// replace stores definitions in place of others, whose names they may change or exchange. The
// shards are yet to be fenced. REQUIRES: no ready table other than these has one of the new names.
func (s *steps) replace(
	ctx context.Context, before, after []*ddl.Table, also ...writeset.Write,
) error {
	seqs := make(map[string]clock.Seq)
	for _, t := range before {
		var stored ddl.Table
		key := catalog.TableKey(t.Namespace, t.Name)
		seq, err := s.Get(catalog.KeptTables, key, &stored)
		if err != nil {
			return err
		}
		if seq == 0 || stored.ID != t.ID {
			return fault.New(fault.TransactionConflict, "table %s was changed concurrently", t.FullName())
		}
		seqs[key] = seq
	}
	var puts, deletes []writeset.Write
	for _, t := range after {
		key := catalog.TableKey(t.Namespace, t.Name)
		if seqs[key] == 0 {
			if err := s.clearUnfinished(ctx, key); err != nil {
				return err
			}
		}
		next := *t
		next.Unfenced, next.Successor, next.Former = true, 0, 0
		put, err := catalog.KeptTables.Put(key, &next, seqs[key])
		if err != nil {
			return err
		}
		puts = append(puts, put)
		delete(seqs, key)
	}
	for _, key := range slices.Sorted(maps.Keys(seqs)) {
		deletes = append(deletes, catalog.KeptTables.Delete(key, seqs[key]))
	}
	// A backup recognizes a rename by the order: the old name goes before the new one comes.
	return s.Write(ctx, slices.Concat(deletes, puts, also)...)
}
