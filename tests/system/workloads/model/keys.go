package model

import (
	"fmt"
	"maps"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// Two tables have foreign keys: child.parent refers to the table parent, with a random action,
// and child.previous refers to child itself. Only the operations in this file write them, but
// they are in every backup, export and erasure.
const (
	parentTable = "parent"
	childTable  = "child"
)

var referentialActions = []string{"RESTRICT", "CASCADE", "SET NULL"}

func parentKey(action string) string {
	return "CONSTRAINT to_parent FOREIGN KEY (parent) REFERENCES parent (id) ON DELETE " + action +
		" ON UPDATE " + action + " ENFORCED"
}

// keyedTables returns the two tables. It creates them if they are missing.
func (s *sequence) keyedTables() (parent, child *table) {
	s.createNamespace()
	create := func(name, definition, action string, columns ...string) {
		if s.tables[name] != nil {
			return
		}
		t := &table{id: s.newID(), name: name, indexes: map[string]index{}, rows: map[item]row{},
			action: action}
		for i, name := range columns {
			c := column{id: s.newID(), name: name, typ: typeNamed("INT"), def: null, fill: null}
			if t.columns = append(t.columns, c); i > 0 {
				t.indexes["to_"+name] = index{column: c.id}
			}
		}
		s.changeAtomically(func() {
			s.exec("CREATE TABLE %s (id INT PRIMARY KEY%s)", s.fullName(t), definition)
			s.tables[name] = t
		})
	}
	action := pick(s.rand, referentialActions)
	create(parentTable, "", "", "id")
	create(childTable, ", parent INT, previous INT, "+parentKey(action)+", CONSTRAINT to_previous "+
		"FOREIGN KEY (previous) REFERENCES child (id) ON DELETE SET NULL ENFORCED", action,
		"id", "parent", "previous")
	return s.tables[parentTable], s.tables[childTable]
}

// replaceForeignKey gives the key another action, which verifies all rows again.
func (s *sequence) replaceForeignKey() {
	_, child := s.keyedTables()
	child.action = pick(s.rand, referentialActions)
	s.alter(child, "DROP FOREIGN KEY to_parent, ADD %s", parentKey(child.action))
}

// writeKeyed makes a few writes to the two tables, some of which must be refused.
func (s *sequence) writeKeyed() {
	owner := s.randomOwner()
	s.keyedTables()
	for range 2 + s.rand.IntN(5) {
		after := s.clone()
		sql := s.randomKeyedWrite(after.tables[parentTable], after.tables[childTable], owner)
		if after.hasOrphan(owner) {
			s.expectViolation(s.memberFor(owner), sql)
			continue
		}
		s.changeAtomically(func() {
			s.write(s.memberFor(owner), sql)
			s.state = after
		})
	}
	if s.oneIn(4) {
		s.runJob("FLUSH TABLE %s.%s", s.ns, pick(s.rand, []string{parentTable, childTable}))
	}
}

// randomKeyedWrite changes the tables as the statement that it returns would without its checks.
func (s *sequence) randomKeyedWrite(parent, child *table, owner string) string {
	id := func() string { return strconv.Itoa(1 + s.rand.IntN(4)) }
	existing := func(t *table) string { return pick(s.rand, append(keysOf(t.rows, owner), id())) }
	from, to := existing(parent), id()
	switch kind := s.rand.IntN(10); {
	case kind < 2 || len(keysOf(parent.rows, owner)) == 0:
		parent.rows[item{owner, to}] = row{parent.columns[0].id: to}
		return fmt.Sprintf("INSERT IGNORE INTO %s VALUES (%s)", s.fullName(parent), to)
	case kind < 7:
		previous := pick(s.rand, []string{null, existing(child)})
		child.rows[item{owner, to}] = row{
			child.columns[0].id: to, child.columns[1].id: from, child.columns[2].id: previous}
		return fmt.Sprintf("REPLACE INTO %s VALUES (%s, %s, %s)", s.fullName(child), to, from, previous)
	case kind < 9 || parent.rows[item{owner, from}] == nil || parent.rows[item{owner, to}] != nil:
		delete(parent.rows, item{owner, from})
		child.follow(owner, from, null)
		return fmt.Sprintf("DELETE FROM %s WHERE id = %s", s.fullName(parent), from)
	}
	delete(parent.rows, item{owner, from})
	parent.rows[item{owner, to}] = row{parent.columns[0].id: to}
	child.follow(owner, from, to)
	return fmt.Sprintf("UPDATE %s SET id = %s WHERE id = %s", s.fullName(parent), to, from)
}

// follow runs the referential action for a parent that got another id, or null if it was deleted.
func (t *table) follow(owner, from, to string) {
	parent, previous := t.columns[1], t.columns[2]
	for _, key := range keysOf(t.rows, owner) {
		switch k := (item{owner, key}); {
		case t.rows[k].value(parent) != from, t.action == "RESTRICT":
		case t.action == "SET NULL":
			t.rows[k] = t.rows[k].with(parent, null)
		case to != null:
			t.rows[k] = t.rows[k].with(parent, to)
		default:
			delete(t.rows, k)
			for other, r := range maps.Clone(t.rows) {
				if other.owner == owner && r.value(previous) == key {
					t.rows[other] = r.with(previous, null)
				}
			}
		}
	}
}

func (s *state) hasOrphan(owner string) bool {
	child := s.tables[childTable]
	for _, key := range keysOf(child.rows, owner) {
		for i, target := range []*table{s.tables[parentTable], child} {
			v := child.rows[item{owner, key}].value(child.columns[1+i])
			if v != null && target.rows[item{owner, v}] == nil {
				return true
			}
		}
	}
	return false
}

// expectViolation fails unless a foreign key refuses a statement.
func (s *sequence) expectViolation(c caller, sql string) {
	s.logf("%s%s", c, sql)
	err := s.repeat(func(bool) error {
		_, err := s.send(c, blackbox.Request{SQL: sql})
		return err
	})
	if errorCode(err) != "FOREIGN_KEY_VIOLATION" {
		s.fail("accepted", "a foreign key must refuse the statement, but the result is %v", err)
	}
	s.count("foreign key violations")
}

func actionFact(action string) string { return "action of the foreign key: " + action }

// observeAction returns the fact about the foreign key of a namespace that has the table child.
func (s *sequence) observeAction(ns string) string {
	shown := strings.Join(s.query(root, "SHOW CREATE TABLE "+ns+"."+childTable)[0].Strings()[0], " ")
	_, action, _ := strings.Cut(shown, " ON UPDATE ")
	action, _, _ = strings.Cut(action, " ENFORCED")
	return actionFact(action)
}
