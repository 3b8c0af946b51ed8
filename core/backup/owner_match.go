package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/expiry"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/tabledef"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/migrationlock"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Table ids say nothing here: TRUNCATE and every restore give a table a new one. A table is
// recognised by its schema history instead, which both keep. Columns that two definitions had in a
// shared version are matched by id, whatever happened to their names. The others, such as all
// columns of a table that was dropped and created again, are matched by name.

// tablePair is a live table and the source of the rows that the owner will have in it.
type tablePair struct {
	live   *ddl.Table
	source *target // nil if the owner will have no rows
	// For each live column: its position in the source or -1, and the value to use for -1.
	positions []int
	defaults  []value.Value
	retyped   []bool // for each live column, whether its values must be converted
	generates bool   // the generated columns are computed instead of copied
	idColumns []int  // added since the backup, with a default that differs for each row
}

// sharedColumns returns the ids of the columns in the schema versions that both tables have had.
// It is empty for unrelated tables.
func sharedColumns(a, b *ddl.Table) map[ident.ColumnID]bool {
	shared := make(map[ident.ColumnID]bool)
	theirs := b.Versions()
	for i, v := range a.Versions() {
		if i >= len(theirs) || !v.Changed.Equal(theirs[i].Changed) ||
			!slices.EqualFunc(v.Columns, theirs[i].Columns, func(x, y ddl.Column) bool {
				return x.ID == y.ID && x.Name == y.Name && x.Type.Kind == y.Type.Kind
			}) {
			break
		}
		for _, c := range v.Columns {
			shared[c.ID] = true
		}
	}
	return shared
}

// liveTable returns the table that takes the rows of one in the backup, nil if it was dropped. If
// its namespace is gone and was restored under exactly one other name, that is where it is.
func liveTable(cat *catalog.Snapshot, was *ddl.Table) *ddl.Table {
	if renamed := renamedTable(cat, was); renamed != nil {
		return renamed
	}
	_, sameName := cat.Namespace(was.Namespace)
	var found []*ddl.Table
	for _, t := range cat.All() {
		if t.State == ddl.Ready && t.Kind == ddl.UserTable && t.Name == was.Name &&
			(t.Namespace == was.Namespace || !sameName && len(sharedColumns(was, t)) > 0) {
			found = append(found, t)
		}
	}
	if len(found) != 1 {
		return nil
	}
	return found[0]
}

// hasRows reports whether the owner has a row in a table.
func (r *rollback) hasRows(v *store.View, t *ddl.Table) (bool, error) {
	p, ok := v.Partition(t.Partition(r.shard))
	if !ok {
		return false, nil
	}
	rows := table.Table{Part: p}.Headers(v, r.Owner, table.Span{})
	for rows.Next() {
		if !rows.Present().Deleted {
			return true, rows.Close()
		}
	}
	return false, errors.Join(rows.Err(), rows.Close())
}

// pairTables returns the live tables that are rolled back, and sets r.remarks.
func (r *rollback) pairTables(cat *catalog.Snapshot, v *store.View) (
	pairs []*tablePair, err error,
) {
	r.remarks = nil
	var dropped []string
	paired := make(map[ident.TableID]bool)
	covered := make(map[ident.NamespaceID]bool) // the backup has all tables of these
	spaces, err := r.coveredNamespaces()
	if err != nil {
		return nil, err
	}
	for _, n := range spaces {
		covered[n.Name] = true
	}
	inBackup := maps.Clone(covered)
	anyRows := false
	renamedFrom := make(map[*ddl.Table]*target)
	for _, t := range r.fill.tables {
		if live := renamedTable(cat, t.was); live != nil {
			renamedFrom[live] = t
		}
	}
	for _, id := range slices.Sorted(maps.Keys(r.fill.tables)) {
		t := r.fill.tables[id]
		if !inBackup[t.was.Namespace] { // a backup of one namespace lists the tables of all
			continue
		}
		hadRows, err := r.hasRows(v, t.is)
		if err != nil {
			return nil, err
		}
		live := liveTable(cat, t.was)
		renamed := renamedFrom[live] == t
		if live == nil || !renamed && live.Namespace != t.was.Namespace && inBackup[live.Namespace] ||
			paired[live.ID] || !renamed && renamedFrom[live] != nil {
			if hadRows {
				dropped = append(dropped, t.was.FullName())
			}
			continue
		}
		p := &tablePair{live: live}
		if hadRows {
			if err := r.matchColumns(p, t); err != nil {
				return nil, err
			}
		}
		anyRows = anyRows || hadRows
		pairs, paired[live.ID] = append(pairs, p), true
		covered[live.Namespace] = covered[live.Namespace] || !renamed
	}
	r.remarkExpiring(pairs)
	r.remarkMigrated(pairs)
	const advice = "use RESTORE NAMESPACE ... AS another_name to recover them"
	switch {
	case !anyRows && len(dropped) > 0:
		return nil, fault.New(fault.TableNotFound,
			"all tables with rows of this owner were dropped: %s; %s",
			listNames(dropped), advice)
	case !anyRows:
		return nil, fault.New(fault.NotFound, "the backups have no data for user %s as of %s; if "+
			"this is a dropped group, run CREATE GROUP and then restore again",
			detail.Owner(r.Owner), formatTime(r.as))
	case len(dropped) > 0:
		r.remarkf(
			"the rows in these tables were not restored, because the tables were dropped: %s (%s)",
			listNames(dropped), advice)
	}
	newer, err := r.newerTables(cat, v, paired, covered)
	return append(pairs, newer...), err
}

// newerTables returns the tables created after the backup in which the owner has rows, which are
// deleted. It leaves alone tables that the backup says nothing about: those outside a backup of one
// namespace, in a restored copy of a namespace, or in a namespace of another database.
func (r *rollback) newerTables(cat *catalog.Snapshot, v *store.View, paired map[ident.TableID]bool,
	covered map[ident.NamespaceID]bool,
) (pairs []*tablePair, err error) {
	var emptied, untouched []string
	complete := r.links[0].Namespace == "" && r.own
	for _, t := range cat.All() {
		if t.State != ddl.Ready || t.Kind != ddl.UserTable || paired[t.ID] {
			continue
		}
		has, err := r.hasRows(v, t)
		if err != nil {
			return nil, err
		}
		n, ok := cat.Namespace(t.Namespace)
		switch {
		case !has || !ok || t.DBAOnly:
		case covered[t.Namespace] || complete && !n.Created.Before(r.as):
			pairs, emptied = append(pairs, &tablePair{live: t}), append(emptied, t.FullName())
		default:
			untouched = append(untouched, t.FullName())
		}
	}
	if len(emptied) > 0 {
		r.remarkf("deleted the rows in tables created since the backup: %s", listNames(emptied))
	}
	if len(untouched) > 0 {
		r.remarkf("kept the rows in tables that the backup does not cover: %s", listNames(untouched))
	}
	return pairs, nil
}

// matchColumns makes t the source of p, unless its rows can't be stored in the live table.
func (r *rollback) matchColumns(p *tablePair, t *target) error {
	was, live := t.was, p.live
	shared := sharedColumns(was, live)
	p.source = t
	p.positions, p.defaults = make([]int, len(live.Columns)), make([]value.Value, len(live.Columns))
	p.retyped, p.idColumns = make([]bool, len(live.Columns)), nil
	var added, dropped []string
	for i := range live.Columns {
		c := &live.Columns[i]
		at := slices.IndexFunc(was.Columns, func(old ddl.Column) bool {
			if shared[c.ID] || shared[old.ID] {
				return old.ID == c.ID
			}
			return old.Name == c.Name
		})
		if c.Embed != nil { // see liveImage; its ID changes with its model
			p.positions[i], p.defaults[i] = max(at, was.Column(c.Name)), value.NullValue
			continue
		}
		if c.Generated != nil && r.ComputeGenerated != nil && !live.IsKey(i) {
			p.positions[i], p.defaults[i], p.generates = at, value.NullValue, true
			continue
		}
		if g := c.Generated; g != nil &&
			(at < 0 || was.Columns[at].Generated == nil || was.Columns[at].Generated.Expr != g.Expr) {
			return mismatch(live, "generated column %s was added or changed since the backup", c.Name)
		}
		if p.positions[i] = at; at >= 0 {
			old := was.Columns[at].Type
			if !tabledef.Convertible(old, c.Type) {
				return mismatch(live, "column %s has type %s, but %s in the backup",
					c.Name, c.Type.SQL(), old.SQL())
			}
			p.retyped[i] = !reflect.DeepEqual(old, c.Type)
			continue
		}
		added = append(added, c.Name)
		if c.Default.DiffersPerRow() {
			p.idColumns = append(p.idColumns, i)
			continue
		}
		fill := c.Fill
		if len(shared) == 0 && c.Default != nil && c.Default.Func == "" {
			fill = c.Default
		}
		if fill != nil {
			var err error
			if p.defaults[i], err = fill.Literal(c.Type); err != nil {
				return err
			}
		}
	}
	for i, old := range was.Columns {
		switch {
		case slices.Contains(p.positions, i):
		case shared[old.ID]:
			dropped = append(dropped, old.Name)
		default: // it may be there under another name
			return mismatch(live, "it has no column %s", old.Name)
		}
	}
	if !slices.EqualFunc(live.PrimaryKey, was.PrimaryKey, func(now, then int) bool {
		return p.positions[now] == then
	}) {
		return mismatch(live, "it has a different primary key")
	}
	if live.FullName() != was.FullName() {
		r.remarkf("%s is now %s", was.FullName(), live.FullName())
	}
	if len(added) > 0 {
		r.remarkf("columns added to %s since the backup were set to their defaults: %s",
			live.FullName(), listNames(added))
	}
	if len(dropped) > 0 {
		r.remarkf("columns dropped from %s since the backup were not restored: %s",
			live.FullName(), listNames(dropped))
	}
	return nil
}

func mismatch(live *ddl.Table, format string, args ...any) error {
	return fault.New(fault.TypeMismatch, "the rows in the backup don't fit table %s: %s; use "+
		"RESTORE NAMESPACE ... AS another_name and copy the rows from there",
		live.FullName(), fmt.Sprintf(format, args...))
}

// convert returns a row of the source as a row of the live table.
func (p *tablePair) convert(old []value.Value) (vals []value.Value, err error) {
	vals = slices.Clone(p.defaults)
	for i, at := range p.positions {
		c := &p.live.Columns[i]
		if p.generates && c.Generated != nil || slices.Contains(p.idColumns, i) {
			continue
		}
		if at >= 0 {
			vals[i] = old[at]
		}
		switch {
		case vals[i].IsNull() && c.NotNull:
			return nil, mismatch(p.live, "column %s is NOT NULL, and a row has no value for it", c.Name)
		case p.retyped[i]:
			var rounded bool
			if vals[i], rounded, err = tabledef.Convert(vals[i], c); err != nil || rounded {
				return nil, mismatch(p.live, "column %s has type %s, which can't hold the value of the "+
					"row with %s", c.Name, c.Type.SQL(), p.source.was.KeyText(p.source.was.KeyOf(old)))
			}
		}
	}
	return vals, nil
}

// checkRow refuses a row of the backup that violates a CHECK constraint of the live table, which
// may have been added since.
func (r *rollback) checkRow(ctx context.Context, live *ddl.Table, vals []value.Value) error {
	if len(live.Checks) == 0 {
		return nil
	}
	if r.Violates == nil {
		return mismatch(live, "its CHECK constraints can't be evaluated")
	}
	c, err := r.Violates(ctx, live, vals)
	if c == nil {
		return err
	}
	return mismatch(live, "the row with %s violates its CHECK constraint %s",
		live.KeyText(live.KeyOf(vals)), c.Name)
}

// remarkExpiring names the tables that get rows from the backup and have RETAIN.
func (r *rollback) remarkExpiring(pairs []*tablePair) {
	var expiring []string
	for _, p := range pairs {
		if p.positions != nil && p.live.Retain != 0 {
			expiring = append(expiring, p.live.FullName())
		}
	}
	if len(expiring) > 0 {
		r.remarkf("%s: %s", expiry.Notice, listNames(expiring))
	}
}

// remarkMigrated names the tables that get rows from before a migration.
func (r *rollback) remarkMigrated(pairs []*tablePair) {
	var migrated []string
	for _, p := range pairs {
		if p.positions != nil && p.live.LockedAt.After(p.source.was.LockedAt) {
			migrated = append(migrated, p.live.FullName())
		}
	}
	if len(migrated) > 0 {
		r.remarkf("the backup is older than a migration of %s, so %s", listNames(migrated),
			migrationlock.MissedFill)
	}
}

func (r *rollback) remarkf(format string, args ...any) {
	r.remarks = append(r.remarks, fmt.Sprintf(format, args...))
}
