package model

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

func (s *sequence) createUser(user string) {
	s.exec("CREATE USER IF NOT EXISTS '%s' WITH API KEY ROLE user", user)
}

func (s *sequence) createGroup() {
	s.exec("CREATE GROUP '%s'; ALTER GROUP '%[1]s' ADD MEMBER '%s'", s.group, s.users[0])
	s.members[s.users[0]] = "writer"
}

// changeMember adds a user to the group, changes the role, or removes the user.
func (s *sequence) changeMember() {
	s.toggleRole(pick(s.rand, s.users), pick(s.rand, []string{"reader", "writer"}))
}

// toggleRole gives a user a role in the group, or removes a member who already has it.
func (s *sequence) toggleRole(user, role string) {
	s.changeAtomically(func() {
		switch s.members[user] {
		case role:
			s.exec("ALTER GROUP '%s' DROP MEMBER '%s'", s.group, user)
			delete(s.members, user)
			return
		case "":
			s.exec("ALTER GROUP '%s' ADD MEMBER '%s' ROLE %s", s.group, user, role)
		default:
			s.exec("ALTER GROUP '%s' SET MEMBER '%s' ROLE %s", s.group, user, role)
		}
		s.members[user] = role
	})
}

// dropGroup drops the group and creates it again, empty.
func (s *sequence) dropGroup() {
	s.change(func() {
		s.exec("DROP GROUP '%s'", s.group)
		s.remove(s.group)
		clear(s.members)
		s.createGroup()
		s.forgetExports(s.group)
	})
}

// erase erases a user, also from the history: no restore may bring the data back. A new account
// then takes the id. Most erasures include a group of which the user was the only member.
func (s *sequence) erase() {
	if s.round.hasCopy {
		return // a server that is started on the copy can't know of the erasure
	}
	user := pick(s.rand, s.users)
	if s.oneIn(2) {
		s.writeReceiptOf(user)
	}
	option := ""
	if !s.oneIn(4) {
		option = " WITH GROUPS"
		s.erasedGroups = append(s.erasedGroups, s.createPersonalGroup(user))
	}
	s.change(func() {
		erasure := s.runJob("ERASE USER '%s'%s", user, option)
		s.erasures = append(s.erasures, erasure.id)
		s.createUser(user)
		s.remove(user)
		s.replaceAuthor(item{s.group, user}, erasure.id)
		delete(s.members, user)
		for _, v := range s.history {
			v.remove(user)
			v.replaceAuthor(item{s.group, user}, erasure.id)
			delete(v.members, user)
		}
		s.forgetExports(user)
	})
	s.erasedAt[user] = now()
	s.expectNoDeletedReceipt(user)
	s.expectCurrent()
	if option != "" {
		s.count("erasures with groups")
		s.expectNoErasedGroups()
	}
}

// createPersonalGroup has a user create a group and write a row there. It returns the group's id.
// The row is in a table that the model does not compare, but that backups of the database have.
func (s *sequence) createPersonalGroup(user string) string {
	id := field(s.exec("EXECUTE AS USER '%s' (CREATE GROUP)", user), "id")
	s.write(caller{user, id}, "INSERT INTO personal.notes VALUES (1)")
	return id
}

// expectNoErasedGroups fails if an erased group or its row exists.
func (s *sequence) expectNoErasedGroups() {
	for _, id := range s.erasedGroups {
		for _, sql := range []string{
			"SELECT id FROM system.groups WHERE id = '" + id + "'",
			"SELECT id FROM personal.*.notes WHERE _owner LIKE '%" + id + "'",
		} {
			if len(s.query(root, sql)[0].Rows) > 0 {
				s.fail("group not erased", "%s returns a row", sql)
			}
		}
	}
}

// export is an archive on the server, with the state that it was made of.
type export struct {
	id, owner string
	*state
}

func (s *sequence) forgetExports(owner string) {
	s.exports = slices.DeleteFunc(s.exports, func(e export) bool { return e.owner == owner })
}

// export exports an owner's data, downloads the archive and compares it with the model.
func (s *sequence) export() {
	e := export{owner: s.ownerWithData(), state: s.clone()}
	e.id = s.runJob("EXPORT USER DATA FOR '%s'", e.owner).id
	s.exports = append(s.exports, e)
	s.expectArchive(e)
}

func (s *sequence) expectArchive(e export) {
	body := s.transfer(root, http.MethodGet, "/v1/api/exports/"+e.id, "")
	archive, err := zip.NewReader(bytes.NewReader(body), int64(len(body)))
	s.check(err)

	var want, got []string
	for _, t := range e.tables {
		for _, key := range keysOf(t.rows, e.owner) {
			want = append(want, t.rowFact(item{e.owner, key}))
		}
		got = append(got, s.exportedRows(archive, t, e.owner)...)
	}
	for _, path := range keysOf(e.files, e.owner) {
		k := item{e.owner, path}
		content, err := fs.ReadFile(archive, s.ns+"/files/"+path)
		s.check(err)
		want, got = append(want, fileFact(k, e.files[k])), append(got, fileFact(k, string(content)))
	}
	if difference := diff(want, withPaths(got, s.exportedFiles(archive))); difference != "" {
		s.fail("wrong archive", "the export differs from the model:%s", difference)
	}
}

func (s *sequence) exportedFiles(archive *zip.Reader) (idsAndPaths []string) {
	text, err := fs.ReadFile(archive, "manifest.json")
	s.check(err)
	var manifest struct{ Files []struct{ ID, Path string } }
	s.check(json.Unmarshal(text, &manifest))
	for _, f := range manifest.Files {
		idsAndPaths = append(idsAndPaths, f.ID, f.Path)
	}
	return idsAndPaths
}

func (s *sequence) exportedRows(archive *zip.Reader, t *table, owner string) (facts []string) {
	text, err := fs.ReadFile(archive, s.ns+"/"+t.name+".ndjson")
	if !errors.Is(err, fs.ErrNotExist) {
		s.check(err)
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	for {
		var object map[string]any
		err := decoder.Decode(&object)
		if errors.Is(err, io.EOF) {
			return facts
		}
		s.check(err)
		var names []string
		var values []any
		for _, c := range t.columns {
			names, values = append(names, c.name), append(values, object[c.name])
		}
		result := blackbox.Result{Rows: [][]any{values}}
		facts = append(facts, rowFact(t.name, owner, names, result.Strings()[0]))
	}
}

// importExport imports an earlier export for a random owner. It must write all or nothing.
func (s *sequence) importExport() {
	if len(s.exports) == 0 {
		s.export()
		s.writeRows()
	}
	e, owner := pick(s.rand, s.exports), s.randomOwner()
	if e.files[item{e.owner, attachedPath}] != "" {
		return // the outcome depends on the ids of files, which the model doesn't have
	}
	if t := e.tables[receiptsTable]; t != nil && len(keysOf(t.rows, e.owner)) > 0 {
		return // nobody may import rows under another author's name
	}
	after, obstacle := s.imported(e, owner)
	s.change(func() {
		_, err := s.tryJob(fmt.Sprintf("IMPORT USER DATA FROM '%s' AS '%s'", e.id, owner))
		switch {
		case obstacle == "":
			s.check(err)
			s.state = after
			s.expect("wrong data", s.ns, s.state)
		case err == nil:
			s.fail("accepted", "the import must fail, because %s", obstacle)
		default:
			s.expect("a failed import changed data", s.ns, s.state)
		}
	})
}

// imported returns the state after an import, or the reason why the import must fail.
func (s *state) imported(e export, owner string) (after *state, obstacle string) {
	after = s.clone()
	for _, path := range keysOf(e.files, e.owner) {
		if !s.namespace {
			return nil, "the namespace is missing"
		}
		after.files[item{owner, path}] = e.files[item{e.owner, path}]
	}
	for _, from := range e.sortedTables() {
		to := after.tables[from.name]
		for _, key := range keysOf(from.rows, e.owner) {
			if to == nil || to.shared {
				return nil, "there is no USER table " + from.name
			}
			existing, r := to.rows[item{owner, key}], to.defaults()
			for _, old := range from.columns {
				c, ok := to.byName(old.name)
				if !ok || c.typ.family() != old.typ.family() && c.typ.sql != old.typ.widensTo {
					return nil, "column " + old.name + " is missing or has another type"
				}
				r[c.id] = from.rows[item{e.owner, key}].value(old)
				if !c.typ.holds(r[c.id]) {
					return nil, "a value doesn't fit into column " + c.name
				}
				if existing != nil && existing.value(c) != r[c.id] {
					return nil, "another row has the key " + key
				}
			}
			if existing == nil {
				to.rows[item{owner, key}] = r
			}
		}
	}
	return after, ""
}
