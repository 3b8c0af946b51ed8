package live

import (
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// EndChangedViews is like [Hub.EndChanged] for the views that subscriptions read.
func (h *Hub) EndChangedViews(now func(*ddl.View) EndReason) int {
	n := 0
	for _, s := range h.all() {
		for _, v := range s.views() {
			if why := now(v); why != "" {
				s.Close(why)
				n++
				break
			}
		}
	}
	return n
}

func (s *Subscription) views() []*ddl.View {
	s.shard.mu.Lock()
	defer s.shard.mu.Unlock()
	if s.group == nil {
		return nil
	}
	return s.group.query.Views
}

// sameViews reports whether two queries read the same definitions of views.
func sameViews(a, b *predicate.Query) bool {
	return slices.EqualFunc(a.Views, b.Views, func(v, w *ddl.View) bool { return v.Since == w.Since })
}

// predatesViews reports whether a cursor may describe the rows of an earlier definition of one of
// the query's views.
func predatesViews(cursor *clock.Seq, q *predicate.Query) bool {
	// Each shard counts its own seqs, so they can't be compared with Since within a millisecond.
	margin := time.Millisecond
	if q.Kind() != predicate.Rows {
		margin = maxAlterDelay // as for its tables
	}
	return cursor != nil && slices.ContainsFunc(q.Views, func(v *ddl.View) bool {
		return *cursor < clock.SeqAt(v.Since.Time().Add(margin))
	})
}

// ViewChange returns why a subscription to a view must end if its definition is now another, or
// nil. It returns "" if the definition is the same.
func ViewChange(before, now *ddl.View) EndReason {
	switch {
	case now == nil:
		return TableDropped
	case now.Since != before.Since:
		return SchemaChanged
	}
	return ""
}
