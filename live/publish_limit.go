package live

import (
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Publish runs on the commit path: all writers wait for it, and in a cluster so does the node's
// only applier. Two rules keep one user's queries from delaying everybody's writes:
//
//  1. Publish never evaluates an expensive query; see liveshare.Cost.
//  2. The work of a cheap query for a row is known beforehand, and is taken from a budget before
//     it is done. Each owner has one for each call, so no user can use up a stranger's.
//
// A query that is expensive, or for which the budget does not suffice, is postponed: its
// subscriptions read these changes from history, as slow subscribers do. That work is interleaved
// with other users' work, and is charged to each subscriber.
//
// Watching the clock was rejected: it notices a slow evaluation only after the writers have waited
// for it, and on a busy machine it postpones cheap ones. Postponing all queries was rejected too:
// subscribers would no longer share events, which makes delivery up to twice as expensive.

// Costs and budgets that limit the work of Publish, in the unit of liveshare.Cost.Work.
const (
	// An owner's budget for one Publish call is ownerWork, plus changeCredit for
	// each change and byteCredit for each byte of its rows.
	ownerWork    = 8 << 20
	changeCredit = 1 << 10
	byteCredit   = 2

	visitWork           = 16  // cost of visiting one query or column
	matchWork           = 64  // cost of each query that an index lookup finds
	lookupWork          = 256 // cost of looking up one change in one value index
	eventWork           = 512 // cost of building one event, apart from its columns
	exactKeyWorkPerByte = 4
)

// workBudget is the work that one Publish may still do for one owner's queries.
type workBudget struct{ left int }

func (b *workBudget) spend(work int) bool {
	if work > b.left {
		return false
	}
	b.left -= work
	return true
}

func (b *workBudget) exhausted() bool { return b.left < eventWork }

func assignBudgets(jobs []*feedJob) {
	budgets := make(map[ident.UserID]*workBudget)
	for _, j := range jobs {
		owner := j.changes[0].User
		if j.budget = budgets[owner]; j.budget == nil {
			j.budget = &workBudget{left: ownerWork}
			budgets[owner] = j.budget
		}
		for _, c := range j.changes {
			j.budget.left += changeCredit + byteCredit*(payloadSize(c.Old)+payloadSize(c.New))
		}
	}
}

func payloadSize(r *row.Record) int {
	if r == nil {
		return 0
	}
	return len(r.Payload)
}

func isExpensive(q *predicate.Query) bool { return q.Sharing.Cost.Expensive != "" }

func evaluationWork(q *predicate.Query, im *images) int {
	work := eventWork
	if im.old != nil {
		work += q.Sharing.Cost.Work(im.before)
	}
	if im.new != nil {
		work += q.Sharing.Cost.Work(im.after)
	}
	return work
}

func (j *feedJob) postponeAll() {
	for _, g := range j.groups {
		g.postponed = true
	}
}

// postponeLocked makes g's live subscriptions read j's changes from history, and adds them to wake.
func (j *feedJob) postponeLocked(g *queryGroup, wake []*Subscription) []*Subscription {
	for g.live > 0 {
		s, from := g.subs[0], j.changes[0].Seq
		if j.hasLargeRows {
			s.largeRows.expected.Store(true)
		}
		if s.queuePos.event != nil {
			from = s.queuePos.event.Seq
		}
		s.fallBehindLocked(from)
		wake = append(wake, s)
	}
	return wake
}
