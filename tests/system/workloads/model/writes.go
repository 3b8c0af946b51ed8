package model

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// writeRows inserts, replaces, updates or deletes rows.
func (s *sequence) writeRows() {
	t := s.randomTable()
	s.writeTo(t, s.ownerIn(t))
}

func (s *sequence) writeTo(t *table, owner string) {
	s.changeAtomically(func() { s.write(s.memberFor(owner), s.randomWrite(t, owner)) })
}

// ownerIn returns a random owner of rows in a table.
func (s *sequence) ownerIn(t *table) string {
	if t.shared {
		return ""
	}
	return s.randomOwner()
}

// transaction makes several writes for one owner, and commits them or rolls them back.
func (s *sequence) transaction() {
	first := s.randomTable()
	owner, before := s.ownerIn(first), s.clone()
	s.changeAtomically(func() {
		statements := []string{"BEGIN"}
		for range 2 + s.rand.IntN(3) {
			t := s.randomTable()
			if t.shared != first.shared {
				t = first
			}
			statements = append(statements, s.randomWrite(t, owner))
		}
		end := "COMMIT"
		if s.oneIn(6) {
			end, s.state = "ROLLBACK", before
		}
		s.write(s.memberFor(owner), strings.Join(append(statements, end), "; "))
	})
}

// randomWrite changes the model's rows, and returns the statement that does the same.
func (s *sequence) randomWrite(t *table, owner string) string {
	keys, kind := keysOf(t.rows, owner), s.rand.IntN(10)
	if len(keys) == 0 || kind < 5 {
		return s.randomInsert(t, owner)
	}
	where := ""
	if !s.oneIn(5) {
		keys = []string{pick(s.rand, keys)}
		where = " WHERE id = " + t.columns[0].typ.literal(keys[0])
	}
	if kind < 7 {
		for _, key := range keys {
			delete(t.rows, item{owner, key})
		}
		return "DELETE FROM " + s.fullName(t) + where
	}
	c := pick(s.rand, t.columns[1:])
	value := c.typ.value(s.rand)
	for _, key := range keys {
		t.rows[item{owner, key}] = t.rows[item{owner, key}].with(c, value)
	}
	return fmt.Sprintf("UPDATE %s SET %s = %s%s", s.fullName(t), c.name, c.typ.literal(value), where)
}

// randomInsert writes up to three rows. Columns that it leaves out get their defaults.
func (s *sequence) randomInsert(t *table, owner string) string {
	names := []string{"id"}
	var given []column
	for _, c := range t.columns[1:] {
		if !s.oneIn(5) {
			names, given = append(names, c.name), append(given, c)
		}
	}
	verb := "INSERT"
	var tuples []string
	for _, n := range s.rand.Perm(8)[:1+s.rand.IntN(3)] {
		k := item{owner, strconv.Itoa(n + 1)}
		if t.rows[k] != nil {
			verb = "REPLACE"
		}
		r := t.defaults().with(t.columns[0], k.key)
		literals := []string{t.columns[0].typ.literal(k.key)}
		for _, c := range given {
			r[c.id] = c.typ.value(s.rand)
			literals = append(literals, c.typ.literal(r[c.id]))
		}
		t.rows[k] = r
		tuples = append(tuples, "("+strings.Join(literals, ", ")+")")
	}
	return fmt.Sprintf("%s INTO %s (%s) VALUES %s", verb, s.fullName(t), strings.Join(names, ", "),
		strings.Join(tuples, ", "))
}

// appendText appends to a text several times. The server stores only the new pieces.
func (s *sequence) appendText() {
	t := s.randomTable()
	owner := s.ownerIn(t)
	c, ok := t.find(func(c column) bool { return c.typ.sql == "TEXT" && c.name != "id" })
	keys := keysOf(t.rows, owner)
	if !ok || len(keys) == 0 {
		s.writeTo(t, owner)
		return
	}
	k := item{owner, pick(s.rand, keys)}
	for i := range 1 + s.rand.IntN(3) {
		piece := words(s.rand) + "."
		if i == 0 && len(piece)%2 == 0 { // only a large row is stored in pieces
			piece = strings.Repeat(piece, 1024/len(piece)+1)
		}
		s.changeAtomically(func() {
			s.write(s.memberFor(owner), fmt.Sprintf("UPDATE %s SET %s = CONCAT(%[2]s, %s) WHERE id = %s",
				s.fullName(t), c.name, c.typ.literal(piece), t.columns[0].typ.literal(k.key)))
			if old := t.rows[k].value(c); old != null {
				t.rows[k] = t.rows[k].with(c, old+piece)
			}
		})
	}
}

// putFile uploads or replaces a file. Some contents repeat, so that files share them.
func (s *sequence) putFile() {
	s.createNamespace()
	k := item{s.randomOwner(), pick(s.rand, []string{"a.txt", "docs/b.txt"})}
	s.storeFile(k, fmt.Sprint(s.ns, " content ", s.rand.IntN(6)))
}

func (s *sequence) storeFile(k item, content string) {
	c := s.memberFor(k.owner)
	if s.files[k] != "" {
		c = s.rootFor(k.owner) // a member can't replace the files of others
	}
	s.changeAtomically(func() {
		s.logf("%sPUT /v1/files/%s/%s %q", c, s.ns, k.key, content)
		s.transfer(c, http.MethodPut, "/v1/files/"+s.ns+"/"+k.key, content)
		s.files[k] = content
	})
}

// attachedPath is the file that rows refer to. It is never replaced or deleted by itself.
const attachedPath = "attached.txt"

// attachFile makes a row refer to a file.
func (s *sequence) attachFile() {
	t, owner := s.randomTable(), s.randomOwner()
	keys := keysOf(t.rows, owner)
	if len(keys) == 0 {
		return
	}
	c, ok := t.byName("attachment")
	if !ok {
		c = column{id: s.newID(), name: "attachment", typ: fileType, def: null, fill: null}
		t.columns = append(t.columns, c)
		s.alter(t, "ADD COLUMN %s", c.definition())
	}
	if file := (item{owner, attachedPath}); s.files[file] == "" {
		s.storeFile(file, "attached by "+owner)
	}
	k := item{owner, pick(s.rand, keys)}
	s.changeAtomically(func() {
		s.write(s.rootFor(owner), fmt.Sprintf("UPDATE %s SET attachment = "+
			"(SELECT id FROM %s.user_files WHERE path = '%s') WHERE id = %s",
			s.fullName(t), s.ns, attachedPath, t.columns[0].typ.literal(k.key)))
		t.rows[k] = t.rows[k].with(c, attachedPath)
	})
}

func (s *sequence) deleteFile() {
	owner := s.randomOwner()
	paths := slices.DeleteFunc(keysOf(s.files, owner),
		func(path string) bool { return path == attachedPath })
	if len(paths) == 0 {
		return
	}
	path := pick(s.rand, paths)
	s.changeAtomically(func() {
		s.write(s.rootFor(owner), fmt.Sprintf("DELETE FROM %s.user_files WHERE path = '%s'", s.ns, path))
		delete(s.files, item{owner, path})
	})
}

// flush moves a table's rows to the cold tier, and sometimes compacts its segments.
func (s *sequence) flush() {
	t := s.randomTable()
	s.runJob("FLUSH TABLE %s", s.fullName(t))
	if s.oneIn(4) {
		s.runJob("COMPACT TABLE %s", s.fullName(t))
	}
}
