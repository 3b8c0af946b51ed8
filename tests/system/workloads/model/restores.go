package model

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// ownPath returns one of the sequence's paths.
func (s *sequence) ownPath() *backupPath {
	if s.oneIn(5) {
		return s.ownerPath
	}
	return s.nsPath
}

func (s *sequence) backUp() {
	kind := incremental
	if n := s.rand.IntN(8); n == 0 {
		kind = continuous
	} else if n < 3 {
		kind = full
	}
	s.backUpTo(s.ownPath(), kind)
}

func (s *sequence) backUpTo(p *backupPath, kind string) {
	s.createNamespace()
	s.takeBackup(p, kind)
}

// catchUp makes a path cover the present, by a shipment or an increment.
func (s *sequence) catchUp(p *backupPath) {
	if p.series == "" || p.damage != nil {
		s.backUpTo(p, incremental)
		return
	}
	s.awaitShipment(p, func() {
		s.createNamespace()
		owner := p.owner
		if owner == "" {
			owner = s.randomOwner()
		}
		s.storeFile(item{owner, "shipped.txt"}, stamp(now()))
	})
}

// source prepares a restore from a path, or from the database's backups, to a random moment.
func (s *sequence) source(p *backupPath) restoreRequest {
	if db := s.round.path; s.oneIn(6) && db.latest.After(s.history[1].ended) {
		p = db
	} else if p.empty() || !s.oneIn(3) {
		s.catchUp(p)
	}
	r := restoreRequest{path: p}
	until := s.history[1:].randomMoment(s.rand, p.covers)
	if latest := s.oneIn(5); !latest && (p.covers(until) || s.oneIn(2)) {
		r.until = until
	}
	return r
}

// lacksNamespace reports whether the namespace may not exist at a moment.
func (s *sequence) lacksNamespace(moment time.Time) bool {
	return s.history.at(moment) == nil || s.history.abandoned(moment) ||
		slices.ContainsFunc(s.history.at(moment), func(st *state) bool { return !st.namespace })
}

// lacksOwner is like lacksNamespace. RESTORE USER refuses to leave an owner with nothing, and to
// return to a moment before an erasure.
func (s *sequence) lacksOwner(owner string) func(time.Time) bool {
	return func(moment time.Time) bool {
		return s.lacksNamespace(moment) || moment.Before(s.erasedAt[owner]) ||
			slices.ContainsFunc(s.history.at(moment), func(st *state) bool { return !st.has(owner) })
	}
}

func (s *sequence) restoreNamespace() { s.restoreCopy(s.source(s.nsPath)) }

// restorePresent brings the namespace's backups up to date, if it has any, and restores them.
func (s *sequence) restorePresent() {
	if !s.nsPath.empty() {
		s.catchUp(s.nsPath)
		s.restoreCopy(restoreRequest{path: s.nsPath})
	}
}

// restoreCopy restores the namespace under another name, compares it and drops it.
func (s *sequence) restoreCopy(r restoreRequest) restored {
	name := s.ns + "_copy"
	r.scope, r.excused = "NAMESPACE "+s.ns+" AS "+name, s.lacksNamespace
	result := s.restore(r)
	if result.err != nil {
		s.expect("a failed restore left tables", name, newState())
		return result
	}
	if strings.Contains(result.message, "have lost grants") {
		s.reopenReplaced(name)
	}
	s.expectRestored(name, r.path, result)
	s.exec("DROP NAMESPACE %s CASCADE", name)
	return result
}

// reopenReplaced lets users read the USER tables of a copy whose names now belong to SHARED tables.
// A restore closes those, because it can't tell who may still read the rows. The model's own tables
// don't say which they are, since a new server may have been restored to an earlier moment.
func (s *sequence) reopenReplaced(ns string) {
	const tables = "SELECT name FROM system.tables WHERE kind = '%s' AND namespace = '%s'"
	sql := fmt.Sprintf(tables+" AND name IN ("+tables+")", "USER", ns, "SHARED", s.ns)
	for _, values := range s.query(root, sql)[0].Strings() {
		s.exec("GRANT SELECT ON %s.%s TO user", ns, values[0])
	}
}

// expectRestored compares a restored namespace with the model. It returns the matching state, or
// nil if the moment is in the middle of a change that is not atomic.
func (s *sequence) expectRestored(ns string, p *backupPath, result restored) *state {
	states := s.statesOf(p, result)
	if states == nil {
		return nil
	}
	s.count("compared restores")
	found := s.expect("wrong data"+s.circumstances(p, result.moment), ns, states...)
	for _, t := range found.sortedTables() {
		if len(t.indexes) == 0 && !t.isSpecial() {
			continue
		}
		// Unlike a lookup, this finds every wrong entry. It reports a node that is down too.
		err := s.env.Calm(func() error { return s.client.CheckTable(s.ctx, s.as(root), ns+"."+t.name) })
		if err != nil {
			s.fail("a restored table is damaged", "%v", err)
		}
	}
	return found
}

// statesOf returns the states that a restore may have. A file whose content was gone before the
// next backup is missing from them if the restore reports that it has left files out.
func (s *sequence) statesOf(p *backupPath, result restored) []*state {
	states := s.history.at(result.moment)
	if !strings.Contains(result.message, "files were not restored") {
		return states
	}
	for k := range s.history.replacedFiles(result.moment, p) {
		for _, st := range states {
			without := st.clone()
			delete(without.files, k)
			states = append(states, without)
		}
	}
	return states
}

// circumstances distinguishes the kinds of failures.
func (s *sequence) circumstances(p *backupPath, moment time.Time) string {
	for _, step := range []string{"drop namespace", "drop table", "truncate", "drop group", "erase"} {
		if slices.ContainsFunc(s.history,
			func(v *version) bool { return v.step == step && v.began.After(moment) }) {
			return " before " + step
		}
	}
	return p.circumstances()
}

// restoreUser rolls one owner back. It must do all of that or nothing.
func (s *sequence) restoreUser() {
	p := s.ownPath()
	owner := p.owner
	if owner == "" {
		owner = s.ownerWithData()
	}
	r := s.source(p)
	r.scope = "USER '" + owner + "'"
	r.excused = func(moment time.Time) bool {
		return s.lacksOwner(owner)(moment) || slices.ContainsFunc(s.history.at(moment),
			func(old *state) bool { return s.tablesReplaced(old, owner) })
	}
	s.change(func() {
		result := s.restore(r)
		if result.err != nil {
			s.expect("a failed restore changed data", s.ns, s.state)
			return
		}
		var states []*state
		for _, old := range s.statesOf(r.path, result) {
			states = append(states, s.rolledBack(old, owner))
		}
		if states == nil || s.history.abandoned(result.moment) {
			s.retire() // the moment is in the middle of a change, or has an unrelated schema
		}
		s.count("compared restores")
		s.state = s.expect("wrong data"+r.path.circumstances(), s.ns, states...)
	})
}

// tablesReplaced reports whether an owner had data in a table that was dropped or narrowed since.
func (s *state) tablesReplaced(old *state, owner string) bool {
	for _, was := range old.tables {
		t := s.tableByID(was.id)
		if len(keysOf(was.rows, owner)) > 0 && (t == nil || t.narrowedSince(was)) {
			return true
		}
	}
	return !s.namespace
}

// rolledBack returns the state in which an owner has the data of an old state, in today's tables.
// Columns are matched by id, or by name in a table that was dropped and created again.
func (s *state) rolledBack(old *state, owner string) *state {
	after := s.clone()
	after.remove(owner)
	for _, path := range keysOf(old.files, owner) {
		if s.namespace {
			after.files[item{owner, path}] = old.files[item{owner, path}]
		}
	}
	for _, was := range old.tables {
		t := after.successor(old, was)
		if t == nil || t.shared {
			continue
		}
		for _, key := range keysOf(was.rows, owner) {
			k, r := item{owner, key}, row{}
			if t.id != was.id {
				r = t.defaults()
			}
			for _, c := range was.columns {
				value := was.rows[k].value(c)
				if t.id != was.id {
					c, _ = t.byName(c.name)
				}
				r[c.id] = value
			}
			t.rows[k] = r
		}
	}
	return after
}

// verify runs a trial restore, which must change nothing.
func (s *sequence) verify() { s.verifyOnly(s.source(s.ownPath())) }

func (s *sequence) verifyOnly(r restoreRequest) restored {
	r.scope, r.excused, r.verifyOnly = s.nsPath.scope, s.lacksNamespace, true
	if r.path.owner != "" {
		r.scope, r.excused = r.path.scope, s.lacksOwner(r.path.owner)
	}
	return s.restore(r)
}

// damage damages a backup object. A trial and a restore must agree about it, and a new backup
// must be restorable.
func (s *sequence) damage() {
	p := s.nsPath
	if p.damage != nil {
		return
	}
	s.catchUp(p)
	if s.damageObject(s.rand, s.round.storage, p); p.damage == nil {
		return
	}
	latest := restoreRequest{path: p}
	trial := s.verifyOnly(latest)
	p.damage.reported = trial.err != nil && p.damage.namedIn(trial.err)
	if result := s.restoreCopy(latest); trial.err == nil && result.err != nil && !p.hadSeries {
		s.fail("the trial passed, but the restore failed", "%v", result.err)
	}
	if s.oneIn(2) {
		s.backUpTo(p, pick(s.rand, []string{full, incremental}))
		s.restoreCopy(latest)
	}
}
