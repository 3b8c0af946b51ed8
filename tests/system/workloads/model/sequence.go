package model

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// operations lists what a sequence does, with relative frequencies. An operation that doesn't
// apply to the current state does nothing.
var operations = []choice[*sequence]{
	{"write", 18, (*sequence).writeRows},
	{"transaction", 6, (*sequence).transaction},
	{"append", 4, (*sequence).appendText},
	{"write with foreign keys", 8, (*sequence).writeKeyed},
	{"write as an author", 2, (*sequence).writeReceipt},
	{"put file", 6, (*sequence).putFile},
	{"attach file", 1.5, (*sequence).attachFile},
	{"delete file", 2, (*sequence).deleteFile},
	{"flush", 4, (*sequence).flush},
	{"insert for all owners", 3, (*sequence).insertForOwners},
	{"expire rows", 1.5, (*sequence).expireRows},
	{"scrub", 1, (*sequence).scrub},

	{"create table", 2, (*sequence).createTable},
	{"add column", 2, (*sequence).addColumn},
	{"drop column", 2, (*sequence).dropColumn},
	{"rename column", 2, (*sequence).renameColumn},
	{"widen column", 2, (*sequence).widenColumn},
	{"narrow column", 2, (*sequence).narrowColumn},
	{"add indexed column", 2, (*sequence).addIndexedColumn},
	{"rename table", 1.5, (*sequence).renameTable},
	{"change default", 1, (*sequence).changeDefault},
	{"set option", 1, (*sequence).setOption},
	{"change policy", 1, (*sequence).changePolicy},
	{"create index", 2, (*sequence).createIndex},
	{"replace index", 3, (*sequence).replaceIndex},
	{"drop index", 1, (*sequence).dropIndex},
	{"replace foreign key", 1, (*sequence).replaceForeignKey},
	{"truncate", 2, (*sequence).truncate},
	{"drop table", 2, (*sequence).dropTable},
	{"drop namespace", 1, (*sequence).dropNamespace},

	{"change member", 1, (*sequence).changeMember},
	{"drop group", 1, (*sequence).dropGroup},
	{"export", 1.5, (*sequence).export},
	{"import", 1.5, (*sequence).importExport},
	{"erase", 0.8, (*sequence).erase},

	{"back up", 4, (*sequence).backUp},
	{"restore namespace", 5, (*sequence).restoreNamespace},
	{"restore user", 2, (*sequence).restoreUser},
	{"verify", 1, (*sequence).verify},
	{"damage", 1, (*sequence).damage},
}

type choice[T any] struct {
	name   string
	weight float64
	run    func(T)
}

func choose[T any](r *rand.Rand, choices []choice[T]) choice[T] {
	total := 0.0
	for _, c := range choices {
		total += c.weight
	}
	left := r.Float64() * total
	for _, c := range choices {
		if left -= c.weight; left < 0 {
			return c
		}
	}
	return choices[0]
}

// sequence is one client with its own namespace, users, group and backup paths.
type sequence struct {
	actor
	round  *round
	number int
	rand   *rand.Rand // of the current step

	ns        string
	users     []string
	group     string
	nsPath    *backupPath // backups of the namespace
	ownerPath *backupPath // backups of one user or of the group

	*state   // what the server has now
	history  history
	exports  []export
	erasures []string // ids
	erasedAt map[string]time.Time
	lastID   int // of tables, columns and names

	erasedGroups []string // the ids of groups that were erased with their only member

	saved struct { // what the copy of the data directory has
		state    *state
		exports  []export
		versions int
	}
}

func newSequence(r *round, number int) *sequence {
	ns := fmt.Sprint("s", number)
	s := &sequence{
		actor: newActor(r.env, ns),
		round: r, number: number, rand: r.source(number, setupStep),
		ns: ns, users: []string{ns + "-ann", ns + "-bob"}, group: ns + "-room",
		state: newState(), history: history{{state: newState()}}, erasedAt: map[string]time.Time{},
	}
	s.nsPath = &backupPath{name: ns + "/namespace", scope: "NAMESPACE " + ns}
	owner := s.randomOwner()
	s.ownerPath = &backupPath{name: ns + "/owner", scope: "USER '" + owner + "'", owner: owner}
	return s
}

// setUp creates the owners and a table with a few rows. It usually takes a first backup.
func (s *sequence) setUp() {
	s.step = "set up"
	s.change(func() {
		for _, user := range s.users {
			s.createUser(user)
		}
		s.createGroup()
	})
	s.createTable()
	s.transaction()
	if s.oneIn(4) {
		s.createIndex()
	}
	if s.oneIn(2) {
		s.putFile()
	}
	if !s.oneIn(4) {
		s.backUpTo(s.nsPath, full)
	}
}

// runStep runs one random operation.
func (s *sequence) runStep(step int) {
	s.rand = s.round.source(s.number, step)
	op := choose(s.rand, operations)
	s.step = op.name
	op.run(s)
	// Any operation may break restores, and later ones could hide that.
	if s.oneIn(8) {
		s.step = "restore after " + op.name
		s.restorePresent()
	}
}

// change runs f, which changes both the server and s.state, and adds the result to the history.
func (s *sequence) change(f func()) { s.commit(false, f) }

// changeAtomically is change for something that no restore may show in part.
func (s *sequence) changeAtomically(f func()) { s.commit(true, f) }

func (s *sequence) commit(atomic bool, f func()) {
	began := now()
	f()
	s.history = append(s.history,
		&version{state: s.clone(), step: s.step, began: began, ended: fence(), atomic: atomic})
}

func (s *sequence) newID() int {
	s.lastID++
	return s.lastID
}

func (s *sequence) oneIn(n int) bool { return s.rand.IntN(n) == 0 }

func (s *sequence) owners() []string { return append(slices.Clone(s.users), s.group) }

func (s *sequence) randomOwner() string { return pick(s.rand, s.owners()) }

// ownerWithData prefers an owner who has rows or files.
func (s *sequence) ownerWithData() string {
	owners := slices.DeleteFunc(s.owners(), func(owner string) bool { return !s.has(owner) })
	if len(owners) == 0 || s.oneIn(6) {
		return s.randomOwner()
	}
	return pick(s.rand, owners)
}

// rootFor returns the caller that may do everything with an owner's data.
func (s *sequence) rootFor(owner string) caller {
	if owner == s.group {
		return caller{group: owner}
	}
	return caller{user: owner}
}

// memberFor is like rootFor, but sometimes returns a member who may write to the group.
func (s *sequence) memberFor(owner string) caller {
	c := s.rootFor(owner)
	if user := pick(s.rand, s.users); owner == s.group && s.members[user] == "writer" {
		c.user = user
	}
	return c
}

// randomTable returns a table that any operation may change. It creates one if there is none.
func (s *sequence) randomTable() *table {
	plain := func() []*table { return slices.DeleteFunc(s.sortedTables(), (*table).isSpecial) }
	if len(plain()) == 0 {
		s.createTable()
	}
	return pick(s.rand, plain())
}

func (s *sequence) fullName(t *table) string { return s.ns + "." + t.name }

// save remembers the state that a copy of the data directory has.
func (s *sequence) save() {
	s.saved.state, s.saved.exports = s.clone(), slices.Clone(s.exports)
	s.saved.versions = len(s.history)
	s.nsPath.save()
	s.ownerPath.save()
}

// rollBack returns to the saved state. The versions since then stay in the history, because
// backups may have them.
func (s *sequence) rollBack() {
	for _, v := range s.history[s.saved.versions:] {
		v.abandoned = true
	}
	s.change(func() { s.state, s.exports = s.saved.state, s.saved.exports })
	s.nsPath.rollBack()
	s.ownerPath.rollBack()
}
