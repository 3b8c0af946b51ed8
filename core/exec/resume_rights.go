package exec

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
)

// A resume shows the rows as they were at the cursor and every version since, including those that
// were edited or deleted later. Cursors can be guessed, so having one proves nothing. A subscriber
// may resume only if they could have been subscribed all the time since the cursor:
//
//   - they have been a member of the group without interruption;
//   - each role that they have had may read each of the query's tables; and
//   - none of those roles has been granted SELECT since. Any change of a table's definition by a
//     release before 0.6 counts as such a grant, because those releases did not record them.
//
// Everybody else gets a snapshot, which shows no more than a SELECT. Policies only restrict writes,
// and a view has its caller's rights, so neither matters here. See ADR 0130.

// clockLead is how far a shard's seqs may have been ahead of the time of a schema change. It covers
// the five seconds after a crash, and the offset between nodes.
const clockLead = 10 * time.Second

// restrictResume sets spec.MayResume, so that a live query resumes only from a cursor since which
// the subscriber has always been allowed to read its rows. Call requireMembership first.
func (r *run) restrictResume(spec *live.Spec) {
	x, member, tables := r.x, spec.Member, r.tablesWithRules(spec)
	g, ofGroup := spec.User.Group()
	earliest := r.grantsRecordedSince(spec)
	switch {
	case r.readsProfile, readsDeletedRows(spec.Query):
		// Never resume these. Another user's profile may be read only as it is now, and the right
		// to see deleted rows depends on the role that the subscriber had at the cursor.
		spec.MayResume = func(clock.Seq) (bool, error) { return false, nil }
	case !ofGroup:
		spec.MayResume = func(cursor clock.Seq) (bool, error) {
			return cursor >= earliest && readableSince(tables, ddl.UserGrantee, cursor), nil
		}
	case member != "":
		spec.MayResume = func(cursor clock.Seq) (bool, error) {
			if cursor < earliest {
				return false, nil
			}
			v := x.Env.DB.View()
			defer v.Release()
			roles, complete, err := x.groups.RolesSince(v, g, member, cursor)
			return complete && !slices.ContainsFunc(roles, func(role ident.MemberRole) bool {
				return !readableSince(tables, ddl.Grantee(role), cursor)
			}), err
		}
	}
}

// grantsRecordedSince returns the seq after which every GRANT SELECT is recorded for all tables of
// a live query, or 0 if grants don't bind the subscriber.
func (r *run) grantsRecordedSince(spec *live.Spec) (since clock.Seq) {
	if !access.BoundByRules(r.id, spec.User) {
		return 0
	}
	for _, t := range spec.Query.Follows() {
		if changed := t.LastUnrecordedChange(); t.PerUser() && !changed.IsZero() {
			since = max(since, clock.SeqAt(changed.Add(clockLead)))
		}
	}
	return since
}

// tablesWithRules returns the tables of a live query whose grants have ever restricted reading, or
// nil if grants don't bind the subscriber.
func (r *run) tablesWithRules(spec *live.Spec) (tables []*ddl.Table) {
	if !access.BoundByRules(r.id, spec.User) {
		return nil
	}
	for _, t := range spec.Query.Follows() {
		denied := func(g ddl.Grantee) bool { return !t.Grant(g, ddl.SelectPrivilege).Allowed }
		if len(t.SelectGranted) > 0 || slices.ContainsFunc(ddl.Grantees(), denied) {
			tables = append(tables, t)
		}
	}
	return tables
}

func readableSince(tables []*ddl.Table, g ddl.Grantee, cursor clock.Seq) bool {
	return !slices.ContainsFunc(tables, func(t *ddl.Table) bool {
		return !t.Grant(g, ddl.SelectPrivilege).Allowed || cursor < t.SelectGranted[g]
	})
}

// checkPassedRoles extends spec.May to the roles that a member has had between two of its calls. A
// node that catches up can apply a demotion and the next promotion at once, and must not deliver
// the changes between them.
func (r *run) checkPassedRoles(spec *live.Spec) {
	x, member, tables, may := r.x, spec.Member, r.tablesWithRules(spec), spec.May
	g, ofGroup := spec.User.Group()
	if !ofGroup || member == "" || len(tables) == 0 {
		return
	}
	var checked atomic.Int64 // the seq of the member's row at the last call; 0 before the first
	check := func(v *store.View) error {
		m, err := x.groups.Member(v, g, member)
		since := clock.Seq(checked.Load())
		if err != nil || m.Seq <= since {
			return err
		}
		if since != 0 {
			roles, _, err := x.groups.RolesSince(v, g, member, since)
			if err != nil {
				return err
			}
			if err := requireSelect(tables, roles); err != nil {
				return err
			}
		}
		checked.CompareAndSwap(int64(since), int64(m.Seq))
		return nil
	}
	spec.May = func() error {
		if err := may(); err != nil {
			return err
		}
		v := x.Env.DB.View()
		defer v.Release()
		return check(v)
	}
}

func requireSelect(tables []*ddl.Table, roles []ident.MemberRole) error {
	for _, t := range tables {
		for _, role := range roles {
			if err := t.Require(ddl.Grantee(role), ddl.SelectPrivilege); err != nil {
				return err
			}
		}
	}
	return nil
}
