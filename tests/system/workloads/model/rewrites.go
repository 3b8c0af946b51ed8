package model

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// narrowColumn gives a column a narrower type. That must succeed exactly if all values fit.
func (s *sequence) narrowColumn() {
	t, c := s.randomColumn()
	i := slices.IndexFunc(columnTypes, func(x *columnType) bool { return x.widensTo == c.typ.sql })
	if i < 0 || c.typ.sql == "DOUBLE" { // the model doesn't round
		return
	}
	to := columnTypes[i]
	fits := !slices.ContainsFunc(slices.Collect(maps.Values(t.rows)),
		func(r row) bool { return !to.fits(r.value(*c)) })
	s.changeAtomically(func() {
		_, err := s.try(fmt.Sprintf("ALTER TABLE %s MODIFY %s %s", s.fullName(t), c.name, to.sql))
		switch {
		case fits:
			s.check(err)
			if c.typ, c.def = to, null; !to.fits(c.fill) {
				c.fill = null
			}
		case err == nil:
			s.fail("accepted", "a value of column %s does not fit %s", c.name, to.sql)
		case errorCode(err) != "VALUE_OUT_OF_RANGE":
			s.check(err)
		}
		s.expect("wrong data", s.ns, s.state)
	})
}

// fits reports whether a value of the next wider type is one of t.
func (t *columnType) fits(value string) bool {
	name, unsigned := strings.CutSuffix(t.sql, " UNSIGNED")
	bits := map[string]int{"TINYINT": 8, "SMALLINT": 16, "INT": 32}[name]
	var err error
	switch {
	case value == null:
	case bits == 0:
		return t.holds(value)
	case unsigned:
		_, err = strconv.ParseUint(value, 10, bits)
	default:
		_, err = strconv.ParseInt(value, 10, bits)
	}
	return err == nil
}

// addIndexedColumn adds a column and an index in one statement, which copies the table.
func (s *sequence) addIndexedColumn() {
	t := s.randomTable()
	c, name := s.newColumn(t), fmt.Sprint("i", s.newID())
	if c.typ.indexable {
		t.columns, t.indexes[name] = slices.Insert(t.columns, 1, c), index{column: c.id}
		s.alter(t, "ADD COLUMN %s AFTER id, ADD INDEX %s (%s)", c.definition(), name, c.name)
	}
}

func (s *sequence) renameTable() {
	t, name := s.randomTable(), pick(s.rand, []string{"t1", "t2", "t3"})
	if s.tables[name] != nil {
		return
	}
	s.changeAtomically(func() {
		s.exec("RENAME TABLE %s TO %s", s.fullName(t), name)
		delete(s.tables, t.name)
		t.name, s.tables[name] = name, t
	})
}

// successor returns the table that takes the rows of a table of an old state, or nil. That is the
// table itself under any name, or else a later one with its name.
func (s *state) successor(old *state, was *table) *table {
	if t := s.tableByID(was.id); t != nil {
		return t
	}
	if t := s.tables[was.name]; t != nil && old.tableByID(t.id) == nil {
		return t
	}
	return nil
}

func (s *state) tableByID(id int) *table {
	for _, t := range s.tables {
		if t.id == id {
			return t
		}
	}
	return nil
}

// narrowedSince reports whether a column of t has a type that its earlier one does not widen to.
func (t *table) narrowedSince(was *table) bool {
	return slices.ContainsFunc(was.columns, func(old column) bool {
		c, ok := t.byID(old.id)
		for typ := old.typ; ok && typ != c.typ; typ = typeNamed(typ.widensTo) {
			if typ.widensTo == "" {
				return true
			}
		}
		return false
	})
}
