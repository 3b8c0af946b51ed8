package live

import (
	"math"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// A materialized result whose query fixes columns of a table is registered in that table's value
// index, and sleeps through the changes to other rows; see predicate.Query.WokenBy. Publish does no
// work for it then, so its positions fall behind. To keep it from reading that history later, they
// are advanced when it is next used. This relies on three facts:
//
//  1. Publish sets touched before it advances shard.queuedSeq. So no commit after touched and up to
//     queuedSeq concerns the result.
//  2. A commit is in the view before it is published. A result that is registered too late for a
//     Publish call therefore reads that commit in its first update.
//  3. A view may be ahead of queuedSeq. Nothing is known about those commits, so they are read.

// quietRange is a range of seqs, (after, upTo], in which no commit concerns a result.
type quietRange struct{ after, upTo clock.Seq }

// advance returns the highest seq at which the result is known to be the same as at pos. pos is 0,
// or the seq of a state that the result had since it was registered.
func (q quietRange) advance(pos clock.Seq) clock.Seq {
	if pos == 0 || pos < q.after {
		return pos
	}
	return max(pos, q.upTo)
}

// end returns the seq up to which an update must read the history of a view that ends at applied.
// The range must be the one after the last commit that concerns the result.
func (q quietRange) end(applied clock.Seq) clock.Seq {
	if applied > q.upTo {
		return math.MaxInt64
	}
	return q.after
}

// sinceTouchedLocked returns the published commits after the last one that concerns r.
func (r *materializedResult) sinceTouchedLocked() quietRange {
	if !r.byValue {
		return quietRange{}
	}
	return quietRange{r.touched, r.shard.queuedSeq}
}

// sleptLocked returns the commits that r has slept through since its last update.
func (r *materializedResult) sleptLocked() quietRange {
	if r.touched > r.pos {
		return r.sleptBeforeTouch
	}
	return r.sinceTouchedLocked()
}

// outdatedResults collects the subscriptions whose results one Publish call makes outdated.
type outdatedResults struct {
	applied clock.Seq
	wake    []*Subscription
}

func (o *outdatedResults) markLocked(r *materializedResult) {
	if r.byValue && r.touched >= o.applied {
		return // an earlier change of this call has marked it
	}
	r.sleptBeforeTouch = r.sleptLocked()
	if r.touchLocked(o.applied); !r.paused {
		o.wake = r.markSubscribersLocked(o.wake)
	}
}

// wakes reports whether the change in im, which is loaded for t, has the values that wake q.
func wakes(q *predicate.Query, t *ddl.Table, im *images) bool {
	lists := q.WokenBy(t)
	return lists == nil || slices.ContainsFunc(lists, func(equal []predicate.Equal) bool {
		x, values := valueIndex{table: t, columns: equal}, valuesOf(t, equal)
		return im.old != nil && x.values(im.before) == values ||
			im.new != nil && x.values(im.after) == values
	})
}
