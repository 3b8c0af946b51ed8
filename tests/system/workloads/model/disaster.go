package model

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// moveToNewServer loses the server, restores the database on a new one, and compares the data of
// every sequence.
func (r *round) moveToNewServer() {
	if !r.wants(r.lastStep()) {
		return
	}
	r.step, r.rand = "new server", r.source(0, r.lastStep())
	p := r.path
	if p.series == "" {
		r.takeBackup(p, incremental)
	} else {
		r.awaitShipment(p, func() { r.exec("REPLACE INTO clock.ticks VALUES (1)") })
	}
	cleanStop := r.rand.IntN(2) == 0 && !r.env.IsCluster()
	if cleanStop {
		r.each((*sequence).writeRows) // continuous backups must still ship these
		r.logf("-- stop, start a new server")
		r.check(r.server().Stop())
	} else {
		r.logf("-- kill -9, start a new server")
	}
	r.check(r.env.ReplaceServers(r.ctx))
	r.createStorage()

	if r.rand.IntN(8) == 0 {
		r.damageObject(r.rand, r.storage, p)
	}
	p.moved = true
	request := restoreRequest{path: p, scope: p.scope, excused: r.abandoned}
	until := pick(r.rand, r.sequences).history.randomMoment(r.rand, p.covers)
	if r.rand.IntN(3) > 0 && p.covers(until) {
		request.until = until
	}
	result := r.restore(request)
	if result.err == nil {
		r.restoreShard(request)
	}
	r.each(func(s *sequence) {
		s.rand = r.source(s.number, r.lastStep())
		s.nsPath.moved = true
		s.checkNewServer(request, result, cleanStop)
	})
}

// restoreShard repeats a restore of the database for one shard, which must change nothing.
func (r *round) restoreShard(request restoreRequest) {
	if len(r.env.Workloads) > 1 || request.until.IsZero() {
		return // flows may have changed rows, and the end of a continuous backup is refused
	}
	j, err := r.tryJob(fmt.Sprintf("RESTORE SHARD 1 FROM STORAGE safe PATH '%s' UNTIL '%s'",
		request.path.name, stamp(request.until)))
	if err != nil && strings.Contains(err.Error(), "have no rows of shard") {
		return
	}
	r.check(err)
	r.count("restored shards")
	if !strings.Contains(j.message, " 0 rows written, 0 deleted") {
		r.fail("shard differs from its backup", "%s", j.message)
	}
}

// abandoned reports whether a moment belongs to a history that the server has forgotten.
func (r *round) abandoned(moment time.Time) bool {
	return slices.ContainsFunc(r.sequences,
		func(s *sequence) bool { return s.history.abandoned(moment) })
}

func (s *sequence) checkNewServer(request restoreRequest, result restored, cleanStop bool) {
	if result.err != nil {
		s.expect("a failed restore left tables", s.ns, newState())
		return
	}
	if s.history.at(result.moment) == nil {
		return
	}
	for _, user := range s.users {
		s.createUser(user) // in case the user was erased
	}
	if request.until.IsZero() && cleanStop {
		s.expectShipped(request.path, result)
	}
	// A moment during a change of members has two states with the same rows.
	found := s.expectRestored(s.ns, request.path, result)
	s.expectMembers(slices.DeleteFunc(slices.Clone(s.statesOf(request.path, result)),
		func(st *state) bool { return diff(st.facts(), found.facts()) != "" })...)
	for _, id := range s.erasures {
		sql := "SELECT id FROM system.erasures WHERE id = '" + id + "' AND receipt IS NOT NULL"
		if len(s.query(root, sql)[0].Rows) == 0 {
			s.fail("erasure forgotten", "system.erasures has no receipt for %s", id)
		}
	}
	s.expectNoErasedGroups()
	if p := s.nsPath; !p.empty() && (p.series != "" || s.oneIn(8)) {
		s.exec("DROP NAMESPACE IF EXISTS %s_copy CASCADE", s.ns) // the restored moment may have one
		if result := s.restoreCopy(restoreRequest{path: p}); result.err == nil && cleanStop {
			s.expectShipped(p, result)
		}
	}
}

// expectShipped fails if a continuous backup lacks a change from before a clean stop.
func (s *sequence) expectShipped(p *backupPath, result restored) {
	last := s.history[len(s.history)-1]
	if p.series != "" && p.damage == nil && result.moment.Before(last.began) &&
		diff(last.facts(), s.history[len(s.history)-2].facts()) != "" {
		s.fail("a clean stop lost writes", "the last write began at %s, but: %s", stamp(last.began),
			result.message)
	}
}
