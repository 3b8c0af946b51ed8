package live

import (
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// EndChangedViews calls now for the SQL views that each subscription reads, and ends
// the subscription if now returns a non-empty reason. It returns how many it ended.
func (h *Hub) EndChangedViews(now func(*ddl.View) EndReason) int {
	return endChanged(h, func(q *predicate.Query) []*ddl.View { return q.Views }, now)
}

func sameViews(a, b *predicate.Query) bool {
	return slices.EqualFunc(a.Views, b.Views, func(v, w *ddl.View) bool { return v.Since == w.Since })
}

// predatesViews reports whether a cursor may describe the rows of an earlier definition of one of
// the query's views.
func predatesViews(cursor *clock.Seq, q *predicate.Query) bool {
	// A view's seq may come from another shard than the cursor. Seqs of different shards can be
	// compared only by their time, to the millisecond.
	margin := time.Millisecond
	if q.Kind() != predicate.Rows {
		// A materialized result may use the old definition for this long after the change.
		margin = maxAlterDelay
	}
	return cursor != nil && slices.ContainsFunc(q.Views, func(v *ddl.View) bool {
		return *cursor < clock.SeqAt(v.Since.Time().Add(margin))
	})
}

// ViewChange returns the reason to end the subscriptions to an SQL view whose definition
// was before and is now, or "" if it is unchanged. now is nil if the view was dropped.
func ViewChange(before, now *ddl.View) EndReason {
	switch {
	case now == nil:
		return TableDropped
	case now.Since != before.Since:
		return SchemaChanged
	}
	return ""
}
