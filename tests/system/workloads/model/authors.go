package model

import (
	"fmt"
	"regexp"
	"strconv"
)

// receiptsTable has its AUTHOR column as the primary key. Only the group has rows in it.
const receiptsTable = "receipts"

// anyAlias stands for the alias of an erased author, which the server chooses.
const anyAlias = "erased-*"

var aliasPattern = regexp.MustCompile(`^erased-\w+$`)

func (s *sequence) writeReceipt() { s.writeReceiptOf(pick(s.rand, s.users)) }

// writeReceiptOf has a member write the row that has the member's id as its key.
func (s *sequence) writeReceiptOf(user string) {
	if s.members[user] != "writer" {
		s.toggleRole(user, "writer")
	}
	s.createNamespace()
	t := s.tables[receiptsTable]
	if t == nil {
		t = &table{id: s.newID(), name: receiptsTable, rows: map[item]row{}, columns: []column{
			{id: s.newID(), name: "id", typ: typeNamed("TEXT")},
			{id: s.newID(), name: "seen", typ: typeNamed("INT"), def: null, fill: null},
		}}
		s.changeAtomically(func() {
			s.exec("CREATE TABLE %s (id TEXT PRIMARY KEY, seen INT) WITH (AUTHOR = 'id')", s.fullName(t))
			s.tables[t.name] = t
		})
	}
	seen := strconv.Itoa(s.newID())
	s.changeAtomically(func() {
		s.write(caller{user, s.group}, "REPLACE INTO "+s.fullName(t)+" (seen) VALUES ("+seen+")")
		t.rows[item{s.group, user}] = row{t.columns[0].id: user, t.columns[1].id: seen}
	})
	if s.oneIn(3) {
		s.runJob("FLUSH TABLE %s", s.fullName(t))
	}
}

// replaceAuthor gives a user's receipt the alias of an erasure.
func (s *state) replaceAuthor(receipt item, erasure string) {
	if t := s.tables[receiptsTable]; t != nil && t.rows[receipt] != nil {
		t.rows[item{receipt.owner, erasure}] = t.rows[receipt].with(t.columns[0], anyAlias)
		delete(t.rows, receipt)
	}
}

// expectNoDeletedReceipt fails if an erased id is left in the key of a deleted row.
func (s *sequence) expectNoDeletedReceipt(user string) {
	if t := s.tables[receiptsTable]; t != nil {
		sql := fmt.Sprintf("SELECT id FROM %s WHERE _deleted AND id = '%s'", s.fullName(t), user)
		if len(s.query(s.rootFor(s.group), sql)[0].Rows) > 0 {
			s.fail("the erased id can be read", "%s", sql)
		}
	}
}
