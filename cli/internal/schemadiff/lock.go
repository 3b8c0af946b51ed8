package schemadiff

import (
	"context"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/migrationlock"
)

// closedName is the check, policy or namespace option with which release 0.5 refused writes.
const closedName = "kalam_closed"

// Locks has the sorted names of the locked tables in each namespace.
type Locks map[string][]string

// Add locks a table.
func (l Locks) Add(namespace, table string) {
	if at, found := slices.BinarySearch(l[namespace], table); !found && table != "" {
		l[namespace] = slices.Insert(slices.Clone(l[namespace]), at, table)
	}
}

// addChange locks a table under its old and its new name.
func (l Locks) addChange(t *tableChange) {
	l.Add(t.oldID.namespace, t.oldID.name)
	if t.to != nil {
		l.Add(t.to.id.namespace, t.to.id.name)
	}
}

// LockSQL returns the statement that locks exactly the given tables of a namespace.
func LockSQL(namespace string, tables []string) string {
	return "ALTER NAMESPACE " + sqltext.Ident(namespace) + " SET (" + lockOption(tables) + ")"
}

func lockOption(tables []string) string {
	return migrationlock.Option + " = " + sqltext.Line(strings.Join(tables, ","))
}

// ReadLocks returns the tables that a server has locked.
func ReadLocks(ctx context.Context, c *client.Client) (Locks, error) {
	s, err := readKinds(ctx, c, nil, listings()[:1])
	if err != nil {
		return nil, err
	}
	return s.locks(), nil
}

func (s *Schema) locks() Locks {
	locks := make(Locks)
	for _, o := range s.all(kindNamespace) {
		if len(o.locked) > 0 {
			locks[o.id.namespace] = o.locked
		}
	}
	return locks
}

// lockForKey locks a table that lacks a foreign key for a while, and those that cascade to it.
func (c *comparison) lockForKey(t *tableChange) {
	if t.lacksKey {
		return
	}
	t.needsLock, t.lacksKey = true, true
	old := c.from.byID[t.oldID]
	if old == nil { // a plain user_files
		return
	}
	for _, k := range old.table.foreignKeys {
		for _, parent := range c.changes {
			if parent.oldID == k.parent && mentions(k.actions, "cascade", "set") {
				c.lockForKey(parent)
			}
		}
	}
}

// Closed returns the tables that an unfinished migration has locked or closed.
func (s *Schema) Closed() (names []string) {
	for _, o := range s.objects {
		if o.table != nil && o.table.checks[closedName]+o.table.policies[closedName] != "" {
			names = append(names, o.id.path())
		} else if o.options[closedName] != "" {
			names = append(names, o.id.path()+"."+filesTable)
		}
		for _, name := range o.locked {
			names = append(names, o.id.path()+"."+name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// IsGuard reports whether a statement closes, locks or reopens tables during a migration.
func IsGuard(sql string) bool {
	return strings.Contains(sql, closedName) || strings.Contains(sql, migrationlock.Option)
}
