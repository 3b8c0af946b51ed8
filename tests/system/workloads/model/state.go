package model

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// state is everything that one sequence has stored at one moment.
type state struct {
	namespace bool // whether the namespace exists
	tables    map[string]*table
	files     map[item]string   // contents by owner and path
	members   map[string]string // roles in the sequence's group, by user
}

// item identifies a row by its primary key, or a file by its path. The owner of a row in a SHARED
// table is "".
type item struct{ owner, key string }

type table struct {
	id      int // survives TRUNCATE, but not DROP and CREATE
	name    string
	shared  bool
	columns []column // the first is the primary key
	indexes map[string]index
	rows    map[item]row
	policy  string // the condition of its one policy, if any
	action  string // of the foreign key to the table parent, if any
}

type column struct {
	id   int // survives renames and widenings
	name string
	typ  *columnType
	def  string // the DEFAULT
	fill string // the value in rows that are older than the column
}

type index struct {
	column             int
	unique             bool
	words              bool // a FULLTEXT index
	prefix, descending bool
}

// row holds values by column id, as a SELECT prints them. Versions share rows, so a row is
// replaced and never changed.
type row map[int]string

func (r row) value(c column) string {
	if v, ok := r[c.id]; ok {
		return v
	}
	return c.fill
}

func (r row) with(c column, value string) row {
	next := maps.Clone(r)
	next[c.id] = value
	return next
}

func newState() *state {
	return &state{tables: map[string]*table{}, files: map[item]string{}, members: map[string]string{}}
}

func (s *state) clone() *state {
	c := &state{s.namespace, map[string]*table{}, maps.Clone(s.files), maps.Clone(s.members)}
	for name, t := range s.tables {
		c.tables[name] = &table{t.id, t.name, t.shared, slices.Clone(t.columns),
			maps.Clone(t.indexes), maps.Clone(t.rows), t.policy, t.action}
	}
	return c
}

// sortedTables returns the tables by name, so that random choices depend only on the seed.
func (s *state) sortedTables() (list []*table) {
	for _, name := range slices.Sorted(maps.Keys(s.tables)) {
		list = append(list, s.tables[name])
	}
	return list
}

// remove deletes an owner's rows and files.
func (s *state) remove(owner string) {
	for _, t := range s.tables {
		maps.DeleteFunc(t.rows, func(k item, _ row) bool { return k.owner == owner })
	}
	maps.DeleteFunc(s.files, func(k item, _ string) bool { return k.owner == owner })
}

// has reports whether an owner has any row or file.
func (s *state) has(owner string) bool {
	return len(keysOf(s.files, owner)) > 0 || slices.ContainsFunc(s.sortedTables(),
		func(t *table) bool { return len(keysOf(t.rows, owner)) > 0 })
}

// keysOf returns the sorted keys of an owner's rows or files.
func keysOf[V any](items map[item]V, owner string) (keys []string) {
	for k := range items {
		if k.owner == owner {
			keys = append(keys, k.key)
		}
	}
	slices.Sort(keys)
	return keys
}

// isSpecial reports whether a table has its own operations.
func (t *table) isSpecial() bool {
	return t.name == parentTable || t.name == childTable || t.name == receiptsTable
}

// find returns the first column that matches.
func (t *table) find(match func(column) bool) (column, bool) {
	if i := slices.IndexFunc(t.columns, match); i >= 0 {
		return t.columns[i], true
	}
	return column{}, false
}

func (t *table) byID(id int) (column, bool) {
	return t.find(func(c column) bool { return c.id == id })
}

func (t *table) byName(name string) (column, bool) {
	return t.find(func(c column) bool { return c.name == name })
}

// defaults returns a new row with the default of each column.
func (t *table) defaults() row {
	r := row{}
	for _, c := range t.columns {
		r[c.id] = c.def
	}
	return r
}

// facts describes the namespace with one line for each column, index, policy, row and file.
// observe returns the same lines for a server.
func (s *state) facts() []string {
	var lines []string
	for _, t := range s.tables {
		for i, c := range t.columns {
			lines = append(lines, columnFact(t.name, fmt.Sprint(i+1), c.name, c.typ.sql))
		}
		for name := range t.indexes {
			lines = append(lines, indexFact(t.name, name))
		}
		if t.policy != "" {
			lines = append(lines, policyFact(t.name, t.policy))
		}
		if t.action != "" {
			lines = append(lines, actionFact(t.action))
		}
		for k := range t.rows {
			lines = append(lines, t.rowFact(k))
		}
	}
	for k, content := range s.files {
		lines = append(lines, fileFact(k, content))
	}
	return lines
}

func (t *table) rowFact(k item) string {
	var names, values []string
	for _, c := range t.columns {
		names, values = append(names, c.name), append(values, t.rows[k].value(c))
	}
	return rowFact(t.name, k.owner, names, values)
}

func columnFact(table, position, name, typ string) string {
	return fmt.Sprintf("column %s of %s: %s %s", position, table, name, typ)
}

func indexFact(table, name string) string { return fmt.Sprintf("index of %s: %s", table, name) }

func policyFact(table, condition string) string { return "policy of " + table + ": " + condition }

func rowFact(table, owner string, names, values []string) string {
	line := fmt.Sprintf("row of %s %s:", table, owner)
	for i, name := range names {
		line += fmt.Sprintf(" %s=%q", name, aliasPattern.ReplaceAllString(values[i], anyAlias))
	}
	return line
}

func fileFact(k item, content string) string {
	return fmt.Sprintf("file of %s: %s %q", k.owner, k.key, content)
}

// diff lists the facts that only one side has. It returns "" if there are none.
func diff(want, got []string) string {
	count := map[string]int{}
	for _, line := range want {
		count[line]++
	}
	for _, line := range got {
		count[line]--
	}
	var b strings.Builder
	for _, line := range slices.Sorted(maps.Keys(count)) {
		if count[line] > 0 {
			b.WriteString("\n  missing:    " + line)
		} else if count[line] < 0 {
			b.WriteString("\n  unexpected: " + line)
		}
	}
	return b.String()
}
