package schemadiff

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/migrationlock"
)

// closeForKey closes a table that lacks a foreign key for a while, and those that cascade to it.
func (c *comparison) closeForKey(t *tableChange) {
	if t.lacksKey {
		return
	}
	t.closeEarly, t.lacksKey = true, true
	old := c.from.byID[t.oldID]
	if old == nil { // a plain user_files
		return
	}
	for _, k := range old.table.foreignKeys {
		for _, parent := range c.changes {
			if parent.oldID == k.parent && mentions(k.actions, "cascade", "set") {
				c.closeForKey(parent)
			}
		}
	}
}

// lockedTables returns the tables of a namespace that an unfinished migration has locked.
func (o *object) lockedTables() []string {
	return strings.FieldsFunc(o.options[migrationlock.Option],
		func(r rune) bool { return r == ',' || r == '\'' })
}

// lockTables locks the tables that lack a key until the end, under their old and new names.
func (c *comparison) lockTables() {
	for _, o := range c.from.all(kindNamespace) {
		names := o.lockedTables()
		for _, t := range c.changes {
			if t.lacksKey && t.oldID.namespace == o.id.namespace {
				if names = append(names, t.oldID.name); t.to != nil {
					names = append(names, t.to.id.name)
				}
			}
		}
		set := func(p phase, names []string) {
			c.emit(p, o.id, "ALTER "+o.id.typed()+" SET ("+migrationlock.Option+" = "+
				sqltext.Line(strings.Join(names, ","))+")")
		}
		slices.Sort(names)
		if names = slices.Compact(names); len(names) > len(o.lockedTables()) {
			set(phaseClose, names)
		}
		if next := c.to.byID[o.id]; next != nil && !slices.Equal(names, next.lockedTables()) {
			set(phaseOpen, next.lockedTables())
		}
	}
}

// IsGuard reports whether a statement closes, locks or reopens tables during a migration.
func IsGuard(sql string) bool {
	return strings.Contains(sql, closedName) || strings.Contains(sql, migrationlock.Option)
}
