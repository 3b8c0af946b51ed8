package model

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

func (s *sequence) createNamespace() {
	if !s.namespace {
		s.change(func() {
			s.exec("CREATE NAMESPACE %s", s.ns)
			s.namespace = true
		})
	}
}

func (s *sequence) dropNamespace() {
	if s.namespace {
		s.change(func() {
			s.exec("DROP NAMESPACE %s CASCADE", s.ns)
			s.namespace = false
			clear(s.tables)
			clear(s.files)
		})
	}
}

// createTable creates a table. There are few names, so those of dropped tables return.
func (s *sequence) createTable() {
	s.createNamespace()
	t := &table{id: s.newID(), name: pick(s.rand, []string{"t1", "t2", "t3"}), shared: s.oneIn(5),
		indexes: map[string]index{}, rows: map[item]row{}}
	if s.tables[t.name] != nil {
		return
	}
	key := typeNamed(pick(s.rand, []string{"BIGINT", "INT", "TEXT"}))
	t.columns = []column{{id: s.newID(), name: "id", typ: key}}
	definitions := []string{"id " + key.sql + " PRIMARY KEY"}
	for range 1 + s.rand.IntN(4) {
		c := s.newColumn(t)
		t.columns, definitions = append(t.columns, c), append(definitions, c.definition())
	}
	// Such an index gets its id in another way than one that is added later.
	if c, ok := t.find(func(c column) bool { return c.typ.indexable && c.name != "id" }); ok &&
		s.oneIn(2) {
		name := fmt.Sprint("i", s.newID())
		t.indexes[name] = index{column: c.id}
		definitions = append(definitions, fmt.Sprintf("INDEX %s (%s)", name, c.name))
	}
	kind := "USER"
	if t.shared {
		kind = "SHARED"
	}
	s.changeAtomically(func() {
		s.exec("CREATE %s TABLE %s (%s)", kind, s.fullName(t), strings.Join(definitions, ", "))
		s.tables[t.name] = t
	})
}

func (s *sequence) newColumn(t *table) column {
	c := column{id: s.newID(), name: s.freeColumnName(t), typ: pick(s.rand, columnTypes), def: null}
	if s.oneIn(4) {
		c.typ = typeNamed("TEXT")
	}
	if s.oneIn(3) {
		c.def = c.typ.defaultValue(s.rand)
	}
	c.fill = c.def
	return c
}

// freeColumnName prefers low numbers, so the names of dropped and renamed columns return.
func (s *sequence) freeColumnName(t *table) string {
	for i := s.rand.IntN(2); ; i++ {
		name := fmt.Sprint("c", i)
		if _, taken := t.byName(name); !taken {
			return name
		}
	}
}

func (c column) definition() string {
	if c.def == null {
		return c.name + " " + c.typ.sql
	}
	return c.name + " " + c.typ.sql + " DEFAULT " + c.typ.literal(c.def)
}

// alter runs ALTER TABLE, after the caller has changed the model's table.
func (s *sequence) alter(t *table, format string, args ...any) {
	s.changeAtomically(func() {
		s.exec("ALTER TABLE %s %s", s.fullName(t), fmt.Sprintf(format, args...))
	})
}

// randomColumn returns a table and one of its columns, but not the key.
func (s *sequence) randomColumn() (*table, *column) {
	t := s.randomTable()
	return t, &t.columns[1+s.rand.IntN(len(t.columns)-1)]
}

func (t *table) indexed(c *column) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(t.indexes)),
		func(x index) bool { return x.column == c.id })
}

func (s *sequence) addColumn() {
	t := s.randomTable()
	c := s.newColumn(t)
	t.columns = append(t.columns, c)
	s.alter(t, "ADD COLUMN %s", c.definition())
}

func (s *sequence) dropColumn() {
	t, c := s.randomColumn()
	if name := c.name; len(t.columns) > 2 && !t.indexed(c) {
		t.columns = slices.DeleteFunc(t.columns, func(c column) bool { return c.name == name })
		s.alter(t, "DROP COLUMN %s", name)
	}
}

func (s *sequence) renameColumn() {
	t, c := s.randomColumn()
	if c.typ == fileType {
		return // attachFile finds it by its name
	}
	old := c.name
	c.name = s.freeColumnName(t)
	s.alter(t, "RENAME COLUMN %s TO %s", old, c.name)
}

func (s *sequence) widenColumn() {
	t := s.randomTable()
	for i := 1; i < len(t.columns); i++ {
		if c := &t.columns[i]; c.typ.widensTo != "" && !t.indexed(c) {
			c.typ = typeNamed(c.typ.widensTo)
			s.alter(t, "MODIFY COLUMN %s", c.definition())
			return
		}
	}
}

func (s *sequence) changeDefault() {
	t, c := s.randomColumn()
	if c.def != null {
		c.def = null
		s.alter(t, "ALTER COLUMN %s DROP DEFAULT", c.name)
		return
	}
	c.def = c.typ.defaultValue(s.rand)
	s.alter(t, "ALTER COLUMN %s SET DEFAULT %s", c.name, c.typ.literal(c.def))
}

// setOption changes a table's definition without changing its columns.
func (s *sequence) setOption() {
	s.alter(s.randomTable(), "SET (%s)", pick(s.rand, []string{
		"COMMENT = 'changed'", "FLUSH_POLICY = 'rows:1000'", "DELETED_RETENTION = '48h'"}))
}

// changePolicy replaces a table's policy with one that allows every write.
func (s *sequence) changePolicy() {
	if t := s.randomTable(); !t.shared {
		s.changeAtomically(func() {
			t.policy = fmt.Sprint("id IS NOT NULL AND 0 < ", s.newID())
			s.exec("CREATE OR REPLACE POLICY p ON %s CHECK (%s)", s.fullName(t), t.policy)
		})
	}
}

func (s *sequence) createIndex() {
	t := s.randomTable()
	free := slices.DeleteFunc(slices.Clone(t.columns[1:]),
		func(c column) bool { return !c.typ.indexable || t.indexed(&c) })
	if len(free) > 0 {
		s.addIndex(t, fmt.Sprint("i", s.newID()), index{column: pick(s.rand, free).id,
			unique: s.oneIn(4), words: s.oneIn(3), prefix: s.oneIn(3), descending: s.oneIn(2)})
	}
}

func (c column) isText() bool { return c.typ.sql == "TEXT" || c.typ.widensTo == "TEXT" }

// replaceIndex drops an index, and creates one with the same name that differs in one property.
func (s *sequence) replaceIndex() {
	t := s.randomTable()
	if len(t.indexes) == 0 {
		s.createIndex()
		return
	}
	name := pick(s.rand, slices.Sorted(maps.Keys(t.indexes)))
	x := t.indexes[name]
	properties := []*bool{&x.unique, &x.descending, &x.descending}
	if c, _ := t.byID(x.column); c.isText() {
		properties = append(properties, &x.prefix, &x.prefix, &x.words)
	}
	changed := pick(s.rand, properties)
	*changed = !*changed
	s.changeAtomically(func() {
		s.exec("DROP INDEX %s ON %s", name, s.fullName(t))
		delete(t.indexes, name)
	})
	s.addIndex(t, name, x)
}

// addIndex creates an index. A unique one includes the key, so that no write violates it.
func (s *sequence) addIndex(t *table, name string, x index) {
	c, _ := t.byID(x.column)
	x.words = x.words && !x.unique && c.isText()
	part := c.name
	if x.prefix && c.isText() {
		part += "(2)"
	}
	if x.descending {
		part += " DESC"
	}
	s.change(func() {
		switch {
		case x.unique:
			s.exec("CREATE UNIQUE INDEX %s ON %s (%s, id)", name, s.fullName(t), part)
		case x.words:
			s.exec("CREATE FULLTEXT INDEX %s ON %s (%s) WITH (language = 'none')", name, s.fullName(t),
				c.name)
		default:
			s.exec("CREATE INDEX %s ON %s (%s)", name, s.fullName(t), part)
		}
		t.indexes[name] = x
	})
}

func (s *sequence) dropIndex() {
	if t := s.randomTable(); len(t.indexes) > 0 {
		name := pick(s.rand, slices.Sorted(maps.Keys(t.indexes)))
		delete(t.indexes, name)
		s.alter(t, "DROP INDEX %s", name)
	}
}

func (s *sequence) truncate() {
	t := s.randomTable()
	s.change(func() {
		s.exec("TRUNCATE TABLE %s", s.fullName(t))
		clear(t.rows)
	})
}

func (s *sequence) dropTable() {
	t := s.randomTable()
	s.changeAtomically(func() {
		s.exec("DROP TABLE %s", s.fullName(t))
		delete(s.tables, t.name)
	})
}
