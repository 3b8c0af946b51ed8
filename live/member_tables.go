package live

import (
	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// A query over ns.@members.t is a re-evaluated query on the group's shard. The members' rows are
// on other shards, so their changes are not in this shard's history and don't advance its seq. The
// subscriber's side reports them with MemberChanged, and the next update recomputes the rows of
// those members, or runs the whole query.
//
// Subscribers expect each version of a result to have a higher seq than the one before. The seqs of
// such a result are therefore its own: at least the shard's, and raised by one where that has not
// advanced. They identify no state of the store, so a resumed subscription always gets a Resync.

type memberChanges struct {
	all   bool // treat every member as changed, because the ids are unknown or too many
	users map[ident.UserID]struct{}
}

func (c *memberChanges) empty() bool { return !c.all && len(c.users) == 0 }

func (c *memberChanges) add(user ident.UserID) {
	switch {
	case c.all || user == "" || len(c.users) >= maxDirtyKeys:
		*c = memberChanges{all: true}
	case c.users == nil:
		c.users = map[ident.UserID]struct{}{user: {}}
	default:
		c.users[user] = struct{}{}
	}
}

func readsMembers(q *predicate.Query) bool { return q.Rerun != nil && len(q.Rerun.Members) > 0 }

// MemberChanged reports to a subscription over ns.@members.t that a user's rows have changed, or
// that the user has joined or left the group. An empty id stands for any member. The change must
// already be visible to the query. MemberChanged does not block.
func (s *Subscription) MemberChanged(user ident.UserID) {
	if s.resultSub == nil {
		return
	}
	var wake []*Subscription
	s.shard.mu.Lock()
	if r := s.resultSub.result; s.state != ended && r != nil && readsMembers(r.query) {
		r.members.add(user)
		if r.touchLocked(0); !r.paused {
			wake = r.markSubscribersLocked(nil)
		}
	}
	s.shard.mu.Unlock()
	notifyEach(wake)
}

// touchLocked marks the result as outdated by the commits up to applied.
func (r *materializedResult) touchLocked(applied clock.Seq) {
	if readsMembers(r.query) {
		applied = max(applied, r.touched+1, r.pos+1)
	}
	r.touched = max(r.touched, applied)
}

// takeMemberChanges returns and clears the set of group members whose rows have changed. Call it
// before opening the store view for an update, so that the view includes those changes.
func (r *materializedResult) takeMemberChanges() (changes memberChanges) {
	if !readsMembers(r.query) {
		return changes
	}
	r.shard.mu.Lock()
	defer r.shard.mu.Unlock()
	changes, r.members, r.touchedBefore = r.members, memberChanges{}, r.touched
	return changes
}

// nextSeq returns the seq for the version that was computed from rr. That is the seq of rr's view,
// except that a query over members' tables numbers its versions itself.
func (r *materializedResult) nextSeq(rr *resultRead) clock.Seq {
	if !readsMembers(r.query) {
		return rr.applied
	}
	seq := rr.applied
	// A member's change does not advance this shard's seq, which a Progress message may already
	// have reported. The new version needs a higher one.
	if !rr.members.empty() {
		seq++
	}
	r.ownSeq = max(seq, r.ownSeq+1, r.touchedBefore)
	return r.ownSeq
}

// keepTouchedLocked keeps a result over members' tables marked as outdated if
// another change was reported during the update that has just set r.pos.
func (r *materializedResult) keepTouchedLocked() {
	if readsMembers(r.query) && r.touched > r.touchedBefore {
		r.touched = max(r.touched, r.pos+1)
	}
}

// addMemberKeys adds the ids of the changed group members to the keys whose result rows must be
// recomputed. It returns false if the whole query must be run instead.
func (m *incremental) addMemberKeys(dirty *dirtyKeys, changes memberChanges) bool {
	if changes.empty() {
		return true
	}
	if changes.all || m.discard > 0 {
		return false
	}
	for _, route := range m.plan.MemberRoutes {
		if route < 0 {
			return false
		}
		source := &predicate.Source{Route: route,
			Key: func(row []value.Value) ([]value.Value, bool) { return row, true }}
		for user := range changes.users {
			dirty.add(source, []value.Value{value.NewText(string(user))})
		}
	}
	return len(dirty.parts) <= max(len(m.rows)/2, minDirtyKeys)
}
