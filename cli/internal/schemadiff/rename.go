package schemadiff

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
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

// ParseRename reads app.notes=memos or app.notes.body=text.
func ParseRename(text string) (Rename, error) {
	from, to, _ := strings.Cut(strings.ToLower(strings.TrimSpace(text)), "=")
	if !strings.Contains(from, ".") || to == "" {
		return Rename{}, fault.New(fault.InvalidParameter, "%q is not a rename; write "+
			"namespace.table=new_name or namespace.table.column=new_name", text)
	}
	return Rename{from, to}, nil
}

// RenamesFile is where a project has the renames since its last migration, one on each line.
const RenamesFile = ".kalam/renames"

// RecordRename adds a rename to a project's RenamesFile.
func RecordRename(project string, r Rename) error {
	path := filepath.Join(project, RenamesFile)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(f, r)
	return errors.Join(err, f.Close())
}

// RecordedRenames reads a project's RenamesFile, which may be missing.
func RecordedRenames(project string) (renames []Rename, _ error) {
	data, err := os.ReadFile(filepath.Join(project, RenamesFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for line := range strings.Lines(strings.TrimSpace(string(data))) {
		r, err := ParseRename(line)
		if err != nil {
			return nil, explain(err, RenamesFile)
		}
		renames = append(renames, r)
	}
	return renames, nil
}

// follow returns the last name of a table or column, and the renames that lead there. parents has
// the paths that its namespace or table has had.
func follow(renames []Rename, parents []string, name string) (_ string, used []Rename) {
	for _, r := range renames {
		if parent, ok := strings.CutSuffix(r.From, "."+name); ok && slices.Contains(parents, parent) {
			name, used = r.To, append(used, r)
		}
	}
	return name, used
}

// pairTables finds the new definition of each table, and the possible renames.
func (c *comparison) pairTables(renames []Rename) {
	paired := make(map[objectID]bool)
	for _, o := range c.from.all(kindTable) {
		c.changes = append(c.changes, &tableChange{oldID: o.id, from: o.table.clone()})
	}
	for _, t := range c.changes {
		id, paths := t.oldID, []string{t.oldID.path()}
		name, used := follow(renames, []string{id.namespace}, id.name)
		for _, r := range used {
			paths = append(paths, id.namespace+"."+r.To)
		}
		if next := (objectID{kindTable, id.namespace, name}); next != id && c.to.byID[next] != nil {
			if c.from.byID[next] != nil || paired[next] {
				c.refuse(next, nameTaken, id.path(), name)
			}
			id, c.Renamed = next, append(c.Renamed, used...)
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
			if t.to == nil && t.oldID.namespace == o.id.namespace && t.from.kind == o.table.kind {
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

const nameTaken = "cannot rename %s to %s, because that name is in use; free it in an earlier " +
	"migration, or remove the rename from the command or from " + RenamesFile

func (c *comparison) ask(r Rename, likely bool) {
	if likely {
		c.Questions = slices.Insert(c.Questions, 0, r)
	} else {
		c.Questions = append(c.Questions, r)
	}
}

func (c *comparison) pairColumns(t *tableChange, renames []Rename, paths []string) {
	for _, old := range t.from.columnNames() {
		name, used := follow(renames, paths, old)
		if name == old || !t.to.has(name) {
			continue
		}
		if t.from.has(name) {
			c.refuse(t.to.id, nameTaken, t.oldID.path()+"."+old, name)
		}
		c.Renamed, t.renames = append(c.Renamed, used...), append(t.renames, Rename{old, name})
		c.renameColumn(t.from, old, t.to.column(name))
	}
	for _, old := range t.from.columns {
		for _, next := range t.to.columns {
			if !t.to.has(old.name) && !t.from.has(next.name) {
				c.ask(Rename{t.oldID.path() + "." + old.name, next.name}, old.typ == next.typ)
			}
		}
	}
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
	if c.from.byID[parseID(kindNamespace, id.namespace)].options["compatibility"] == "'mysql'" {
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
