package live

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// maxSharedEvents limits the events cached for one change. The cache is searched
// linearly, which would be slow if every query projected the change differently.
const maxSharedEvents = 8

// sharedEvents holds the events of one change, so that queries that differ only in their filter,
// such as "who <> $1", share one event and its encoding.
//
// Each query still evaluates its own filter and projection, and gets another's event only if it
// would have built an equal one. Comparing the queries' text instead would have to account for
// parameters, policies and CURRENT_USER() in the select list.
type sharedEvents struct {
	// enabled allows sharing, and is set only for the last change of a commit. For an earlier one,
	// Event.Commit depends on which of the later changes a query matches.
	enabled bool
	events  []sharedEvent
}

type sharedEvent struct {
	from  projectedChange
	event *Event // the event to share; nil if no selected column has changed
}

// projectedChange is a change as one query sees it.
type projectedChange struct {
	query    *predicate.Query
	was, is  bool          // whether the row matches before and after the change
	old, now []value.Value // the projected rows, or empty where the row does not match
}

// eventFor returns the event for p, one query's view of the change in im. p's rows are not kept.
func (s *sharedEvents) eventFor(p projectedChange, im *images) *Event {
	for i := range s.events {
		if s.events[i].from.equal(&p) {
			return s.events[i].event
		}
	}
	p.now = slices.Clone(p.now)
	e := newEvent(p, im)
	if s.enabled && len(s.events) < maxSharedEvents {
		p.old = slices.Clone(p.old)
		s.events = append(s.events, sharedEvent{p, e})
	}
	return e
}

// equal reports whether newEvent would build the same event for both changes. It
// also compares Query.Whole, which affects the event's encoding.
func (p *projectedChange) equal(other *projectedChange) bool {
	a, b := p.query, other.query
	return p.was == other.was && p.is == other.is && a.Whole == b.Whole &&
		a.Table.Version == b.Table.Version && (a.Table.Bare == nil) == (b.Table.Bare == nil) &&
		slices.Equal(p.now, other.now) && slices.Equal(p.old, other.old) &&
		slices.Equal(a.Columns, b.Columns) && slices.Equal(a.Shadowed, b.Shadowed)
}
