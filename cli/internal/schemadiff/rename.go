package schemadiff

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// Rename gives a table or column a new name. From is namespace.table or namespace.table.column,
// and To is only the last part.
type Rename struct{ From, To string }

// String returns the form that ParseRename reads.
func (r Rename) String() string { return r.From + "=" + r.To }

// TakesName reports whether another rename gives its table or column the name that r starts from.
func (r Rename) TakesName(other Rename) bool { return other.newPath() == r.From }

func (r Rename) newPath() string { return r.From[:strings.LastIndex(r.From, ".")+1] + r.To }

// ParseRename reads app.notes=memos or app.notes.body=text.
func ParseRename(text string) (Rename, error) {
	from, to, _ := strings.Cut(strings.ToLower(strings.TrimSpace(text)), "=")
	if !strings.Contains(from, ".") || to == "" {
		return Rename{}, fault.New(fault.InvalidParameter, "%q is not a rename; write "+
			"namespace.table=new_name or namespace.table.column=new_name", text)
	}
	return Rename{from, to}, nil
}

// follow applies renames in order to the old names in a namespace or table, which has had the
// paths in parents. It returns the renames that lead from each old name to a wanted one, and the
// old names whose owners were dropped, since a rename took their place.
func (c *comparison) follow(renames []Rename, parents, names []string, wanted func(string) bool) (
	used map[string][]Rename, displaced []string,
) {
	used = make(map[string][]Rename)
	now, taken := slices.Clone(names), make(map[string]bool)
	for _, r := range renames {
		at := slices.IndexFunc(now, func(name string) bool {
			parent, ok := strings.CutSuffix(r.From, "."+name)
			return ok && name != "" && name != r.To && slices.Contains(parents, parent)
		})
		if at < 0 {
			continue
		}
		if taken[now[at]] && wanted(now[at]) { // a=b and b=a may be meant as an exchange
			c.refuse(objectID{}, nameTaken, r.From, r.To)
		}
		if other := slices.Index(now, r.To); other >= 0 {
			now[other], taken[r.To], displaced = "", true, append(displaced, names[other])
		}
		now[at], used[names[at]] = r.To, append(used[names[at]], r)
	}
	for i, name := range names {
		if !wanted(now[i]) {
			delete(used, name)
		}
	}
	return used, displaced
}

// displacedPrefix marks the old name of a dropped table or column, so that it is not mistaken for
// the one that takes the name. It never reaches the server.
const displacedPrefix = "\x00"

// followTables returns the renames of each table, and marks the displaced tables.
func (c *comparison) followTables(renames []Rename) map[objectID][]Rename {
	byTable := make(map[objectID][]Rename)
	for _, namespace := range c.from.Namespaces() {
		tables := make(map[string]*tableChange)
		for _, t := range c.changes {
			if t.oldID.namespace == namespace {
				tables[t.oldID.name] = t
			}
		}
		used, displaced := c.follow(renames, []string{namespace}, sortedKeys(tables),
			func(name string) bool { return c.to.byID[objectID{kindTable, namespace, name}] != nil })
		for _, name := range displaced {
			t, id := tables[name], objectID{kindTable, namespace, displacedPrefix + name}
			c.updateKeys(t.oldID, func(k *foreignKey) { k.parent = id })
			t.from.id, t.displaced = id, true
		}
		for _, name := range sortedKeys(used) {
			id, next := tables[name].oldID, used[name][len(used[name])-1].To
			if other := tables[next]; other != nil && next != name && !other.displaced {
				c.refuse(other.oldID, nameTaken, id.path(), next)
			}
			byTable[id] = used[name]
		}
	}
	return byTable
}

// pairTables finds the new definition of each table, and the possible renames.
func (c *comparison) pairTables(renames []Rename) {
	paired := make(map[objectID]bool)
	for _, o := range c.from.all(kindTable) {
		c.changes = append(c.changes, &tableChange{oldID: o.id, from: o.table.clone()})
	}
	used := c.followTables(renames)
	for _, t := range c.changes {
		id, paths, renames := t.from.id, []string{t.oldID.path()}, slices.Clone(renames)
		for _, r := range slices.Backward(renames) { // those that an interrupted run has made
			if slices.Contains(paths, r.newPath()) && !c.from.Has(r.From) {
				paths = append(paths, r.From)
			}
		}
		for _, r := range used[t.oldID] {
			id.name = r.To
			paths, c.Renamed = append(paths, id.path()), append(c.Renamed, r)
			for i, earlier := range renames[:slices.Index(renames, r)] {
				if c.from.byID[id] != nil && id != t.oldID && strings.HasPrefix(earlier.From, id.path()+".") {
					renames[i] = Rename{} // it was about a column of the displaced table
				}
			}
		}
		if id != t.from.id {
			c.renameTable(t, id)
		}
		if o := c.to.byID[id]; o != nil {
			t.to, paired[id] = o.table, true
			c.pairColumns(t, renames, paths)
		} else if t.from.kind == "" && slices.Contains(c.to.Namespaces(), id.namespace) {
			t.to = emptyTable(id)
		}
	}
	for _, o := range c.to.all(kindTable) {
		if paired[o.id] {
			continue
		}
		for _, t := range c.changes {
			if t.to == nil && !t.displaced && t.oldID.namespace == o.id.namespace &&
				t.from.kind == o.table.kind {
				c.ask(Rename{t.oldID.path(), o.id.name}, slices.Equal(t.from.columns, o.table.columns))
			}
		}
		t := &tableChange{to: o.table}
		if o.table.kind == "" {
			t.oldID, t.from = o.id, emptyTable(o.id)
		}
		c.changes = append(c.changes, t)
	}
}

const nameTaken = "cannot rename %s to %s, because another rename uses one of these names; make " +
	"one rename per migration (see the command and " + RenamesFile + "), and exchange two names " +
	"through a third"

func (c *comparison) ask(r Rename, likely bool) {
	if likely {
		c.Questions = slices.Insert(c.Questions, 0, r)
	} else {
		c.Questions = append(c.Questions, r)
	}
}

func (c *comparison) pairColumns(t *tableChange, renames []Rename, paths []string) {
	byColumn, displaced := c.follow(renames, paths, t.from.columnNames(), t.to.has)
	for _, old := range displaced {
		c.renameColumn(t.from, old, column{name: displacedPrefix + old})
	}
	for _, old := range t.from.columnNames() {
		used := byColumn[old]
		if c.Renamed = append(c.Renamed, used...); used == nil || used[len(used)-1].To == old {
			continue
		}
		name := used[len(used)-1].To
		if t.from.has(name) {
			c.refuse(t.to.id, nameTaken, t.oldID.path()+"."+old, name)
		}
		t.renames = append(t.renames, Rename{old, name})
		c.renameColumn(t.from, old, t.to.column(name))
	}
	for _, old := range t.from.columns {
		for _, next := range t.to.columns {
			if !t.to.has(old.name) && !t.from.has(next.name) &&
				!strings.HasPrefix(old.name, displacedPrefix) {
				c.ask(Rename{t.oldID.path() + "." + old.name, next.name}, old.typ == next.typ)
			}
		}
	}
}

// directRenames returns one rename for each table and column whose name changes.
func (c *comparison) directRenames() (list []Rename) {
	for _, t := range c.changes {
		if t.from == nil || t.to == nil {
			continue
		}
		for _, r := range t.renames {
			list = append(list, Rename{t.oldID.path() + "." + r.From, r.To})
		}
		if t.oldID != t.to.id {
			list = slices.Insert(list, 0, Rename{t.oldID.path(), t.to.id.name})
		}
	}
	return list
}

// updateKeys calls update for the old foreign keys that refer to a table.
func (c *comparison) updateKeys(parent objectID, update func(*foreignKey)) {
	for _, t := range c.changes {
		for name, k := range t.from.foreignKeys {
			if k.parent == parent {
				update(&k)
				t.from.foreignKeys[name] = k
			}
		}
	}
}

func (c *comparison) renameTable(t *tableChange, id objectID) {
	c.updateKeys(t.oldID, func(k *foreignKey) { k.parent = id })
	t.from.id = id
	if c.from.likeMySQL(id.namespace) {
		t.from.checks = replacePrefix(t.from.checks, t.oldID.name+"_chk_", id.name+"_chk_")
		t.from.foreignKeys = replacePrefix(t.from.foreignKeys, t.oldID.name+"_ibfk_", id.name+"_ibfk_")
	}
}

// replacePrefix renames generated constraints, which follow their table under MySQL's rules.
func replacePrefix[V any](constraints map[string]V, old, next string) map[string]V {
	renamed := make(map[string]V)
	for name, constraint := range constraints {
		if number, ok := strings.CutPrefix(name, old); ok {
			name = next + number
		}
		renamed[name] = constraint
	}
	return renamed
}

// renameColumn changes an old definition as the server will. Expressions don't follow a rename.
func (c *comparison) renameColumn(t *table, old string, next column) {
	replace := strings.NewReplacer(sqltext.Ident(old), sqltext.Ident(next.name)).Replace
	renamed := &t.columns[t.position(old)]
	renamed.name, renamed.label, t.primaryKey = next.name, next.label, replace(t.primaryKey)
	for i, col := range t.columns {
		if m := embedClause.FindStringSubmatch(col.rest); m != nil {
			t.columns[i].rest = strings.Replace(col.rest, m[1], replace(m[1]), 1)
		}
	}
	for name, x := range t.indexes {
		if !x.hasExpression() {
			t.indexes[name] = index{x.kind, replace(x.parts)}
		}
	}
	for name, k := range t.foreignKeys {
		k.columns = replace(k.columns)
		t.foreignKeys[name] = k
	}
	c.updateKeys(t.id, func(k *foreignKey) { k.parentColumns = replace(k.parentColumns) })
	for _, option := range columnOptions {
		if t.options[option] == sqltext.String(old) {
			t.options[option] = sqltext.String(next.name)
		}
	}
	for p, g := range t.grants {
		if slices.Contains(g.except, old) {
			t.grants[p] = grant{g.allowed, append(without(g.except, []string{old}), next.name)}
		}
	}
}

// columnOptions are the table options that name a column.
var columnOptions = []string{"AUTHOR", "RETAIN_BY"}
