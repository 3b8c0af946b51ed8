package model

import (
	"math/rand/v2"
	"time"
)

// version is the state after one change. The server applied the change between began and ended,
// and the next change began after ended, so a restore to ended has exactly one right result.
type version struct {
	*state
	step         string    // the operation that made the change
	began, ended time.Time // whole milliseconds
	atomic       bool      // no moment shows a part of the change
	abandoned    bool      // the server was later started on a copy from before the change
}

// history holds all versions of a sequence, oldest first.
type history []*version

// now returns the current millisecond. The server runs on the same clock.
func now() time.Time { return time.Now().UTC().Truncate(time.Millisecond) }

// fence returns a millisecond that is after everything so far and before everything to come.
func fence() time.Time {
	t := now().Add(time.Millisecond)
	time.Sleep(time.Until(t.Add(time.Millisecond)))
	return t
}

// at returns the states that a restore to a moment may have: one between two changes, and two
// during an atomic change. It returns none during any other change, which may be half done.
func (h history) at(moment time.Time) []*state {
	i := len(h) - 1
	for i > 0 && h[i].began.After(moment) {
		i--
	}
	switch {
	case i == 0 || !h[i].ended.After(moment):
		return []*state{h[i].state}
	case h[i].atomic:
		return []*state{h[i-1].state, h[i].state}
	}
	return nil
}

// randomMoment returns the first or last millisecond of a random version. It prefers moments for
// which wanted is true.
func (h history) randomMoment(r *rand.Rand, wanted func(time.Time) bool) time.Time {
	var all, preferred []time.Time
	for i, v := range h {
		if v.abandoned {
			continue
		}
		all = append(all, v.ended)
		if i+1 < len(h) {
			all = append(all, h[i+1].began.Add(-time.Millisecond))
		}
	}
	for _, t := range all {
		if wanted(t) {
			preferred = append(preferred, t)
		}
	}
	if r.IntN(8) > 0 && len(preferred) > 0 {
		return pick(r, preferred)
	}
	return pick(r, all)
}

// abandoned reports whether a moment belongs to a history that the server has forgotten.
func (h history) abandoned(moment time.Time) bool {
	for i := len(h) - 1; i >= 0; i-- {
		if !h[i].began.After(moment) {
			return h[i].abandoned
		}
	}
	return false
}

// replacedFiles returns the files that changed between a moment and the next backup in a path.
func (h history) replacedFiles(moment time.Time, p *backupPath) map[item]bool {
	next := now()
	for _, c := range p.covered {
		if !c.to.Before(moment) && c.to.Before(next) {
			next = c.to
		}
	}
	replaced := map[item]bool{}
	for i := 1; i < len(h); i++ {
		if h[i].ended.Before(moment) || h[i].began.After(next) {
			continue
		}
		for k, content := range h[i-1].files {
			if h[i].files[k] != content {
				replaced[k] = true
			}
		}
	}
	return replaced
}
